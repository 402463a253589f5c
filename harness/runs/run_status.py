"""Determines why a run ended, and its exit code."""

from __future__ import annotations

import pathlib
from collections.abc import Collection, Iterable

from fuzzfarm.harness.exit_status import BROKEN, INTERRUPTED, is_full, mishap
from fuzzfarm.harness.runs.event_log import NAME
from fuzzfarm.harness.runs.running_job import Running
from fuzzfarm.targets.support.errors import FarmError, MissingError


def cause_of(error: Exception, folder: pathlib.Path) -> tuple[str, Exception]:
    """Return the reason to report for a run that `error` ended, and the exception to raise."""
    if mishap(error):
        return "full" if is_full(error) else "surroundings", error
    if not (folder / NAME).exists():
        return "surroundings", FarmError(
            f"{folder} was removed during the run: start the run again"
        )
    return f"broke: {type(error).__name__}", error


def exit_code(
    reason: str, crashes: Collection[str], jobs: Iterable[Running], *, is_healthy: bool
) -> int:
    """Return the exit code of a run.

    After an internal or system error, it is the code of that error. Otherwise the first rule that
    applies decides: 1 if there are `crashes`; 3 if a gate timed out; the code of a job that cannot
    run; 130 after an interruption; 3 if no job started or one failed the health check; and else 0.
    Jobs that only replay regression inputs are not expected to start. An optional job that cannot
    be loaded counts only if there is no other.
    """
    if reason.startswith("broke"):
        return BROKEN
    if reason in ("full", "surroundings"):
        return FarmError.exit_code
    if crashes:
        return 1
    if reason == "late":
        return MissingError.exit_code
    jobs = list(jobs)
    left_out = [it for it in jobs if it.is_optional and it.refused and it.start_s is None]
    jobs = [running for running in jobs if running not in left_out] or jobs
    refusals = [running.refused[1] for running in jobs if running.refused is not None]
    if refusals:
        return max(refusals)
    if reason == "interrupted":
        return INTERRUPTED
    if jobs and all(running.rests for running in jobs):
        return 0
    has_begun = any(running.started for running in jobs)
    return 0 if is_healthy and has_begun else MissingError.exit_code
