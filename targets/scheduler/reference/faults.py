"""The bugs that can be injected into the reference scheduler, by name."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.kinds import Fault

_JOBS: Final = ("jobs",)
_PARSE: Final = ("parse",)
_NEXT: Final = ("next",)
_PREV: Final = ("prev",)

CRON: Final[Mapping[str, Fault]] = MappingProxyType(
    {
        "days-both": Fault("a day must match both restricted day fields, not either", _NEXT),
        "weekday-seven": Fault("7 is rejected as a weekday", _PARSE),
        "step-from-lowest": Fault("the step of `5/15` counts from the lowest value", _NEXT),
        "step-leaves-range": Fault("the step of `1-9/4` continues past 9", _NEXT),
        "big-step": Fault("a step wider than the field is rejected after a number", _PARSE),
        "empty-part": Fault("empty parts of a list are ignored", _PARSE),
        "reversed-range": Fault("a reversed range wraps around", _PARSE),
        "names-anywhere": Fault("weekday and month names are accepted in every field", _PARSE),
        "searches-on": Fault("the search for an impossible date overflows the calendar"),
        "start-counts": Fault("the start time is returned as the next match", _NEXT),
        "keeps-seconds": Fault("the next match keeps the seconds of the start time", _NEXT),
        "leap-by-four": Fault("every fourth year is a leap year"),
        "last-of-february": Fault("the last day of February is always the 28th"),
        "nearest-leaves-month": Fault("`1W` leaves the month if the 1st is a Saturday"),
        "fifth-is-last": Fault("`#5` means the fourth weekday where there is no fifth"),
        "skips-january": Fault("the month after December is February", _NEXT),
        "prev-skips-february": Fault("the month before March is January", _PREV),
        "gap-never": Fault("a time that a clock change skips never runs"),
        "overlap-twice": Fault("a time that a clock change repeats runs twice"),
    }
)
"""The bugs in `cron.py` and `fields.py`, which the expression checks or the check `jobs` find."""

JOBS: Final[Mapping[str, Fault]] = MappingProxyType(
    {
        "written-in-place": Fault("the job file is overwritten in place, with no backup", _JOBS),
        "renamed-unsynced": Fault("the job file is renamed before it is synced", _JOBS),
        "corrupt-is-empty": Fault("a job file that cannot be read counts as empty", _JOBS),
        "lost-update": Fault("a scheduler saves jobs from a stale read", _JOBS),
        "unlocked": Fault("two schedulers access the job file without a lock", _JOBS),
        "memory-first": Fault("a change that fails to save still applies in memory", _JOBS),
        "slots-pile-up": Fault("each missed run fires separately", _JOBS),
        "next-from-slot": Fault("the next run counts from the missed time, not from now", _JOBS),
        "forgets-pause": Fault("a paused job runs again after a restart", _JOBS),
        "removed-returns": Fault("a tick restores a job that was removed concurrently", _JOBS),
        "update-keeps-next": Fault("an update keeps the next run of the old expression", _JOBS),
        "update-resumes": Fault("updating a paused job resumes it", _JOBS),
        "resume-catches-up": Fault("a resumed job fires for runs missed while paused", _JOBS),
        "back-in-time": Fault("setting the clock back repeats earlier runs", _JOBS),
        "restart-skips": Fault("a restart recomputes next runs and drops pending ones", _JOBS),
        "unknown-removed": Fault("removing an unknown job succeeds", _JOBS),
        "add-overwrites": Fault("a second job of the same name replaces the first", _JOBS),
        "due-is-late": Fault("a job does not fire in the exact second it is due", _JOBS),
        "fires-unsaved": Fault("a job fires before its run is saved", _JOBS),
    }
)
"""The bugs in `scheduler.py` and `store.py`, which the check `jobs` finds."""

FAULTS: Final[Mapping[str, Fault]] = MappingProxyType({**CRON, **JOBS})


def planted() -> frozenset[str]:
    """Return a set with the bug injected into this process, if any. Subjects call this once."""
    return frozenset(name for name in FAULTS if faults.on(name))
