"""The table of a scheduler's operations.

A new operation also needs its effect on the model in `checks/due/steps.py`, and a rule in
`checks/due/runs.py`. The adapter, programs and findings take all that they need from its row.
"""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.kit.operation_table import Request, Row
from fuzzfarm.targets.toolkit.program.operations import Kind


@dataclasses.dataclass(frozen=True, kw_only=True)
class SchedulerRow(Row):
    """The facts about one method of a scheduler. Any method may also take `now`."""

    takes_job: bool = True
    timing: str = ""
    """The role of the parameter that specifies when a job runs, if the method adds one."""
    ticks_s: tuple[int, ...] = ()
    """The seconds from adding a sample job to each tick, so that one bug cannot hide the shape."""
    keeps_running: bool | None = None
    """Whether a sample job still runs after the call, if that shows the meaning of a name."""
    meaning: str = ""
    """The words for its purpose in a question about a guessed name."""
    partner: str = ""
    """The operation without which it cannot be tested."""
    is_trait: bool = False
    """Whether a contract states that the scheduler has the operation."""

    @property
    def names(self) -> tuple[str, ...]:
        """The names in the order in which they are tried. Stored contracts depend on that order."""
        first = (name for name in self.sure_names if name not in self.guessed_names)
        return (*first, *self.guessed_names)


ZONE_NOTE: Final = "The zone is UTC, unless the promise `zones` is tried or declared."
_NAME: Final = {"name": Kind.TEXT}
_ROWS: Final = (
    SchedulerRow(
        "add",
        guessed_names=("add_cron", "add_cron_job", "schedule_cron", "cron"),
        timing="expression",
        ticks_s=(30, 31, 60, 90, 91, 691),
        meaning="to add a cron job",
        request=Request(
            _NAME | {"expression": Kind.TEXT, "zone": Kind.TEXT},
            f"Add a job with a five-field cron expression. {ZONE_NOTE}",
            has_alternative=True,
        ),
    ),
    SchedulerRow(
        "add_interval",
        guessed_names=(
            *("add_interval", "add_interval_job", "schedule_interval", "interval", "every"),
            *("add_every", "run_every", "call_every", "schedule_every"),
            *("add_periodic", "schedule_periodic", "add_recurring", "run_repeating", "repeat"),
        ),
        timing="interval",
        ticks_s=(1, 60, 91, 120, 121, 200, 240, 241, 361),
        meaning="to add a job that repeats",
        phrase="an interval",
        is_trait=True,
        request=Request(
            _NAME | {"interval_ms": Kind.NUMBER}, "Add a job that repeats at an interval."
        ),
    ),
    SchedulerRow(
        "add_once",
        guessed_names=(
            *("add_once", "schedule_once", "run_once", "once", "add_one_off", "add_one_shot"),
            *("add_at", "call_at", "run_at", "schedule_at", "at"),
            *("call_later", "run_later", "run_after", "schedule_in", "add_timeout", "after"),
        ),
        timing="due",
        ticks_s=(60, 120, 121, 200, 240, 241, 361),
        meaning="to add a job that runs once",
        phrase="a one-off job",
        is_trait=True,
        request=Request(
            _NAME | {"due_ms": Kind.TIME},
            "Add a job that runs once, at a time in milliseconds since 1970.",
        ),
    ),
    SchedulerRow(
        "remove",
        sure_names=("remove", "remove_job", "remove_task"),
        guessed_names=(
            *("unschedule", "cancel", "unregister"),
            "remove_task",  # it is sure, but the names above have precedence
            *("cancel_job", "cancel_task", "delete", "delete_job"),
        ),
        is_required=True,
        phrase="a removed job",
        request=Request(_NAME, "Remove an existing job."),
    ),
    SchedulerRow(
        "run_due",
        guessed_names=("run_due", "run_pending", "tick", "due_jobs", "pop_due", "due", "poll"),
        takes_job=False,
        request=Request(
            {},
            "Run the jobs that are due. Return a list with each run's name. If your scheduler runs "
            "them on its own timers, leave this as it is, and use scheduler.runs.",
            has_alternative=True,
        ),
    ),
    SchedulerRow(
        "pause",
        guessed_names=("pause", "pause_job", "disable", "disable_job"),
        keeps_running=False,
        meaning="to keep a job from running",
        partner="resume",
        phrase="a paused job",
        is_trait=True,
        request=Request(_NAME, "Keep a job from running."),
    ),
    SchedulerRow(
        "resume",
        guessed_names=("resume", "resume_job", "enable", "enable_job"),
        partner="pause",
        phrase="a resumed job",
        request=Request(_NAME, "Let a paused job run again."),
    ),
    SchedulerRow(
        "restart",
        guessed_names=("restart",),
        takes_job=False,
        keeps_running=True,
        meaning="to keep the jobs",
        phrase="a restart",
        is_trait=True,
    ),
)
TABLE: Final = {row.name: row for row in _ROWS}
