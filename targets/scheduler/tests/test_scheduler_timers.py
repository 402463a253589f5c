"""Schedulers with timers, intervals, failing jobs and files pass, and their bugs become tests."""

import pathlib
import threading

import pytest

from fuzzfarm.targets.scheduler.inputs.portable_expressions import seconds_of
from fuzzfarm.targets.scheduler.interface import Behavior
from fuzzfarm.targets.scheduler.tests import samples, timers
from fuzzfarm.targets.scheduler.tests.playing import play_on
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import findings, machine_findings, machines
from fuzzfarm.targets.tests.machine_findings import machine_of, played
from fuzzfarm.targets.toolkit.oracles import Violation

pytestmark = pytest.mark.integration

START_S = seconds_of("2024-01-01 12:00:30")
CREATE = ("create", START_S)
CRON = ("add_job", "a", "* * * * *", "UTC")
INTERVAL = ("add_interval", "a", 60)
SECOND = ("add_interval", "b", 60)
FAILS = ("set_behavior", "a", Behavior.FAILS)
REMOVES_ITSELF = ("set_behavior", "a", Behavior.REMOVES_ITSELF)
REMOVE = ("remove_job", "a")
DUE = ("tick_on_time", "a")
LATER = ("tick", ("now", 400))
PERSISTENT = "persistent=true"
OTHER_NAMES = "methods.add_interval=plan&methods.remove=forget&methods.run_due=step"

CORRECT = [
    *((code, "grace=1") for code in (timers.LoopTimers, timers.TimersAndTick, timers.TaskPerJob)),
    *((code, "grace=1") for code in (timers.ThreadTimers, timers.Background, timers.Poller)),
    *(
        (code, "")
        for code in (timers.CatchingUp, timers.SlowPoller, timers.Pooled, timers.ThreadPerJob)
    ),
    *((code, "") for code in (timers.UnderLock, timers.RejectsReentry, timers.InExecutor)),
    *((code, "") for code in (timers.OnlyCoroutines, timers.validating, timers.trusting)),
    (timers.Events, "missed=all&isolates=true"),
    (timers.Intervals, "missed=once&isolates=true"),
    (timers.Batches, "missed=once&isolates=true"),
    (timers.Retries, "missed=once"),
    (timers.OtherNames, OTHER_NAMES),
    (timers.Saved, PERSISTENT),
]
WRONG = [
    (timers.CatchingUp, "", "slow", [CRON, LATER], "timers"),
    (timers.LoopTimers, "", "remove", [CRON, REMOVE, LATER], "inactive"),
    (timers.LoopTimers, "", "first-only", [CRON, LATER], "timers"),
    (timers.LoopTimers, "", "in-timer", [CRON, LATER], ""),
    (timers.TimersAndTick, "", "remove", [CRON, ("wait", ("a", 1)), REMOVE, LATER], "inactive"),
    (timers.TaskPerJob, "", "days", [("add_interval", "a", 86_460), LATER], "runs"),
    (timers.TaskPerJob, "", "twice", [("add_once", "a", 300, "UTC"), LATER], "runs"),
    (timers.TaskPerJob, "", "self-removal", [INTERVAL, REMOVES_ITSELF, LATER], "inactive"),
    (timers.ThreadTimers, "", "remove", [CRON, REMOVE, LATER], "inactive"),
    (timers.ThreadTimers, "", "self-removal", [CRON, REMOVES_ITSELF, LATER], "inactive"),
    (timers.ThreadPerJob, "", "self-removal", [INTERVAL, REMOVES_ITSELF, LATER], ""),
    (timers.Background, "", "no-wakeup", [("add_once", "a", 3600, "UTC"), SECOND, LATER], "timers"),
    (timers.Background, "", "unguarded", [INTERVAL, SECOND, FAILS, LATER], "timers"),
    (timers.Poller, "", "remove", [CRON, REMOVE, LATER], "inactive"),
    (timers.Intervals, "", "early", [INTERVAL, DUE, ("tick", ("a", -1))], "runs"),
    (timers.Intervals, "", "self-removal", [INTERVAL, REMOVES_ITSELF, DUE], ""),
    (timers.Intervals, "isolates=true", "starves", [INTERVAL, SECOND, FAILS, DUE], "runs"),
    (timers.Batches, "", "unguarded", [INTERVAL, SECOND, FAILS, DUE], "runs"),
    (timers.Batches, "", "long", [("add_interval", "a", 600), DUE, DUE], "runs"),
    (timers.Saved, PERSISTENT, "saves-late", [CRON, ("reopen_now", False), DUE], "runs"),
    (
        timers.Saved,
        PERSISTENT,
        "unsaved-removal",
        [CRON, REMOVE, ("reopen_now", True), DUE],
        "inactive",
    ),
    (timers.Validating, "", "zero-step", [("add_invalid", "a", "*/0 * * * *")], ""),
    (
        timers.Validating,
        "",
        "overflowing-day",
        [("add_invalid", "a", "0 0 30 2 *"), ("tick", ("now", 6e6))],
        "impossible",
    ),
    (timers.validating, "", "zero-step", [("check_invalid", START_S, "*/0 * * * *")], ""),
    (
        timers.validating,
        "",
        "overflowing-day",
        [("check_invalid", START_S, "0 0 30 2 *")],
        "impossible",
    ),
]


def story_of(code, steps):
    return [CREATE, *steps] if isinstance(code, type) else steps


def play(code, declarations, steps):
    return play_on(machine_of("scheduler", code, declarations)[0], story_of(code, steps))


@pytest.mark.nightly_cases("TimersAndTick-grace=1-4", "ThreadTimers-grace=1-4")
@pytest.mark.parametrize("examples", [4, pytest.param(100, marks=pytest.mark.nightly)])
@pytest.mark.parametrize(("code", "declarations"), CORRECT)
def test_correct_code_passes_a_search(code, declarations, examples):
    machines.run(machine_of("scheduler", code, declarations)[0], examples, 1)


@pytest.mark.nightly
@pytest.mark.parametrize(("code", "declarations", "bug"), [row[:3] for row in WRONG])
def test_a_search_finds_the_bug(code, declarations, bug, monkeypatch):
    monkeypatch.setenv("CRON_BUG", bug)

    assert machine_findings.searched("scheduler", code, declarations, examples=2000).session


@pytest.mark.parametrize("start_s", [START_S - 30, START_S - 29, START_S])
def test_an_optional_run_that_is_late_is_called_late_and_may_be_on_time(
    start_s, monkeypatch, request
):
    monkeypatch.setenv("CRON_BUG", "slow")
    steps = [("create", start_s), CRON, ("wait", ("now", 70))]
    found = played("scheduler", timers.CatchingUp, "", steps)
    source = findings.source_of(found)

    assert (found.rule, found.summary) == ("timers", "a job runs too late")
    assert not findings.passes(source, request)
    monkeypatch.delenv("CRON_BUG")
    assert findings.passes(source, request), source


@pytest.mark.parametrize(
    ("code", "bug", "steps"),
    [
        (timers.TimersAndTick, "", [CRON, ("wait", ("a", 1)), REMOVE, LATER]),
        (timers.Intervals, "starves", [INTERVAL, SECOND, FAILS, DUE, DUE]),
        (timers.Batches, "", [("add_interval", "a", 1), LATER]),
        (timers.RejectsReentry, "", [INTERVAL, REMOVES_ITSELF, DUE, DUE]),
        (timers.Pooled, "", [INTERVAL, SECOND, DUE, REMOVE]),
        (timers.Retries, "", [INTERVAL, SECOND, FAILS, DUE, DUE]),
    ],
    ids=[
        "run-before-removal",
        "error-ends-ticks",
        "limit",
        "no-reentry",
        "pool-under-lock",
        "retry",
    ],
)
def test_a_design_is_no_finding(code, bug, steps, monkeypatch):
    monkeypatch.setenv("CRON_BUG", bug)
    threads = threading.enumerate()

    assert not play(code, "", steps).scheduler.instance.is_open
    assert threading.enumerate() == threads


@pytest.mark.parametrize(
    ("code", "declarations", "behaviors"),
    [
        (timers.Background, "", tuple(Behavior)),
        (timers.UnderLock, "", (Behavior.FAILS,)),
        (timers.InExecutor, "", (Behavior.FAILS,)),
        (timers.UnderLock, "provides=self-removal", tuple(Behavior)),
        (timers.Intervals, "lacks=self-removal,failing-jobs", ()),
    ],
)
def test_jobs_do_only_what_the_scheduler_allows(code, declarations, behaviors):
    assert machine_of("scheduler", code, declarations)[1].behaviors == behaviors


class RunsOnResume(timers.LoopTimers):
    def add(self, name, expression, callback):
        self.job = (name, expression, callback)
        super().add(*self.job)

    def pause(self, name):
        self.remove(name)

    def resume(self, name):
        _, expression, callback = self.job
        self.add(name, expression, callback)
        callback()


def test_a_resumed_timer_may_repeat_a_run_only_at_its_exact_time():
    toggles = [("toggle_job", "a")] * 2
    play(RunsOnResume, "", [CRON, ("wait", ("now", 90)), *toggles])
    with pytest.raises(Violation, match="runs although no run is due"):
        play(RunsOnResume, "", [CRON, ("wait", ("now", 91)), *toggles])


def test_a_run_that_may_be_dropped_is_not_called_an_extra_one_if_it_is_late(monkeypatch):
    monkeypatch.setenv("CRON_BUG", "no-wakeup")
    steps = [("add_once", "a", 120, "UTC"), ("add_once", "b", 0, "UTC"), LATER]

    assert play(timers.Background, "", steps).judge._totals == {"a": 1, "b": 1}


class Impatient(samples.Once):
    def runs(self, due, now):
        return (now - due).total_seconds() <= 1


def test_a_job_is_due_for_its_whole_minute_unless_grace_is_shorter():
    steps = [CRON, ("tick", ("a", 2))]
    play(Impatient, "grace=1", steps)
    with pytest.raises(Violation, match="a job that is due does not run"):
        play(Impatient, "", steps)


def test_code_that_validates_nothing_gets_invalid_expressions_only_on_request():
    assert machine_of("scheduler", timers.trusting)[1].rejections is None
    with pytest.raises(OverflowError):
        machines.run(machine_of("scheduler", timers.trusting, "validates=true")[0], 50, 1)


def test_each_instance_is_closed_and_its_folder_removed_even_after_a_failure(monkeypatch):
    opened, closed, create = [], [], timers.Saved.__init__

    def recording(self, folder, now):
        create(self, folder, now)
        opened.append(self)

    monkeypatch.setattr(timers.Saved, "__init__", recording)
    monkeypatch.setattr(timers.Saved, "close", lambda self: closed.append(self.file))
    monkeypatch.setenv("CRON_BUG", "saves-late")
    with pytest.raises(Violation):
        play(timers.Saved, PERSISTENT, [CRON, ("reopen_now", False), DUE])

    assert closed == [scheduler.file for scheduler in opened]
    assert not any(pathlib.Path(file).parent.exists() for file in closed)


@pytest.mark.parametrize(
    ("code", "declarations", "message"),
    [
        (timers.OtherNames, "", 'set methods = { add = "NAME" }'),
        (timers.Intervals, "methods.run_due=step", "methods.run_due names 'step'"),
        (timers.Intervals, PERSISTENT, "needs jobs without callbacks"),
        (samples.Once, PERSISTENT, "needs a parameter such as `folder` or `path`"),
    ],
)
def test_a_misfit_names_its_cause(code, declarations, message):
    with pytest.raises(FarmError) as raised:
        machine_of("scheduler", code, declarations)
    assert message in str(raised.value)
