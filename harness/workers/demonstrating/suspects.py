"""Finds the line that a wrong answer needs, and that passing inputs execute least.

This is spectrum-based fault localization for a single failure. The passing inputs are variants of
the failing one, the target's examples and its seeds, so the result does not depend on a corpus.
"""

from __future__ import annotations

import contextlib
import functools
import linecache
import os
import pathlib
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.changes import focus
from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.workers.analysis.near_misses import variants_of
from fuzzfarm.harness.workers.instrumentation.jumps import JumpTracer, Step
from fuzzfarm.harness.workers.instrumentation.spectrum import Passing, shared
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.explanations import FailedCase
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.source_lines import Part, SourceLine, clear_caches, function_at

MOST_VARIANTS: Final = 30
MOST_SAMPLES: Final = 60
_SWEEPS: Final = 4
"""The number of passes over the samples, because the time may end before all have run."""
LARGEST_BYTES: Final = 1000
MOST_S: Final = 0.4
"""The CPU seconds after which no further variant is traced. The samples get as much again."""
LEAST_PASSING: Final = 5
"""The number of passing inputs below which every line looks rare."""
RARE: Final = 0.3
"""The greatest share of the passing inputs that may execute a suspect."""
Executed = Mapping[tuple[str, int], str]
"""See `LastLine.executed`."""


class _Spectrum:
    """The jumps that all failing inputs share, and the number of passing inputs that take each."""

    def __init__(self, loaded: Loaded, error: BaseException) -> None:
        self._loaded = loaded
        self._error = error
        self._tracer = JumpTracer(functools.partial(ownership.is_under_test, own=loaded.own))
        self.needed: list[Step] = []
        self.passing = Passing[Step]()

    def trace(self, data: bytes, *, is_variant: bool) -> bool:
        """Run an input, and return whether it fails with the same key."""
        clear_caches(self._loaded.own)
        run = functools.partial(self._loaded.run, data, self._loaded.adapter)
        steps, error = self._tracer.run(run)
        if error is not None and not isinstance(error, Exception):
            raise error  # the time of this stage is over
        if error is None and steps:
            self.passing.add(steps)
        is_same = same_failure.is_same(error, self._error)
        if is_same and is_variant:
            self.needed = shared(self.needed or steps, set(steps))
        return is_same


def suspects(
    loaded: Loaded, spec: Spec, failed: FailedCase, executed: Executed
) -> tuple[SourceLine | None, SourceLine | None]:
    """Return the line that stands out, and the most suspicious changed one. Either may be None.

    `executed` has the lines that the shown calls execute, if those are known.
    """
    spectrum = _Spectrum(loaded, failed.error)
    if failed.violation is not None and spectrum.trace(failed.data, is_variant=True):
        _compare(spectrum, loaded, failed, spec.seeds)
    shown = (step for step in spectrum.needed if not executed or _place(step) in executed)
    passing = spectrum.passing
    steps = passing.by_rarity(shown)
    others = [(module, file, 0, line) for (file, line), module in executed.items()][::-1]
    points = focus.read(spec.focus).points if spec.focus else ()
    changed = next((step for step in (*steps, *others) if _is_changed(step, points)), None)
    is_tested = bool(steps) and passing.total >= LEAST_PASSING
    is_rare = is_tested and passing.counts[steps[0]] <= RARE * passing.total
    suspect = _line(steps[0], Part.SUSPECTED) if is_rare else None
    return suspect, _line(changed, Part.CHANGED) if changed else None


def _compare(spectrum: _Spectrum, loaded: Loaded, failed: FailedCase, seeds: Sequence[str]) -> None:
    """Trace the variants of the failing input, and then the samples."""
    until_s = time.process_time() + MOST_S
    with contextlib.suppress(StopIteration):
        variants = variants_of(loaded, failed.data)
        variant = next(variants)
        for _ in range(MOST_VARIANTS):
            variant = variants.send(spectrum.trace(variant, is_variant=True))
            if time.process_time() > until_s:
                break
    until_s = time.process_time() + MOST_S
    for data in _samples(loaded, failed.check, seeds):
        spectrum.trace(data, is_variant=False)
        if time.process_time() > until_s:
            break


def _samples(loaded: Loaded, check: str, seeds: Sequence[str]) -> Iterator[bytes]:
    """Yield examples and seeds, so that any beginning of the sequence is spread over them."""
    inputs: list[bytes] = []
    if loaded.subject.examples:
        inputs += load(loaded.subject.examples)(check)
    for folder in map(pathlib.Path, seeds):
        inputs += (path.read_bytes() for path in sorted(folder.glob("*")) if path.is_file())
    inputs = [data for data in inputs if len(data) <= LARGEST_BYTES]
    spread = inputs[:: max(len(inputs) // MOST_SAMPLES, 1)]
    for offset in range(_SWEEPS):
        yield from spread[offset::_SWEEPS]


def _place(step: Step) -> tuple[str, int]:
    _, file, _, line = step
    return file, line


def _is_changed(step: Step, points: Sequence[focus.Point]) -> bool:
    file, line = _place(step)
    nearby = [point.file for point in points if point.line <= line <= point.end]
    return bool(nearby) and os.path.realpath(file) in nearby


def _line(step: Step, part: Part) -> SourceLine:
    module, file, _, line = step
    code = linecache.getline(file, line).strip()
    function = function_at(file, line)
    return SourceLine(module, function, file, line, code, part)
