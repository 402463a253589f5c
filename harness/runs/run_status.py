"""Determines why a run ended, and which of its crashes count."""

from __future__ import annotations

import pathlib
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from fuzzfarm.harness.events.event_log import NAME
from fuzzfarm.harness.events.events import CrashFound, RunFinished
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.planning.request import POSSIBLE, USUAL_KINDS
from fuzzfarm.harness.support.exit_status import is_full, system_problem
from fuzzfarm.targets.support.errors import FarmError, MissingError

FAILED: Final = 1
NOT_TESTED: Final = MissingError.exit_code


class SortedCrashes(NamedTuple):
    """The IDs of a run's crashes. All but the `flaky` ones have failed again."""

    new: tuple[str, ...]
    regressed: tuple[str, ...]
    unaccepted: tuple[str, ...]
    known: tuple[str, ...]
    flaky: tuple[str, ...]
    unjudged: tuple[str, ...]
    """The crashes that no run has replayed. A run that has one does not exit with code 0."""
    optional: tuple[str, ...] = ()
    """The possible bugs of packages, which fail a run only on request."""
    old: tuple[str, ...] = ()
    """The known crashes that the base of a change has too."""

    def with_old(self, old: Collection[str]) -> SortedCrashes:
        """Return the crashes with those of the base among the known ones."""
        others = self.without(old)
        return others._replace(known=(*others.known, *old), old=tuple(old))

    def without(self, removed: Collection[str]) -> SortedCrashes:
        """Return the crashes without a verdict on some confirmed ones."""

        def others(crashes: tuple[str, ...]) -> tuple[str, ...]:
            return tuple(crash for crash in crashes if crash not in removed)

        return self._replace(
            new=others(self.new),
            regressed=others(self.regressed),
            unaccepted=others(self.unaccepted),
            known=others(self.known),
            old=others(self.old),
        )

    def failing(self, options: Options, excused: Collection[str]) -> list[str]:
        """Return the crashes that make the run fail."""
        kinds = {"new": self.new, "regressed": self.regressed, "known": self.unaccepted}
        wanted = [kind for kind in options.fail_on if kind != POSSIBLE]
        if POSSIBLE not in options.fail_on:
            excused = (*excused, *self.optional)
        if options.fail_on and not wanted:  # `possible` alone adds to the default
            wanted = list(USUAL_KINDS)
        return [crash for kind in wanted for crash in kinds[kind] if crash not in excused]

    def finished(
        self, reason: str, failing: Collection[str], wall_s: float, fixed: Iterable[str]
    ) -> RunFinished:
        """Return the last event of a run with these crashes. Only its account can let it pass."""
        return RunFinished(
            reason=reason,
            exit_code=FAILED if failing else NOT_TESTED,
            new_crashes=self.new,
            known_crashes=self.known,
            flaky_crashes=self.flaky,
            wall_s=round(wall_s, 3),
            regressed_crashes=self.regressed,
            fixed_crashes=tuple(fixed),
            possible_crashes=self.optional,
            old_crashes=self.old,
        )


def sorted_crashes(found: Mapping[str, CrashFound], options: Options) -> SortedCrashes:
    """Sort the crashes of a run, given the latest event for each ID."""
    certain = {
        crash: event
        for crash, event in found.items()
        if (event.state == "confirmed" if options.mode.is_deterministic else event.failed_again)
    }
    return SortedCrashes(
        new=tuple(crash for crash, event in certain.items() if event.new),
        regressed=tuple(crash for crash, event in certain.items() if event.regressed),
        unaccepted=tuple(crash for crash, event in certain.items() if not event.accepted),
        known=tuple(crash for crash, event in certain.items() if not event.new),
        flaky=tuple(crash for crash in found if crash not in certain),
        unjudged=tuple(
            crash
            for crash, event in found.items()
            if event.state == "unconfirmed"
            and not event.accepted
            and options.fail_on
            and not event.is_optional
        ),
        optional=tuple(crash for crash, event in found.items() if event.is_optional),
    )


def cause_of(error: Exception, folder: pathlib.Path) -> tuple[StopReason, Exception]:
    """Return the reason to report for a run that `error` ended, and the exception to raise."""
    if system_problem(error):
        return (StopReason.DISK_FULL if is_full(error) else StopReason.SYSTEM_ERROR), error
    if not (folder / NAME).exists():
        removal = FarmError(f"{folder} was removed during the run: start the run again")
        return StopReason.SYSTEM_ERROR, removal
    return StopReason.INTERNAL_ERROR, error
