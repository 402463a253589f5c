"""Finds the lines and words that distinguish the inputs of crashes from passing inputs.

This is spectrum-based fault localization. The process traces corpus inputs, each crash's input and
variants of it. A variant that fails in the same way shows what the crash does not need, and one
that passes shows what is harmless. All inputs share this process, so a result counts only if the
fingerprint is the stored one.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import functools
import linecache
import os
import pathlib
import re
import signal
import sys
import threading
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.workers import confinement, limits, servers, startup
from fuzzfarm.harness.workers.analysis.near_misses import variants_of
from fuzzfarm.harness.workers.instrumentation.jumps import JumpTracer, Step
from fuzzfarm.harness.workers.instrumentation.spectrum import Passing, shared
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import last_input, spectra
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.spectra import CrashToExamine, Jump, SpectraRequest, Spectrum
from fuzzfarm.harness.workers.timing import time_limit
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import resource

VARIANTS: Final = 40
"""The most variants that are tried for one crash."""
PORTION: Final = 10
"""The number of variants that a crash gets before it is the next one's turn."""
CORPUS_PORTIONS: Final = 4
CORPUS_PORTION: Final = 50
CORPUS_PORTION_S: Final = 1.0
"""The CPU seconds after which a portion of the corpus ends early."""
USUAL: Final = 0.5
"""The share of a check's passing inputs above which a feature distinguishes nothing."""
KEPT: Final = 120
"""The most jumps and words in a spectrum."""
EXECUTION_S: Final = 0.5
"""The CPU seconds after which a traced execution is abandoned."""
WAITING_S: Final = 10.0
"""The wall-clock seconds after which an execution that waits is abandoned."""
SAVE_S: Final = 1.0
"""The interval between two answers, in wall-clock seconds."""
LARGEST_BYTES: Final = 1 << 16
"""The size limit of the inputs that are traced."""
_WORD: Final = re.compile(rb"[A-Za-z_]{2,40}")

Feature = Step | str


class _Study:
    """The executions for one request, and their results."""

    def __init__(self, spec: Spec, request: SpectraRequest) -> None:
        self._spec, self._request = spec, request
        self._folder = pathlib.Path(spec.folder)
        self._own: tuple[str, ...] = ()
        self._tracer = JumpTracer(self._is_tested)
        threading.settrace(self._tracer.on_call)
        self._loaded: dict[str, Loaded] = {}
        self._load(spec.check)
        startup.loaded()
        confinement.begin_executing(spec, self._folder)
        self._memory = last_input.create(self._folder, LARGEST_BYTES)
        self._passed: set[tuple[str, bytes]] = set()
        self._passing = Passing[Feature]()
        self._of_check: dict[str, Passing[Feature]] = collections.defaultdict(Passing)
        """The passing inputs of each check, counted separately."""
        self._checks = {failing.crash: failing.check for failing in request.failing}
        self._needed: dict[str, dict[Feature, None]] = {}
        """For each crash, the features of all its failing inputs, in the order of execution."""
        self._usable: set[str] = set()
        """The crashes that have had a portion. Before that, their inputs have unneeded parts."""
        self._complete: set[str] = set()

    def run(self) -> None:
        """Give the corpus and each crash a portion of executions in turn, until time is up."""
        request = self._request
        limits.limit_unwatched_memory(self._load(self._spec.check).check.memory_mib)
        tasks = collections.deque([("", self._corpus())])
        tasks += [(failing.crash, self._examine(failing)) for failing in request.failing]
        saved_s = time.monotonic()
        while tasks and time.monotonic() < request.until_s:
            crash, task = tasks.popleft()
            (self._folder / spectra.CURRENT).write_text(crash, encoding="ascii")
            if next(task, False):
                tasks.append((crash, task))
            else:
                self._complete.add(crash)
            self._usable.add(crash)
            if time.monotonic() - saved_s > SAVE_S:
                self._save()
                saved_s = time.monotonic()
        (self._folder / spectra.CURRENT).unlink(missing_ok=True)
        self._save()
        for loaded in self._loaded.values():
            loaded.shut_down()

    def _load(self, check: str) -> Loaded:
        if check not in self._loaded:
            spec = dataclasses.replace(self._spec, check=check, loader=self._request.loaders[check])
            self._loaded[check] = load_job(spec, instrumented=False)
            self._own = self._loaded[check].own
        return self._loaded[check]

    def _is_tested(self, module: str, file: str) -> bool:
        return ownership.is_under_test(module, file, self._own)

    def _corpus(self) -> Iterator[bool]:
        """Trace corpus inputs, and yield after each portion. Slow ones make a portion shorter."""
        waiting = collections.deque(self._request.corpus)
        for _ in range(CORPUS_PORTIONS):
            until_s = time.process_time() + CORPUS_PORTION_S
            for _ in range(min(len(waiting), CORPUS_PORTION)):
                check, path = waiting.popleft()
                with contextlib.suppress(OSError):  # a run may have removed it as redundant
                    if len(data := pathlib.Path(path).read_bytes()) <= LARGEST_BYTES:
                        self._execute(check, data)
                if time.process_time() > until_s:
                    break
            yield True

    def _examine(self, failing: CrashToExamine) -> Iterator[bool]:
        """Trace a crash's input and its variants, and yield after each portion but the last."""
        data = pathlib.Path(failing.input).read_bytes()
        features, fingerprint = self._execute(failing.check, data)
        self._needed[failing.crash] = features if fingerprint == failing.fingerprint else {}
        if fingerprint != failing.fingerprint:
            return
        variants, is_same = variants_of(self._load(failing.check), data), None
        with contextlib.suppress(StopIteration):
            for number in range(VARIANTS):
                if number and not number % PORTION:
                    yield True
                variant = next(variants) if is_same is None else variants.send(is_same)
                features, fingerprint = self._execute(failing.check, variant)
                if (is_same := fingerprint == failing.fingerprint) and features:
                    needed = self._needed[failing.crash] or features
                    self._needed[failing.crash] = dict.fromkeys(shared(needed, features))

    def _execute(self, check: str, data: bytes) -> tuple[dict[Feature, None], str]:
        """Run an input, and return its features and its fingerprint, which is "" if it has none."""
        if (check, data) in self._passed:
            return {}, ""
        loaded = self._load(check)
        last_input.write(self._memory, data)
        steps, error = self._tracer.run(functools.partial(_run_briefly, loaded, data))
        text = data.partition(b"\0")[2] if loaded.suite is not None else data
        words = []
        if loaded.has_words(text):
            words = [word.decode().lower() for word in _WORD.findall(text)]
        # Without steps, the check has rejected the input, or sent it to another process.
        features: dict[Feature, None] = dict.fromkeys((*steps, *words) if steps else ())
        if error is None and features:
            self._passed.add((check, data))
            self._passing.add(features.keys())
            self._of_check[check].add(features.keys())
        if error is None or isinstance(error, time_limit.TooLongError):
            return {}, ""
        return features, fingerprint(servers.failure_of(error), loaded.own)

    def _save(self) -> None:
        usable = self._usable.intersection(self._needed)
        spectra.write_answer(self._folder, {crash: self._spectrum(crash) for crash in usable})

    def _spectrum(self, crash: str) -> Spectrum:
        """Return the rarest features of a crash. Of equally rare ones, the latest come first."""
        passing, own = self._passing.counts, self._of_check[self._checks[crash]]
        # A line that a check nearly always executes may be rare among the inputs of all checks.
        most = max(USUAL * own.total, PORTION)
        telling = (feature for feature in self._needed[crash] if own.counts[feature] <= most)
        rarest = self._passing.by_rarity(telling)[:KEPT]
        jumps = [_jump(step, passing[step]) for step in rarest if not isinstance(step, str)]
        words = [(word, passing[word]) for word in rarest if isinstance(word, str)]
        return Spectrum(len(self._passed), jumps, words, crash in self._complete)


def _run_briefly(loaded: Loaded, data: bytes) -> None:
    with time_limit.for_one_case(EXECUTION_S, WAITING_S):
        loaded.run(data, loaded.adapter)


def _jump(step: Step, passing: int) -> Jump:
    module, file, before, line = step
    code = linecache.getline(file, line).strip()
    return Jump(module, before, line, passing, confinement.original(file), code)


def _abandon(_number: int, _frame: object) -> None:
    raise time_limit.TooLongError


def main(arguments: list[str]) -> int:
    """Answer the request in the folder of the job whose specification is the only argument."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    request = spectra.read_request(pathlib.Path(spec.folder))
    resource.every = resource.NEVER  # measurements are slow, and some replace the trace function
    signal.signal(signal.SIGALRM, _abandon)
    confinement.begin_loading(spec)
    try:
        _Study(spec, request).run()
    except FarmError as error:
        print(error, file=sys.stderr)
        os._exit(error.exit_code)
    os._exit(0)  # the subject's threads must not delay the exit
