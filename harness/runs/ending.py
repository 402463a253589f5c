"""What a run's end means to whoever started it: its exit code."""

from __future__ import annotations

import pathlib
from collections.abc import Collection, Iterable

from fuzzfarm.harness.outcome import BROKEN, INTERRUPTED, is_full, mishap
from fuzzfarm.harness.runs.blocked import is_mostly_blocked
from fuzzfarm.harness.runs.journal import NAME
from fuzzfarm.harness.runs.running import Running
from fuzzfarm.targets.errors import FarmError, MissingError


def cause_of(error: Exception, folder: pathlib.Path) -> tuple[str, Exception]:
    """The reason for the end of the run with this folder, and the error to raise for it."""
    if mishap(error):
        return "full" if is_full(error) else "surroundings", error
    if not (folder / NAME).exists():
        return "surroundings", FarmError(f"{folder} was removed during the run: run it again")
    return f"broke: {type(error).__name__}", error


def exit_code(reason: str, crashes: Collection[str], jobs: Iterable[Running]) -> int:
    """1 for crashes that are to fail a run; else that of a job which cannot run, 3 for one that
    was begun and tried nothing or was mostly blocked by the sandbox (a green run would be a lie),
    130 when interrupted, or 0. Jobs that rest were not to begin."""
    if reason.startswith("broke"):
        return BROKEN
    if reason in ("full", "surroundings"):
        return FarmError.exit_code
    if crashes:
        return 1
    if reason == "late":
        return MissingError.exit_code
    jobs = list(jobs)
    refusals = [running.refused[1] for running in jobs if running.refused is not None]
    if refusals:
        return max(refusals)
    if reason == "interrupted":
        return INTERRUPTED
    if jobs and all(running.rests for running in jobs):
        return 0
    begun = [running for running in jobs if running.started]
    idle = any(running.totals.executions == 0 or running.tally.idle for running in begun)
    blocked = any(is_mostly_blocked(it.totals.blocked, it.totals.executions) for it in begun)
    return MissingError.exit_code if idle or blocked or not begun else 0
