"""Derives the settings of the search from a job's check, its subject and a harness's flags."""

from __future__ import annotations

import pathlib
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.atheris import libfuzzer_host
from fuzzfarm.harness.engines.atheris.executor import Executor
from fuzzfarm.harness.engines.byte_mutation.byte_mutations import ByteMutator
from fuzzfarm.harness.engines.byte_mutation.loop import Search, Subject
from fuzzfarm.harness.engines.byte_mutation.strategies import Setup
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.instrumentation import sys_monitoring
from fuzzfarm.harness.workers.instrumentation.coverage import Counters
from fuzzfarm.targets.support.libraries import atheris_internals
from fuzzfarm.targets.toolkit import dictionaries, formats, mutator_errors, vocabulary
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.callbacks import Callback
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.generation.fields import Split
from fuzzfarm.targets.toolkit.kinds import Fuzz
from fuzzfarm.targets.toolkit.references import load

LEN_CONTROL: Final = 10
"""The default of `-len_control`. With libFuzzer's 100, inputs stay too short for whole words."""
ENCODING_BYTES: Final = 256
"""The room beyond the largest seed, for the other values that a provider reads."""
GATE_BYTES: Final = 1024
"""The size of the largest mutation with which a gate tests the user's subject of a target."""
SHORT_RUN: Final = 20_000
"""The number of executions below which a run times no large inputs, as one takes seconds."""


class SearchSettings:
    """The settings of one job."""

    def __init__(self, context: WorkerContext) -> None:
        self._context = context
        spec = context.spec
        loaded = context.loaded
        self._check = loaded.check if isinstance(loaded.check, Fuzz) else Fuzz("", "")
        self._harness = harness = loaded.adapter if isinstance(loaded.adapter, Callback) else None
        self._flags = harness.flags if harness else {}
        self._harvest = [pathlib.Path(path).read_bytes() for path in spec.harvest]
        self.max_size = loaded.check.max_size_bytes
        """The size of the largest input that is kept."""
        if loaded.subject.described is not None and loaded.inputs.collect:
            seeds = (entry for folder in spec.seeds for entry in pathlib.Path(folder).iterdir())
            sizes = [it.stat().st_size for it in seeds] + [*map(len, self._harvest)]
            sizes = [size + ENCODING_BYTES for size in sizes]
            self.max_size = min(companions.max_len(self._flags, sizes), self.max_size)
        if spec.deterministic and loaded.subject.of_target:
            # A few long inputs would take most of a gate's time. The long seeds still run once.
            self.max_size = min(GATE_BYTES, self.max_size)
        self._entries: Sequence[bytes] = ()
        if harness is not None and harness.words is not None:
            self._entries = harness.words
        elif spec.dictionary:
            self._entries = dictionaries.read(pathlib.Path(spec.dictionary))
        self.words = [*self._entries, *(() if spec.plain_mutations else vocabulary.words())]
        """The dictionary of the byte-level mutations."""
        self.libfuzzer_flags = ["-only_ascii=1"] if self._flags.get("only_ascii") else []

    def subject(self, executor: Executor, counters: Counters) -> Subject:
        """Return the code under test for the search."""
        spec = self._context.spec
        adapter = self._context.loaded.adapter
        keeps_form = bool(self._harness and self._harness.mutator)
        is_split = self._check.fields and not (keeps_form or spec.plain_mutations)
        split: Split = load(self._check.fields or "") if is_split else lambda *_: ()
        return Subject(
            execute=executor.execute,
            executions=executor.count,
            counters=counters,
            split=lambda data, execute: split(data, adapter, execute),
            stored_size=self._context.loaded.check.max_size_bytes,
            max_size=self.max_size,
            folder=pathlib.Path(spec.corpus),
            keeps_form=keeps_form,
            is_ascii=bool(self._flags.get("only_ascii")),
        )

    def setup(self, search: Search, seeds: Sequence[bytes]) -> Setup:
        """Return what the job offers to the strategies. libFuzzer, if any, must be running."""
        spec = self._context.spec
        loaded = self._context.loaded
        server = self._context.server
        # Without a clock, nothing would keep a large input from looking like a hang.
        is_limited = spec.deterministic or bool(self._flags.get("max_len"))
        grows = not (is_limited or search.subject.is_ascii or 0 <= spec.executions < SHORT_RUN)
        grammar = loaded.mutate
        if self._harness and (name := CommonSettings.of_subject(loaded.subject).format):
            grammar = mutator_errors.forgiving(formats.FORMATS[name].mutate)
        # A server runs too few inputs per second to wait for longer ones.
        len_control = LEN_CONTROL if grammar is None and server is None else 0
        return Setup(
            bytewise=libfuzzer_host.mutations()
            if sys_monitoring.has_atheris()
            else ByteMutator(search.rng, self.words, search.pool.texts),
            own=loaded.own,
            seeds=[*seeds, *self._harvest],
            harvest=self._harvest,
            harvest_s=spec.harvest_s,
            dictionary=self._entries,
            len_control=self._flags.get("len_control", len_control),
            depth=max(self._flags.get("mutate_depth", 5), 1),
            grammar=grammar,
            trusts_grammar=self._check.rarely_blurred,
            harness=self._harness,
            report_operands=atheris_internals.report_comparison,
            server=server,
            steering=loaded.detectors.steering if loaded.detectors else None,
            resized_bytes=0 if is_limited else self._check.max_resized_bytes,
            growth_share=self._check.growth_share if grows else 0.0,
            is_plain=spec.plain_mutations,
        )
