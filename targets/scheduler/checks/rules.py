"""The rules for every scheduler, every matcher and every function for the next time."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import DECLARED, Rule

_CRONTAB: Final = "crontab(5)"
_JOBS: Final = "crontab(5), and the interface of the target for other kinds of jobs"

ACCEPTS: Final = Rule("accepts", "A valid expression or call is not rejected.", _JOBS)
NEXT_TIME: Final = Rule(
    "next-time",
    "The next time is the first match after the given one.",
    _CRONTAB,
    needs=("weekday-zero",),
)
MATCHES: Final = Rule(
    "matches",
    "A time is due exactly if the expression selects its minute.",
    _CRONTAB,
    needs=("weekday-zero",),
)
RUNS: Final = Rule(
    "runs",
    "A job runs once when it is due, and at no other time.",
    _JOBS,
    needs=("weekday-zero",),
)
TIMERS: Final = Rule(
    "timers",
    "A scheduler with timers runs a job soon after it is due.",
    "the interface of the target",
    needs=("grace", "weekday-zero"),
)
IMPOSSIBLE: Final = Rule(
    "impossible", "An expression that matches no day is rejected, or never due.", _CRONTAB
)
INACTIVE: Final = Rule(
    "inactive",
    "A removed or paused job does not run.",
    "APScheduler's user guide, on removing and pausing schedules",
)
LATE_TICKS: Final = Rule(
    "late-ticks",
    "A late tick treats the missed runs by the declared policy.",
    DECLARED,
    needs=("missed", "grace", "weekday-zero"),
)
