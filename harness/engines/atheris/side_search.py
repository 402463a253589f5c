"""Joins the parts of the search that work beside the fuzzer: sizes, growth and known failures."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import functools
import hashlib
import pathlib
import random
import time
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.atheris.growth_search import GrowthSearch
from fuzzfarm.harness.engines.atheris.mutator import Seeded
from fuzzfarm.harness.engines.atheris.repeats import Repeats
from fuzzfarm.harness.engines.atheris.shares import Effort
from fuzzfarm.harness.engines.atheris.size_search import Runner, SizeSearch
from fuzzfarm.harness.instrumentation import branch_counts, traced_counts
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.targets.toolkit import large_growth
from fuzzfarm.targets.toolkit.callbacks import Callback
from fuzzfarm.targets.toolkit.kinds import Fuzz

STEP_EVERY: Final = 48
"""The number of mutations between two steps, which bounds their share where executions wait."""
STEP_S: Final = 0.03
"""The CPU seconds between two steps, if so many mutations take longer."""
OF_SEEDS: Final = 0.3
"""The fraction of steps that start from a seed."""
MOST_SEEDS, SEED_BYTES = 256, 4096
FIRST_STEP: Final = 128
"""The number of mutations before the first step. Those find new branches most often."""
SHORT_RUN: Final = 20_000
"""The number of executions below which a run times no large inputs, as one takes seconds."""


@dataclasses.dataclass(frozen=True, slots=True)
class Worker:
    """The functions of the worker that the search calls."""

    execute: Callable[[bytes], object]
    count: Callable[[], int]
    counters: Callable[[], bytes]
    """A function that returns the counters of the latest execution."""
    at_limit: Callable[[], None]
    """A function that ends the process if all executions are done. The fuzzer does not count
    those that are made here.
    """


def largest_bytes(loaded: Loaded) -> int:
    """Return the size of the largest input that a worker may execute."""
    return max(loaded.check.max_size_bytes, getattr(loaded.check, "max_resized_bytes", 0))


class SideSearch:
    """The state of those parts in one worker. `max_len` is the fuzzer's size limit."""

    def __init__(self, spec: Spec, loaded: Loaded, worker: Worker, max_len: int) -> None:
        self._spec, self._loaded, self._worker = spec, loaded, worker
        effort = Effort(worker.count, is_deterministic=spec.deterministic)
        fatal = [*map(bytes.fromhex, spec.fatal_inputs)]
        harness = loaded.adapter if isinstance(loaded.adapter, Callback) else None
        keeps_form = bool(harness and harness.mutator)
        self._repeats = Repeats(effort, _reached, spec.seed, fatal, keeps_form=keeps_form)
        self._rng = random.Random(spec.seed)
        self._fingerprints: set[str] = set()
        self._has_failed = False
        self._found: collections.deque[bytes] = collections.deque(maxlen=64)
        """Inputs with a new branch, which the fuzzer gets in place of its next mutations."""
        self._steps: list[Callable[[bytes], None]] = []
        flags = harness.flags if harness else {}
        if not isinstance(check := loaded.check, Fuzz):
            return
        if flags.get("only_ascii") or keeps_form:
            return  # the harness relies on the form of its inputs
        # Without a clock, nothing would keep a large input from looking like a hang.
        is_limited = spec.deterministic or bool(flags.get("max_len"))
        limit = max_len if is_limited else max(max_len, check.max_resized_bytes)
        runner = Runner(effort, self._execute, _reached, self._keep)
        if not check.rarely_blurred:  # resizing would take time from the inputs that parse
            self._steps.append(SizeSearch(runner, loaded.own, limit, spec.seed).step)
        if check.growth_share and not is_limited and not 0 <= spec.executions < SHORT_RUN:
            failures = self._fingerprints.__len__
            search = GrowthSearch(runner, worker.counters, failures, check.growth_share, spec.seed)
            self._steps.append(search.step)

    def failed(self, fingerprint: str | None, error: BaseException, data: bytes) -> None:
        """Record a failing execution. `mark` is its fingerprint, or None if it has no verdict."""
        self._has_failed = True
        if fingerprint is not None:
            self._fingerprints.add(fingerprint)
            if large_growth.REPEAT not in data:  # each mutation of it would be a measurement
                self._repeats.failed(fingerprint, error, data)

    def around(self, usual: Seeded) -> Seeded:
        """Return `usual`, steered away from repeats and preceded by the steps that are due."""
        mutate, found, at_limit = self._repeats.steering(usual), self._found, self._worker.at_limit
        if not self._steps:
            return mutate
        left, made = FIRST_STEP, b""

        def step_and_mutate(data: bytes, max_size: int, seed: int) -> bytes:
            nonlocal left, made
            left -= 1
            # An input that is not the previous result comes from the corpus, and is well-formed.
            if left <= 0 and data and data != made and large_growth.REPEAT not in data:
                left = self._step(data)
            at_limit()
            if found and len(made := found.popleft()) <= max_size:
                return made
            made = mutate(data, max_size, seed)
            return made

        return step_and_mutate

    @functools.cached_property
    def _seeds(self) -> list[bytes]:
        """A sample of the short seeds. The fuzzer replaces them with shorter, malformed inputs."""
        paths = sorted(path for it in self._spec.seeds for path in pathlib.Path(it).iterdir())
        seeds: list[bytes] = []
        for path in self._rng.sample(paths, min(len(paths), MOST_SEEDS)):
            with contextlib.suppress(OSError):  # the user has removed the file
                if 0 < path.stat().st_size <= SEED_BYTES:
                    seeds.append(path.read_bytes())
        return [seed for seed in seeds if large_growth.REPEAT not in seed]

    def _step(self, data: bytes) -> int:
        """Do the steps for a corpus input, and return the number of mutations until the next."""
        if self._rng.random() < OF_SEEDS and self._seeds:
            data = self._rng.choice(self._seeds)
        # After a MemoryError here, the subject has used up the limit, and will fail by itself.
        with contextlib.suppress(MemoryError):
            for step in self._steps:
                step(data)
        if self._spec.deterministic:
            return STEP_EVERY
        rate = self._worker.count() / time.process_time()
        return max(min(int(rate * STEP_S), STEP_EVERY), STEP_EVERY // 8)

    def _execute(self, data: bytes) -> bool:
        self._worker.at_limit()
        if len(data) > largest_bytes(self._loaded) or not self._repeats.admits(data):
            return False
        self._has_failed = False
        self._worker.execute(data)
        return not self._has_failed

    def _keep(self, data: bytes) -> None:
        self._found.append(data)
        is_rejected = not self._worker.counters().strip(b"\0")
        if len(data) <= self._loaded.check.max_size_bytes and not is_rejected:
            name = hashlib.sha1(data, usedforsecurity=False).hexdigest()
            (pathlib.Path(self._spec.corpus) / name).write_bytes(data)


def _reached() -> int:
    return branch_counts.reached() + traced_counts.reached()
