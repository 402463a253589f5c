"""Estimates the cost of an execution from its function calls, which no clock can change."""

from __future__ import annotations

import contextlib
import gc
import itertools
import sys
from collections.abc import Callable, Iterable, Iterator
from types import FrameType
from typing import Final

from fuzzfarm.harness.workers.timing import time_limit
from fuzzfarm.targets.kit import trial_cases
from fuzzfarm.targets.toolkit.kinds import Machine
from fuzzfarm.targets.toolkit.program.calling import Program

FEWEST_SAMPLES = 8
MOST_SAMPLES = 60
MACHINE_SAMPLES: Final = 16
ENOUGH_CALLS: Final = 200_000
"""The number of calls after which the fewest samples suffice, and one sample is stopped."""
ROUND_TRIP: Final = 200
"""The number of calls that are assumed for a call of the user's program."""
_CALL_OF_PROGRAM: Final = Program.call.__code__


def mean_of(runs: Iterable[Callable[[], object]]) -> int:
    """Return the mean number of calls in some executions, without the most expensive one.

    That one often fills a cache, such as that of regular expressions.
    """
    samples: list[int] = []
    for run in itertools.islice(runs, MOST_SAMPLES):
        modules = len(sys.modules)
        count = _calls_in(run)
        if len(sys.modules) == modules:  # the work of an import depends on cached files
            samples.append(count)
        if len(samples) >= FEWEST_SAMPLES and sum(samples) - max(samples) > ENOUGH_CALLS:
            break
    usual = sorted(samples)[:-1]
    return sum(usual) // len(usual) if usual else 0


def of_machine(check: Machine, subject: object) -> int:
    """Return the mean number of calls in the first test cases of a machine, like `mean_of`."""
    samples: list[int] = []

    @contextlib.contextmanager
    def counted() -> Iterator[None]:
        modules = len(sys.modules)
        with _counting(samples), time_limit.for_one_case():
            yield
        if len(sys.modules) != modules:
            samples.pop()

    def receive(_case: trial_cases.TriedCase) -> bool:
        return len(samples) < MACHINE_SAMPLES and sum(samples) < MACHINE_SAMPLES * ENOUGH_CALLS / 4

    with contextlib.suppress(Exception, time_limit.TooLongError):  # the jobs report any failure
        trial_cases.run_machine(check, subject, (), counted, receive)
    return sum(samples) // len(samples) if samples else 0


def _calls_in(run: Callable[[], object]) -> int:
    samples: list[int] = []
    # The jobs report any failure.
    failures = contextlib.suppress(Exception, time_limit.TooLongError)
    with failures, time_limit.for_one_case(), _counting(samples, ENOUGH_CALLS):
        run()
    return samples[0]


@contextlib.contextmanager
def _counting(samples: list[int], most: int = 20 * ENOUGH_CALLS) -> Iterator[None]:
    """Append the number of calls in a block to a list. Raise TooLongError at `most`."""
    count = 0

    def note(frame: FrameType, event: str, _argument: object) -> None:
        nonlocal count
        # Work inside compiled code or in another process cannot be counted.
        if event in {"call", "c_call"}:
            count += ROUND_TRIP if frame.f_code is _CALL_OF_PROGRAM and event == "call" else 1
            if count >= most:
                raise time_limit.TooLongError

    collects = gc.isenabled()
    gc.disable()  # a collection would run finalizers at arbitrary times
    sys.setprofile(note)
    try:
        yield
    finally:
        sys.setprofile(None)
        samples.append(count)
        if collects:
            gc.enable()
