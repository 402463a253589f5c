"""The state machine detects each injected scheduler bug, and passes on the unmodified reference."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.scheduler.checks.machine.disk import Death, Died, MemoryDisk
from fuzzfarm.targets.scheduler.checks.machine.jobs import machine
from fuzzfarm.targets.scheduler.checks.machine.model import ExpectedJob, Model
from fuzzfarm.targets.scheduler.checks.machine.operations import (
    Add,
    Fired,
    OperationOutcome,
    Pause,
    Tick,
)
from fuzzfarm.targets.scheduler.checks.machine.timetable import Part, Timetable
from fuzzfarm.targets.scheduler.interface import Cron
from fuzzfarm.targets.scheduler.reference.errors import SchedulerError
from fuzzfarm.targets.scheduler.reference.faults import FAULTS, JOBS
from fuzzfarm.targets.scheduler.reference.store import COPIES, Job, Store
from fuzzfarm.targets.scheduler.subjects import apscheduler, reference
from fuzzfarm.targets.tests import machines
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation

REFERENCE = reference.subject()
FROM_THE_FIELDS = (
    "keeps-seconds",
    "skips-january",
    "searches-on",
    "empty-part",
    "leap-by-four",
    "gap-never",
    "overlap-twice",
)
"""The injected bugs in cron expressions that the state machine also detects."""
INJECTED = (*JOBS, *FROM_THE_FIELDS)
FAILURES = (Violation, SchedulerError, ValueError)
STARTS = (3, 8, 5, 2, 6, 4, 1, 7, *range(9, 41))
"""The seeds to try, at least one of which must find each injected bug.

About a third of the seeds find the rarest bugs.
"""


def run(subject: Cron, examples: int, start: int = 1) -> None:
    """Run `examples` deterministic step sequences from the seed `start`."""
    machines.run(machine(subject), examples, start)


def fails(start: int) -> bool:
    """Return whether the reference fails on the sequences from this seed."""
    try:
        run(REFERENCE, 40, start)
    except FAILURES:
        return True
    return False


@pytest.mark.parametrize("name", INJECTED)
@pytest.mark.nightly
def test_an_injected_bug_is_found_within_a_few_sequences(name: str) -> None:
    assert name in FAULTS
    with faults.planted(name):
        assert any(fails(start) for start in STARTS)


@pytest.mark.integration
def test_the_reference_passes() -> None:
    run(REFERENCE, 40)


@pytest.mark.integration
def test_apscheduler_behaves_as_documented() -> None:
    pytest.importorskip("apscheduler")
    run(apscheduler.subject(), 40)


def part(text: str, *values: int) -> Part:
    return Part(text, frozenset(values))


EVERY_DAY = (part("*", *range(1, 32)), part("*", *range(1, 13)), part("*", *range(7)))
HALF_PAST_TWO = (part("30", 30), part("2", 2), *EVERY_DAY)
EACH_HALF_HOUR = (part("*/30", 0, 30), part("*", *range(24)), *EVERY_DAY)


@pytest.mark.parametrize(
    ("parts", "after_s", "expected_s"),
    [
        (HALF_PAST_TWO, 1_711_760_400, 1_711_762_200),  # the day before a gap, 01:30 UTC
        (HALF_PAST_TWO, 1_711_762_200, 1_711_846_800),  # in the gap: 03:00 summer time
        (HALF_PAST_TWO, 1_729_987_200, 1_729_989_000),  # a repeated hour: the first occurrence
        (HALF_PAST_TWO, 1_729_989_000, 1_730_079_000),  # but not the second occurrence
        (EACH_HALF_HOUR, 1_729_989_000, 1_729_990_800),  # a half-hourly job runs in both
    ],
)
def test_the_model_handles_daylight_saving_changes(
    parts: tuple[Part, Part, Part, Part, Part], after_s: int, expected_s: int
) -> None:
    assert Timetable(*parts, zone="Europe/Berlin").after(after_s) == expected_s


def test_the_model_fires_once_for_many_missed_slots() -> None:
    model = Model()
    world, outcome = model.step({}, Add("a", Timetable(*EACH_HALF_HOUR)), 0)
    assert outcome == OperationOutcome()
    world, outcome = model.step(world, Tick(), 86_400)
    assert outcome.fired == (Fired(1800, "a"),)
    assert world["a"].next_s == 86_400 + 1800
    world, _ = model.step(world, Pause("a"), 90_000)
    assert world["a"] == ExpectedJob(
        Timetable(*EACH_HALF_HOUR), enabled=False, next_s=None, last_s=86_400, runs=1
    )
    assert model.step(world, Tick(), 200_000) == (world, OperationOutcome())


@pytest.mark.parametrize("power", [False, True])
@pytest.mark.parametrize("part", [0, 100, 256])
@pytest.mark.parametrize("step", range(11))
def test_a_crash_at_any_step_leaves_the_old_or_the_new_state(
    step: int, power: bool, part: int
) -> None:
    disk = MemoryDisk()
    old, new = Job("a", "* * * * *", "UTC"), Job("b", "* * * * *", "UTC")
    Store(disk).change(lambda jobs: jobs | {"a": old})
    disk.begin()
    disk.death = Death(step, power, part, zeros=bool(part % 3), renames=step % 3)
    with pytest.raises(Died):
        Store(disk).change(lambda jobs: jobs | {"b": new})
    found = Store(disk).read()
    assert found in ({"a": old}, {"a": old, "b": new})
    disk.lose(Death(0, power=True))
    assert Store(disk).read() == found
    assert disk.file(COPIES[0]) == disk.file(COPIES[1])
