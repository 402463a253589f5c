"""The check `concurrent` finds a job that runs twice, and passes a scheduler with a lock."""

import pytest

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import threads
from fuzzfarm.targets.kit.races.plans import Plan
from fuzzfarm.targets.scheduler.tests import racing, shapes
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import findings, races
from fuzzfarm.targets.tests.machine_findings import pasted

ADD, TICK = Operation("add", ("a",)), Operation("run_due")
DUE = (ADD, Operation("wait", (30,)))
TWO_TICKS = Plan(DUE, (TICK,), (TICK,), gaps=(0,))
WITHIN_TICK = "concurrent: no serial order, within run_due"
RACES = {
    "runs twice": (racing.UnlockedTick, racing.Locked, TWO_TICKS, WITHIN_TICK),
    "added in a tick": (
        racing.UnlockedTick,
        racing.Locked,
        Plan(DUE, (TICK,), (Operation("add", ("b",)),), gaps=(0,)),
        "concurrent: RuntimeError in Locked._take_due",
    ),
    "tasks": (racing.AwaitedUnlockedTick, racing.Awaited, TWO_TICKS, WITHIN_TICK),
    "timers": (
        racing.UnlockedTimers,
        racing.Timers,
        Plan((), (ADD,), (ADD,), gaps=(0,)),
        "concurrent: no serial order, within add_once",
    ),
}
"""A broken scheduler, its fix, a plan that shows the race, and the crash key."""
pytestmark = pytest.mark.skipif(not threads.can_choose_switches(), reason="needs Linux")


@pytest.mark.parametrize("name", RACES)
def test_a_plan_fails_only_without_the_lock(name):
    broken, fixed, plan, key = RACES[name]

    assert races.violation_of("scheduler", broken, plan).oracle == key
    assert races.violation_of("scheduler", fixed, plan) is None


@pytest.mark.integration
@pytest.mark.parametrize("name", RACES)
def test_a_search_finds_the_race(name):
    broken, _, _, key = RACES[name]
    assert key in races.searched("scheduler", broken, examples=600, until=key)


@pytest.mark.integration
@pytest.mark.parametrize("scheduler", [racing.Locked, racing.Awaited, racing.Timers])
@pytest.mark.parametrize("examples", [15, pytest.param(100, marks=pytest.mark.nightly)])
def test_a_search_raises_no_alarm_on_a_correct_scheduler(scheduler, examples):
    assert races.searched("scheduler", scheduler, examples=examples) == {}


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("name", ["runs twice", "added in a tick", "tasks"])
def test_the_session_shows_the_race_and_the_test_guards_the_fix(name, request):
    broken, fixed, plan, _ = RACES[name]
    found = races.demonstrated("scheduler", broken, plan)

    assert pasted(found) == found.session[-1].outcome
    assert not findings.passes(findings.source_of(found), request)
    assert findings.passes(findings.source_of(found, (broken.__name__, fixed.__name__)), request)


def test_a_function_for_the_next_time_has_no_races():
    with pytest.raises(FarmError, match="only computes a time"):
        races.violation_of("scheduler", shapes.naive, TWO_TICKS)
