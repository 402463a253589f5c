"""Cron libraries and job schedulers: croniter, cronsim, APScheduler and cron-descriptor."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.scheduler.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import (
    CODE,
    Fuzz,
    Machine,
    Property,
    Subject,
    Target,
    code_subject,
)

ME: Final = "fuzzfarm.targets.scheduler"
QUESTIONS: Final = f"{ME}.inputs.queries:strategy"

_REFERENCE: Final = ("clock", "cron", "disk", "errors", "fields", "scheduler", "store")
"""The modules of the reference scheduler that are instrumented.

The table of injected bugs is left out, because it is imported before any subject.
"""

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter=f"{ME}.subjects.reference:subject",
            summary="the built-in scheduler, with croner's cron dialect and a crash-safe job file",
            instrument=tuple(f"{ME}.reference.{name}" for name in _REFERENCE),
        ),
        "croniter": Subject(
            adapter=f"{ME}.subjects.croniter:subject",
            summary="croniter, forward and backward, with all options and time zone libraries",
            package="croniter",
            instrument=("croniter",),
            requires=("croniter>=0.3.8",),
            pins={"<6.1": ("pytz>=2022",)},
        ),
        "cronsim": Subject(
            adapter=f"{ME}.subjects.cronsim:subject",
            summary="cronsim, which follows Debian's cron: both directions, and its descriptions",
            package="cronsim",
            instrument=("cronsim",),
            requires=("cronsim>=1",),
            pins={"<2": ("pytz>=2022",)},
        ),
        "apscheduler": Subject(
            adapter=f"{ME}.subjects.apscheduler:subject",
            summary="APScheduler: its triggers, and its scheduler under a virtual clock",
            package="APScheduler",
            instrument=("apscheduler",),
            requires=("APScheduler>=3.2,<4",),
            pins={"<3.11": ("pytz>=2022", "tzlocal<3", "six>=1.4", "setuptools<80")},
        ),
        "cron-descriptor": Subject(
            adapter=f"{ME}.subjects.cron_descriptor:subject",
            summary="cron-descriptor, with all its options, parts and locales",
            package="cron-descriptor",
            instrument=("cron_descriptor",),
            requires=("cron-descriptor>=1.2",),
        ),
        CODE: code_subject(
            "scheduler",
            "your scheduler, your cron matcher, or your function for the next time",
            ("concurrent",),
            has_examples=True,
        ),
    },
    checks={
        "parse": Property(
            strategy=f"{ME}.checks.parse:strategy",
            check=f"{ME}.checks.parse:check",
            summary="parsing agrees with a strict grammar and raises only documented errors",
            subjects=("reference", "croniter", "cronsim", "apscheduler", "cron-descriptor"),
        ),
        "next": Property(
            strategy=QUESTIONS,
            check=f"{ME}.checks.next_and_prev:check_next",
            summary="each next time matches the expression and is later, and no match is skipped",
            subjects=("reference", "croniter", "cronsim", "apscheduler"),
            weight=2.0,
        ),
        "prev": Property(
            strategy=QUESTIONS,
            check=f"{ME}.checks.next_and_prev:check_prev",
            summary="each previous time matches the expression and is earlier; no match is skipped",
            subjects=("reference", "croniter", "cronsim"),
            weight=2.0,
        ),
        "match": Property(
            strategy=f"{ME}.checks.match:strategy",
            check=f"{ME}.checks.match:check",
            summary="a time is reported as due exactly when it matches the expression",
            subjects=("reference", "croniter"),
        ),
        "describe": Property(
            strategy=f"{ME}.checks.describe:strategy",
            check=f"{ME}.checks.describe:check",
            summary="every valid expression gets a description that mentions all of its values",
            subjects=("cron-descriptor", "cronsim"),
            weight=2.0,
        ),
        "hashes": Property(
            strategy=f"{ME}.subjects.croniter_hashes:strategy",
            check=f"{ME}.subjects.croniter_hashes:check",
            summary="H and R terms expand to values in their range and match once per period",
            subjects=("croniter",),
        ),
        "between": Property(
            strategy=f"{ME}.subjects.croniter_between:strategy",
            check=f"{ME}.subjects.croniter_between:check",
            summary="the list of matches between two times is complete, ordered and finite",
            subjects=("croniter",),
            weight=0.5,
        ),
        "calls": Property(
            strategy=f"{ME}.subjects.croniter_calls:strategy",
            check=f"{ME}.subjects.croniter_calls:check",
            summary="after any sequence of calls, an iterator answers like a new one at its time",
            subjects=("croniter",),
            weight=0.75,
        ),
        "triggers": Property(
            strategy=f"{ME}.subjects.apscheduler_triggers:strategy",
            check=f"{ME}.subjects.apscheduler_triggers:check",
            summary="cron, interval and combined triggers fire at the specified times",
            subjects=("apscheduler",),
            timeout_s=10.0,
        ),
        "dates": Property(
            strategy=f"{ME}.subjects.apscheduler_dates:strategy",
            check=f"{ME}.subjects.apscheduler_dates:check",
            summary="a one-off job runs at the specified instant",
            subjects=("apscheduler",),
            weight=0.25,
        ),
        "folder": Property(
            strategy=f"{ME}.checks.machine.folder:strategy",
            check=f"{ME}.checks.machine.folder:check",
            summary="the job file's folder behaves like the simulated disk and locks exclusively",
            subjects=("reference",),
            weight=0.25,
        ),
        "jobs": Machine(
            machine=f"{ME}.checks.machine.jobs:machine",
            summary="each scheduled run fires exactly once across job changes and crashes",
            subjects=("reference", "apscheduler"),
            weight=2.0,
        ),
        "due": Machine(
            machine=f"{ME}.checks.due.machines:machine",
            summary="a job runs when its expression is due, and at no other time",
            subjects=("reference", CODE),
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
            subjects=(CODE,),
            max_size_bytes=512,
            rarely_blurred=True,
            timeout_s=60.0,
            weight=0.25,
        ),
        "concurrent": Property(
            strategy=f"{ME}.checks.concurrent:strategy",
            check=f"{ME}.checks.concurrent:check",
            summary="concurrent calls run each job as often as some serial order of them does",
            subjects=(CODE,),
            timeout_s=60.0,  # a replay tries every switch point
            weight=0.5,
        ),
    },
    faults=FAULTS,
    explainer=f"{ME}.explaining.explainer:EXPLAINER",
)
