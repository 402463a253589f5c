"""The reference and the libraries are tested like a user's code."""

import pytest

from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import threads
from fuzzfarm.targets.kit.races.plans import Plan
from fuzzfarm.targets.scheduler import TARGET
from fuzzfarm.targets.scheduler.checks import concurrent, expressions
from fuzzfarm.targets.scheduler.checks.due.machines import machine
from fuzzfarm.targets.scheduler.inputs import examples
from fuzzfarm.targets.scheduler.inputs.portable_expressions import seconds_of
from fuzzfarm.targets.scheduler.inputs.probes import Probe
from fuzzfarm.targets.scheduler.interface import Behavior
from fuzzfarm.targets.scheduler.tests.playing import play_on
from fuzzfarm.targets.scheduler.tests.test_scheduler_races import ADD, DUE, TICK
from fuzzfarm.targets.tests import machines
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load

START_S = seconds_of("2024-12-30 12:00:30")
BEGIN = [("create", START_S), ("add_job", "a", "* * * * *", "UTC")]
ON_TIME, LATE, REOPEN = ("tick_on_time", "a"), ("wait", ("now", 600)), ("reopen_now", True)
EXPRESSIONS = {
    "days-both": "0 0 13 * 5",
    "weekday-seven": "0 0 * * 7",
    "step-from-lowest": "5/15 * * * *",
    "step-leaves-range": "0 1-9/4 * * *",
    "keeps-seconds": "* * * * *",
    "skips-january": "0 0 1 * *",
    "searches-on": "0 0 30 2 *",
}
STORIES = {
    "start-counts": [*BEGIN, ON_TIME, ("run_due",)],
    "slots-pile-up": [*BEGIN, LATE, ON_TIME],
    "next-from-slot": [*BEGIN, LATE, ON_TIME, ("run_due",)],
    "forgets-pause": [*BEGIN, ("toggle_job", "a"), REOPEN, ON_TIME],
    "restart-skips": [*BEGIN, LATE, ("restart_now",), ("run_due",)],
    "due-is-late": [*BEGIN, ON_TIME],
    "fires-unsaved": [
        *BEGIN,
        ("add_job", "b", "* * * * *", "UTC"),
        ("set_behavior", "a", Behavior.FAILS),
        ON_TIME,
    ],
}
REMOVE = Operation("remove", ("a",))
RACES = {
    "unlocked": Plan((ADD,), (REMOVE,), (REMOVE,), gaps=(0,)),
    "removed-returns": Plan(DUE, (TICK,), (REMOVE,), gaps=(5,)),
}


def jobs(selection):
    return select([selection], discover(names=["scheduler"]))


def subject_of(name):
    subject = jobs(f"scheduler@{name}")[0].subject
    return load(subject.adapter)(subject.described.settings)


def play(fault):
    reference = subject_of("reference")
    if fault in EXPRESSIONS:
        probe = Probe(EXPRESSIONS[fault], start_s=START_S, ticks=(("now", 3600), ("a", 0)))
        expressions.check(probe.encode(), reference)
    elif fault in STORIES:
        play_on(machine(reference), STORIES[fault])
    elif threads.can_choose_switches():
        concurrent.check(RACES[fault], reference)
    else:
        pytest.skip("needs Linux")


def error_of(fault):
    return ValueError if fault == "searches-on" else Violation


@pytest.mark.parametrize(
    ("selection", "expected"),
    [
        ("scheduler", ["due@reference", "expressions@reference"]),
        ("scheduler:concurrent", ["concurrent@reference"]),
        ("scheduler@cronsim", ["due@cronsim", "expressions@cronsim"]),
    ],
)
def test_only_the_reference_runs_by_default(selection, expected):
    assert [job.name.removeprefix("scheduler:") for job in jobs(selection)] == expected


@pytest.mark.integration
def test_the_reference_passes():
    reference = subject_of("reference")
    machines.run(machine(reference), 10, 1)
    for probe in examples.fixed()[::5]:
        expressions.check(probe.encode(), reference)


@pytest.mark.integration
@pytest.mark.parametrize("fault", TARGET.faults)
def test_a_case_fails_only_with_its_injected_bug(fault):
    play(fault)
    with faults.planted(fault), pytest.raises(error_of(fault)):
        play(fault)


@pytest.mark.nightly
@pytest.mark.parametrize("fault", STORIES)
def test_a_search_finds_an_injected_bug(fault):
    with faults.planted(fault), pytest.raises(Violation):
        machines.run(machine(subject_of("reference")), 500, 1)


@pytest.mark.parametrize("name", ["croniter", "cronsim", "apscheduler"])
def test_a_library_passes_on_the_calendar(name):
    pytest.importorskip(name)
    library = subject_of(name)
    for probe in (*examples.with_both_days(), Probe("0 0 29 feb *"), Probe("5/15 * * * sun")):
        expressions.check(probe.encode(), library)
