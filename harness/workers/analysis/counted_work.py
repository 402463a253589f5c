"""Estimates the cost of an execution from its function calls, which no clock can change."""

from __future__ import annotations

import contextlib
import gc
import itertools
import sys
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.harness.workers.analysis import time_limit

FEWEST_SAMPLES = 8
MOST_SAMPLES = 60
ENOUGH_CALLS: Final = 200_000
"""The number of calls after which the fewest samples suffice, and one sample is stopped."""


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


def _calls_in(run: Callable[[], object]) -> int:
    count = 0

    def note(_frame: object, event: str, _argument: object) -> None:
        nonlocal count
        # Work inside compiled code or in another process is not counted.
        if event in {"call", "c_call"}:
            count += 1
            if count == ENOUGH_CALLS:
                raise time_limit.TooLongError

    collects = gc.isenabled()
    gc.disable()  # a collection would run finalizers at arbitrary times
    sys.setprofile(note)
    try:
        # The jobs report any failure.
        with contextlib.suppress(Exception), time_limit.for_one_case():
            run()
    except time_limit.TooLongError:
        return ENOUGH_CALLS
    finally:
        sys.setprofile(None)
        if collects:
            gc.enable()
    return count
