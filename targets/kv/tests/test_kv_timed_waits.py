"""A wait that ends is no deadlock, and polling that never ends is one."""

import sys
import threading

import pytest

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import oracle, threads
from fuzzfarm.targets.kit.races.plans import Plan
from fuzzfarm.targets.kv.tests import racing, waiting_stores
from fuzzfarm.targets.tests import own_code, races
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load

pytestmark = pytest.mark.skipif(
    not threads.can_choose_switches(), reason="switches cannot be chosen here"
)
INCR, DELETE = Operation("incr", ("a", 1)), Operation("delete", ("a",))
EXPIRING = Plan((Operation("set", ("a", "5", 2)),), (INCR,), (INCR,), gaps=(0,))
CROSSING = Plan((), (INCR,), (DELETE,), gaps=(0,))


def play(name, plan):
    store = getattr(waiting_stores, name)
    jobs, subject = own_code.jobs("kv", store, "concurrent=true", adapts=[racing.__name__])
    load(jobs[-1].check.check)(plan, subject)


@pytest.mark.parametrize("name", ["OnEvent", "OnQueue", "Sleeping", "UntilDeadline", "Patient"])
def test_a_long_timed_wait_ends_in_virtual_time_and_may_outlast_a_key(name):
    untested = remarks.untested_counts()
    play(name, EXPIRING)
    assert remarks.untested_counts() == untested


@pytest.mark.integration
def test_a_caller_may_wait_for_a_timer_of_the_store():
    untested = remarks.untested_counts()
    play("Committing", CROSSING)
    assert remarks.untested_counts() == untested


@pytest.mark.integration
def test_a_long_timeout_of_a_lock_gives_no_verdict():
    before = remarks.untested_counts().get(oracle.LONG_WAIT, 0)
    threads_before = threading.active_count()
    play("OnLock", EXPIRING)

    assert remarks.untested_counts()[oracle.LONG_WAIT] == before + 1
    assert threading.active_count() <= threads_before


@pytest.mark.integration
@pytest.mark.parametrize("name", ["StuckPolling", "StuckPatient"])
def test_callers_that_poll_for_each_other_forever_are_in_a_deadlock(name):
    with pytest.raises(Violation, match="two calls end in a deadlock"):
        play(name, CROSSING)


@pytest.mark.integration
def test_a_race_never_asks_python_for_the_frames_of_all_threads(monkeypatch):
    """That call can deadlock Python 3.11 if the store has a `threading.local`."""
    monkeypatch.delattr(sys, "_current_frames")

    assert "deadlock in" in races.violation_of("kv", racing.Deadlocking, CROSSING).oracle
