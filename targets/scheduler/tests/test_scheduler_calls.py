"""The check `calls` passes on croniter, and finds state that leaks from one call to the next."""

import datetime

import pytest

from fuzzfarm.targets.scheduler.interface import Question
from fuzzfarm.targets.scheduler.subjects import croniter_calls as calls
from fuzzfarm.targets.scheduler.subjects.croniter import subject
from fuzzfarm.targets.scheduler.subjects.croniter_calls import MethodCall
from fuzzfarm.targets.toolkit.oracles import Violation

croniter = pytest.importorskip("croniter").croniter
QUESTION = Question("0 3 * * 1", datetime.datetime(2024, 5, 5))


@pytest.mark.integration
def test_any_two_calls_agree_with_a_new_iterator():
    every = [
        MethodCall(it, option, seconds=3600) for it in calls.METHODS for option in {*calls.OPTIONS}
    ]
    adapter = subject()
    for first in every:
        calls.check((QUESTION, [it for second in every for it in (first, second)]), adapter)


def test_a_leaked_direction_is_named_by_the_calls_that_cause_it(monkeypatch):
    def all_next(self, ret_type=None):
        yield self._get_next(ret_type)

    monkeypatch.setattr(croniter, "all_next", all_next)
    sequence = [
        MethodCall("get_next"),
        MethodCall("get_prev", "start_time"),
        MethodCall("get_current"),
    ]
    with pytest.raises(Violation, match="calls: all_next after get_prev differs"):
        calls.check((QUESTION, [*sequence, MethodCall("all_next")]), subject())
