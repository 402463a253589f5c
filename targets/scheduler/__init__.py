"""Cron libraries and job schedulers: yours, a reference, croniter, cronsim and APScheduler."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.scheduler.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import (
    CODE,
    Fuzz,
    Machine,
    Property,
    Target,
    code_subject,
    shipped_subject,
)

ME: Final = "fuzzfarm.targets.scheduler"
YOURS: Final = code_subject(
    "scheduler",
    "your scheduler, your cron matcher, or your function for the next time",
    ("concurrent",),
    has_examples=True,
)
_CRONTAB: Final = "zones&days=either&syntax=names,sunday-7,open-steps"

TARGET = Target(
    subjects={
        "reference": shipped_subject(
            YOURS,
            f"{ME}.reference.scheduler:Scheduler?{_CRONTAB}&missed=once&isolates&persistent",
            "fuzzfarm's scheduler, with croner's cron dialect and a file of jobs",
            instrument=tuple(f"{ME}.reference.{name}" for name in ("cron", "fields", "scheduler")),
        ),
        "croniter": shipped_subject(
            YOURS,
            f"{ME}.libraries.croniter:next_time?{_CRONTAB},wrapping-ranges",
            "croniter's search for the next time",
            package="croniter",
            instrument=("croniter",),
            requires=("croniter>=1",),
        ),
        "cronsim": shipped_subject(
            YOURS,
            f"{ME}.libraries.cronsim:next_time?{_CRONTAB}",
            "cronsim, which follows Debian's cron",
            package="cronsim",
            instrument=("cronsim",),
            requires=("cronsim>=2",),
        ),
        "apscheduler": shipped_subject(
            YOURS,
            f"{ME}.libraries.apscheduler:next_time"
            "?zones&days=both&syntax=names,open-steps&weekday-zero=monday",
            "APScheduler's cron trigger",
            package="APScheduler",
            instrument=("apscheduler",),
            requires=("APScheduler>=3.9,<4",),
        ),
        CODE: YOURS,
    },
    checks={
        "due": Machine(
            machine=f"{ME}.checks.due.machines:machine",
            summary="a job runs when its expression is due, and at no other time",
            steps=20,
            player=f"{ME}.explaining.stored_calls:PLAYER",
            # A correct search may try each minute of the four years up to a leap day.
            timeout_s=60.0,
            weight=0.5,
        ),
        "expressions": Fuzz(
            check=f"{ME}.checks.expressions:check",
            summary="the answer for any expression, zone and time is right in some cron dialect",
            grammar=f"{ME}.inputs.examples:GRAMMAR",
            max_size_bytes=512,
            rarely_blurred=True,
            timeout_s=60.0,
            weight=0.25,
        ),
        "concurrent": Property(
            strategy=f"{ME}.checks.concurrent:strategy",
            check=f"{ME}.checks.concurrent:check",
            summary="concurrent calls run each job as often as some serial order of them does",
            subjects=("reference", CODE),
            timeout_s=60.0,  # a replay tries every switch point
            weight=0.5,
        ),
    },
    faults=FAULTS,
    explainer=f"{ME}.explaining.explainer:EXPLAINER",
)
