"""The injected bugs of the reference are also found if it is selected as a user's code."""

import pytest

from fuzzfarm.targets.scheduler.inputs.portable_expressions import seconds_of
from fuzzfarm.targets.scheduler.interface import Behavior
from fuzzfarm.targets.scheduler.reference import faults
from fuzzfarm.targets.scheduler.tests import wrapped
from fuzzfarm.targets.scheduler.tests.playing import play_on
from fuzzfarm.targets.tests import machine_findings, machines, races
from fuzzfarm.targets.toolkit.oracles import Violation

DIALECT = "days=either&syntax=names,sunday-7,open-steps&zones=true"
PROMISES = f"{DIALECT}&missed=once&persistent=true&isolates=true"
START_S = seconds_of("2024-12-30 12:00:00")
BEGIN = [("create", START_S + 30), ("add_job", "a", "* * * * *", "UTC")]
DUE, LATE = ("tick_on_time", "a"), ("wait", ("now", 600))


def asking(expression, after_s=START_S):
    return [("__setattr__", "expression", expression), ("check", after_s)]


STORIES = {
    "days-both": asking("0 0 13 * 5"),
    "weekday-seven": asking("0 0 * * 7"),
    "step-from-lowest": asking("5/15 * * * *"),
    "step-leaves-range": asking("0 1-9/4 * * *"),
    "searches-on": [("check_invalid", START_S, "0 0 30 2 *")],
    "start-counts": asking("* * * * *"),
    "keeps-seconds": asking("* * * * *", START_S + 30),
    "skips-january": asking("0 0 1 * *"),
    "slots-pile-up": [*BEGIN, LATE, DUE],
    "next-from-slot": [*BEGIN, LATE, DUE, ("run_due",)],
    "forgets-pause": [*BEGIN, ("toggle_job", "a"), ("reopen_now", True), DUE],
    "restart-skips": [*BEGIN, LATE, ("restart_now",), ("run_due",)],
    "due-is-late": [*BEGIN, DUE],
    "fires-unsaved": [
        *BEGIN,
        ("add_job", "b", "* * * * *", "UTC"),
        ("set_behavior", "a", Behavior.FAILS),
        DUE,
    ],
}
RACES = ("unlocked", "removed-returns")
BEYOND_THE_INTERFACE = {
    "dialects differ on it": ("big-step", "empty-part", "reversed-range", "names-anywhere"),
    "it needs L, W or #": ("last-of-february", "nearest-leaves-month", "fifth-is-last"),
    "it is an allowed policy": ("gap-never", "overlap-twice", "resume-catches-up"),
    "it needs the year 2100": ("leap-by-four",),
    "it needs a backward search or clock": ("prev-skips-february", "back-in-time"),
    "it needs an update": ("update-keeps-next", "update-resumes"),
    "it needs a call whose outcome is left open": ("unknown-removed", "add-overwrites"),
    "it needs two open instances": ("lost-update",),
    "it needs a disk that fails": (
        "written-in-place",
        "renamed-unsynced",
        "corrupt-is-empty",
        "memory-first",
    ),
}
UNSEEN = [fault for names in BEYOND_THE_INTERFACE.values() for fault in names]


def machine_for(fault):
    if fault in faults.CRON:
        return machine_findings.machine_of("scheduler", wrapped.next_time, DIALECT)[0]
    return machine_findings.machine_of("scheduler", wrapped.Jobs, PROMISES)[0]


def play(fault):
    play_on(machine_for(fault), STORIES[fault])


def error_of(fault):
    return ValueError if fault == "searches-on" else Violation


@pytest.mark.integration
@pytest.mark.parametrize("fault", STORIES)
def test_a_story_fails_only_with_the_fault(fault, monkeypatch):
    play(fault)
    monkeypatch.setenv("CRON_BUG", fault)
    with pytest.raises(error_of(fault)):
        play(fault)


@pytest.mark.nightly
@pytest.mark.parametrize("fault", STORIES)
def test_a_search_finds_the_fault(fault, monkeypatch):
    monkeypatch.setenv("CRON_BUG", fault)
    with pytest.raises(error_of(fault)):
        machines.run(machine_for(fault), 500, 1)


@pytest.mark.nightly
@pytest.mark.parametrize("fault", ["", *RACES])
def test_a_search_finds_a_race_only_with_a_fault(fault, monkeypatch):
    monkeypatch.setenv("CRON_BUG", fault)

    assert bool(races.searched("scheduler", wrapped.Jobs, DIALECT, 70)) == bool(fault)


@pytest.mark.nightly
@pytest.mark.parametrize("fault", UNSEEN)
def test_a_fault_beyond_the_interface_gives_no_report(fault, monkeypatch):
    monkeypatch.setenv("CRON_BUG", fault)
    machines.run(machine_for(fault), 20, 1)
