"""The features that a run tries on the user's loader, and the valid inputs of the gate."""

from __future__ import annotations

import collections
import copy
import time
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.kit.feature_trials import ENOUGH_INPUTS
from fuzzfarm.targets.kit.trials import ONLY_INPUTS, Trial, Trials
from fuzzfarm.targets.toolkit import features, rules
from fuzzfarm.targets.wasm.checks.load import check, verdict
from fuzzfarm.targets.wasm.inputs.examples import valid_examples
from fuzzfarm.targets.wasm.inputs.flawed import flaws
from fuzzfarm.targets.wasm.inputs.planted import planted
from fuzzfarm.targets.wasm.interface import ALL, MVP, PROPOSALS, SECTIONS, Features, ModuleLoader
from fuzzfarm.targets.wasm.reference.validator import Checked
from fuzzfarm.targets.wasm.subjects.code import OwnLoader
from fuzzfarm.targets.wasm.subjects.runtime import OwnRuntime

_CHECKS: Final = ("load",)
_SCREENING_S: Final = 2.5
"""The CPU time after which words are tried unscreened, because listing trials has a time limit."""


def _broad_features() -> Iterator[Trial]:
    for depth in (ALL, SECTIONS):
        yield Trial("validates", depth, _CHECKS, tuple(flaws()))
    using = collections.defaultdict(list)
    for data in valid_examples():
        checked = verdict(data)
        assert isinstance(checked, Checked), "a test keeps the examples valid"
        for part in checked.features or (MVP,):
            using[part].append(data)
    for part in (MVP, *PROPOSALS):
        yield Trial("accepts", [part], _CHECKS, using[part], cost=1 if part == MVP else 4)


def _features(loader: OwnLoader | OwnRuntime) -> Iterator[Trial]:
    if isinstance(loader, OwnRuntime):
        return
    # The words come first, because each trial may use an equal share of the remaining time.
    yield from _words(loader)
    yield from _broad_features()


def _words(loader: OwnLoader) -> Iterator[Trial]:
    examples = collections.defaultdict(list)
    if loader.declared.validates != ALL:
        for data, word in flaws().items():
            examples["rejects", word].append(data)
    for data, cases in planted().items():
        for case in cases:
            examples["exposes" if case.values else "distinguishes", case.word].append(data)
    end_s = time.process_time() + _SCREENING_S
    for (key, word), modules in sorted(examples.items()):
        if word in getattr(loader.declared, key):
            continue
        usable = modules
        # Most loaders lack dozens of words, and a line for each would bury the other verdicts.
        if time.process_time() < end_s:
            usable = _passing(loader, key, word, modules)
        if len(usable) >= ENOUGH_INPUTS:
            yield Trial(key, [word], _CHECKS, usable, cost=ONLY_INPUTS)


def _passing(loader: OwnLoader, key: str, word: str, modules: Iterable[bytes]) -> list[bytes]:
    """Return the examples that confirm a word, or none if one of them refutes it."""
    trying = copy.copy(loader)
    trying.declared = features.declared(Features, {key: [word]})
    name = f"{key}:{word}"
    found = []
    for data in modules:
        with rules.watching() as use:
            try:
                check(data, trying)
            except Exception as error:  # an unrelated crash says nothing about the word
                if name in use.needed_by(error):
                    return []
                continue
        if name in use.judged:
            found.append(data)
    return found


def _valid_inputs(loader: ModuleLoader, inputs: Iterable[bytes]) -> Iterator[bytes]:
    if isinstance(loader, OwnRuntime):
        return
    declared = loader.declared
    # A loader may support only a part of a proposal, which `accepts` cannot express.
    yield from (data for data in valid_examples() if not 0 < declared.max_bytes < len(data))
    for data in inputs:
        checked = verdict(data)
        if not isinstance(checked, Checked) or 0 < declared.max_bytes < len(data):
            continue
        if not declared.accepts or checked.features <= set(declared.accepts):
            yield data


def _send(loader: ModuleLoader, data: bytes) -> None:
    loader.accepts(data)


TRIALS: Final = Trials(_features, _valid_inputs, _send)
