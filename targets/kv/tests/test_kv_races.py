"""The check `concurrent` finds races in the user's store, and raises no alarm on a correct one."""

import contextlib
import functools
import threading
import types

import pytest

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import threads
from fuzzfarm.targets.kit.races.plans import Plan
from fuzzfarm.targets.kit.races.scopes import Scope
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.kv.tests import racing
from fuzzfarm.targets.support.libraries import atheris_internals
from fuzzfarm.targets.tests import findings, own_code, races
from fuzzfarm.targets.tests.machine_findings import pasted, transcript
from fuzzfarm.targets.toolkit.source_lines import Part

GET, DELETE = Operation("get", ("a",)), Operation("delete", ("a",))
SET, INCR = Operation("set", ("a", "1", None)), Operation("incr", ("a", 1))
EXPIRED = (Operation("set", ("a", "5", 2)), Operation("wait", (2,)))
COUNTING = Plan((), (INCR,), (INCR,), gaps=(0,))
DEADLOCK = Plan((), (INCR,), (DELETE,), gaps=(0,))
WITHIN_INCR = "concurrent: no serial order, within incr"
RACES = {
    "lost update": (racing.LostUpdate, "Locked", COUNTING, WITHIN_INCR),
    "two locked calls": (racing.LockedTwice, "Locked", COUNTING, WITHIN_INCR),
    "one line": (racing.OneLine, "Locked", COUNTING, WITHIN_INCR),
    "expiry": (
        racing.UnlockedExpiry,
        "Locked",
        Plan(EXPIRED, (GET,), (SET,), gaps=(0,)),
        "concurrent: no serial order, within get",
    ),
    "exception": (
        racing.CheckedFiles,
        "Files",
        Plan((SET,), (GET,), (DELETE,), gaps=(0,)),
        "concurrent: FileNotFoundError in CheckedFiles.get",
    ),
    "no exception": (
        racing.DeletingTwice,
        "Raising",
        Plan((SET,), (DELETE,), (DELETE,), gaps=(0,)),
        "concurrent: no serial order, within delete",
    ),
    "tasks": (racing.AwaitedLostUpdate, "Awaited", COUNTING, WITHIN_INCR),
    "tasks and a read": (
        racing.AwaitedLostUpdate,
        "Awaited",
        Plan((Operation("set", ("a", "5", None)),), (INCR,), (DELETE,), gaps=(0,)),
        WITHIN_INCR,
    ),
}
"""A broken store, the name of its fix, a plan that shows the race, and the crash key."""
CORRECT = (
    racing.Locked,
    racing.UnderGlobalLock,
    racing.Spinning,
    racing.WithWorker,
    racing.Files,
    racing.Awaited,
)
needs_switches = pytest.mark.skipif(not threads.can_choose_switches(), reason="needs Linux")


def test_the_check_runs_only_if_it_is_declared():
    def checks(declarations):
        return [job.check_name for job in own_code.jobs("kv", racing.Locked, declarations)[0]]

    assert checks("") == ["machine", "history"]
    assert checks("concurrent=true") == ["machine", "history", "concurrent"]


@needs_switches
@pytest.mark.parametrize("name", RACES)
def test_a_race_replays_with_the_same_switch(name):
    store, _, plan, key = RACES[name]
    found = [races.violation_of("kv", store, plan) for _ in range(5)]

    assert {violation.oracle for violation in found} == {key}
    assert len({violation.detail for violation in found}) == 1


@needs_switches
@pytest.mark.integration
@pytest.mark.parametrize("name", RACES)
def test_a_search_finds_the_race(name):
    store, _, _, key = RACES[name]
    assert key in races.searched("kv", store, examples=600, until=key)


@pytest.mark.parametrize("store", CORRECT)
def test_a_correct_store_passes_the_plans_of_the_races(store):
    threads_before = threading.active_count()
    for _, _, plan, _ in RACES.values():
        assert races.violation_of("kv", store, plan) is None
    assert threading.active_count() <= threads_before


@pytest.mark.nightly_cases("UnderGlobalLock", "Spinning", "WithWorker", "Files")
@pytest.mark.integration
@pytest.mark.parametrize("store", CORRECT)
def test_a_search_raises_no_alarm_on_a_correct_store(store):
    assert races.searched("kv", store) == {}


@needs_switches
def test_a_race_is_shown_as_two_calls_and_the_line_of_the_switch():
    noisy = Plan((SET, DELETE), (GET, INCR), (INCR, GET), gaps=(3, 1))
    found = races.demonstrated("kv", racing.LostUpdate, noisy)

    assert transcript(found).splitlines()[-6:] == [
        "...     return switch",
        ">>> sys.settrace(switch)",
        '>>> store.incr("a", 1)',
        "1",
        ">>> other[0].result()",
        "1",
    ]
    assert "store.set" not in transcript(found)
    assert found.expected == "1 and 2, or 2 and 1 from incr('a', 1) and incr('a', 1)"
    assert (found.line.part, found.needs) == (Part.SWITCH, ("a switch within incr",))


@needs_switches
def test_the_switch_is_between_two_locked_calls_and_not_within_one():
    found = races.demonstrated("kv", racing.LockedTwice, COUNTING)

    assert found.line.code == 'self.set(key, b"%d" % total)'


@needs_switches
@pytest.mark.integration
def test_a_call_that_only_holds_the_lock_does_not_name_the_race():
    plans = (Plan((), (GET, INCR), (INCR,), gaps=(gap,)) for gap in range(4))
    found = filter(None, (races.violation_of("kv", racing.LockedTwice, plan) for plan in plans))

    assert {violation.oracle for violation in found} == {WITHIN_INCR}


@needs_switches
@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("name", RACES)
def test_the_session_shows_the_race_and_the_test_guards_the_fix(name, request):
    store, fix, plan, _ = RACES[name]
    found = races.demonstrated("kv", store, plan)

    assert pasted(found).partition(": [")[0] == found.session[-1].outcome.partition(": [")[0]
    assert not findings.passes(findings.source_of(found), request)
    assert findings.passes(findings.source_of(found, (store.__name__, fix)), request)
    assert "fuzzfarm" not in findings.source_of(found).replace(racing.__name__, "")


@needs_switches
@pytest.mark.integration
@pytest.mark.parametrize("store", [racing.Deadlocking, racing.AwaitedDeadlock])
def test_a_deadlock_is_a_finding(store):
    found = races.demonstrated("kv", store, DEADLOCK)

    assert (found.summary, found.line.part) == ("two calls end in a deadlock", Part.WAITS)
    assert "with self.journal" in found.line.code


@needs_switches
@pytest.mark.integration
def test_a_deadlock_leaves_no_thread_and_no_held_lock():
    threads_before = threading.active_count()
    for _ in range(2):
        violation = races.violation_of("kv", racing.GlobalDeadlock, DEADLOCK)
        assert violation.oracle == "concurrent: deadlock in Deadlocking.incr and Locked.delete"
    assert threading.active_count() <= threads_before
    assert not racing.GLOBAL_LOCK.locked()


@needs_switches
@pytest.mark.integration
def test_a_race_with_two_switches_is_reported_with_one():
    plans = (Plan((SET,), (DELETE,), (INCR,), gaps=(0, gap)) for gap in range(12))
    found = filter(None, (races.violation_of("kv", racing.LostUpdate, plan) for plan in plans))

    assert {violation.oracle for violation in found} == {WITHIN_INCR}


@needs_switches
@pytest.mark.integration
def test_instrumented_code_has_the_switch_points_of_a_replay():
    def count(rows):
        with contextlib.suppress(KeyError):
            rows["a"] = rows["b"] + 1 if rows else 0

    def points():
        with Timeline() as timeline:
            run = threads.Threads(Scope(__name__.__eq__), (), timeline, has_workers=False).run
            return run(([functools.partial(count, rows) for rows in ({}, {"a": 1})], [])).points

    plain = points()
    code, added, number = atheris_internals.patch(count.__code__, counts=True, compares=False)
    counters = [types.SimpleNamespace(hits=0) for _ in range(number)]
    constants = atheris_internals.settled(added, counters, range(1, 256), int)
    count.__code__ = code.replace(co_consts=(*count.__code__.co_consts, *constants))

    assert points() == plain
    assert any(counter.hits for counter in counters)


def test_a_store_that_is_bound_to_one_thread_is_reported():
    violation = races.violation_of("kv", racing.OneThreadOnly, Plan((), (GET,), (GET,), gaps=(0,)))
    assert violation.oracle == "concurrent: ProgrammingError in OneThreadOnly.get"


def test_plain_threads_are_the_fallback(monkeypatch):
    def rendezvous(self, key, by):
        total = int(self.get(key) or 0) + by
        if threading.current_thread() is not threading.main_thread():
            barrier.wait(60)  # both threads have read, whatever the machine's load
        self.set(key, b"%d" % total)
        return total

    barrier = threading.Barrier(2)
    monkeypatch.setattr(threads, "can_choose_switches", lambda: False)
    assert races.violation_of("kv", racing.Locked, COUNTING) is None
    monkeypatch.setattr(racing.LostUpdate, "incr", rendezvous)
    violation = races.violation_of("kv", racing.LostUpdate, COUNTING)
    assert violation.oracle == "concurrent: no serial order, within a call"
