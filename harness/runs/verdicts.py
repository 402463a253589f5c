"""Applies the table of `docs/explanation/verdicts.md` to crashes, for every kind of run.

A failure that was seen stays red until evidence or a person clears it. Groups and suspected lines
are guesses, so this module does not know them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import CrashFound, RunFinished
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.request import POSSIBLE, UNFILED, USUAL_KINDS
from fuzzfarm.harness.runs.run_status import FAILED, NOT_TESTED


def exit_code_of(found: CrashFound, fail_on: Collection[str]) -> int:
    """Return the exit code for a crash that a run has met, unless the base of a gate clears it."""
    kinds = _kinds(fail_on, is_accepted=bool(found.accepted), is_optional=found.is_optional)
    if not kinds:
        return 0
    if found.state == "unconfirmed":
        return NOT_TESTED
    if not found.failed_again:
        return 0
    applies = {
        "new": found.new,
        "regressed": found.regressed,
        "known": True,
        UNFILED: not found.is_tracked,
    }
    return FAILED if any(applies[kind] for kind in kinds) else 0


def needs_verdict(crash: Crash, job: Job, fail_on: Collection[str]) -> bool:
    """Return whether a run of the job may pass only if it has cleared this stored crash."""
    accepted = rulings.read(rulings.place(job.selected.found)).acceptance(crash)
    kinds = _kinds(fail_on, is_accepted=accepted is not None, is_optional=crash.is_optional)
    if not (kinds and crash.is_open):
        return False
    if not crash.trials:
        return True
    if not crash.was_shown:
        return False
    return "known" in kinds or (UNFILED in kinds and not is_tracked(crash, job))


def is_tracked(crash: Crash, job: Job) -> bool:
    """Return whether an open issue stands in for the failure of a night. A scenario has to pass."""
    has_issue = any(not issue.closed for issue in crash.issues.values())
    return has_issue and not job.usual_engine.capabilities.is_finite


def _kinds(fail_on: Collection[str], *, is_accepted: bool, is_optional: bool) -> set[str]:
    """Return the values of `--fail-on` that can apply to a crash."""
    if is_accepted or not fail_on or (is_optional and POSSIBLE not in fail_on):
        return set()
    return set(fail_on) - {POSSIBLE} or set(USUAL_KINDS)


def unjudged(found: Mapping[str, CrashFound], fail_on: Collection[str]) -> list[str]:
    """Return the crashes that keep a run from passing, because no replay has judged them."""
    return [name for name, event in found.items() if exit_code_of(event, fail_on) == NOT_TESTED]


def failing(
    found: Mapping[str, CrashFound], fail_on: Collection[str], cleared: Collection[str] = ()
) -> list[str]:
    """Return the crashes that make a run fail."""
    return [
        name
        for name, event in found.items()
        if name not in cleared and exit_code_of(event, fail_on) == FAILED
    ]


class BaseResult(NamedTuple):
    """The crashes that do not fail a gate."""

    old: tuple[str, ...] = ()
    """Those that the base has too."""
    unsettled: tuple[str, ...] = ()
    """Those about which the base has had no time to answer. Each is an untested item."""


NO_BASE = BaseResult()


def finished(
    found: Mapping[str, CrashFound],
    reason: str,
    *,
    has_failed: bool,
    wall_s: float,
    fixed: Iterable[str] = (),
    base: BaseResult = NO_BASE,
) -> RunFinished:
    """Return the last event of a run with these crashes. Only its account can let it pass."""
    others = [
        event
        for name, event in found.items()
        if event.failed_again and name not in (*base.old, *base.unsettled)
    ]
    return RunFinished(
        reason=reason,
        exit_code=FAILED if has_failed else NOT_TESTED,
        new_crashes=tuple(event.crash for event in others if event.new),
        known_crashes=(*(event.crash for event in others if not event.new), *base.old),
        flaky_crashes=tuple(name for name, event in found.items() if not event.failed_again),
        wall_s=round(wall_s, 3),
        regressed_crashes=tuple(event.crash for event in others if event.regressed),
        fixed_crashes=tuple(fixed),
        possible_crashes=tuple(name for name, event in found.items() if event.is_optional),
        old_crashes=base.old,
    )
