"""A slow call is compared even if the timer interrupts the worker while it notes the outcome."""

import random

import pytest

from fuzzfarm.harness.engines.programs.differences.observing import ComparingSession
from fuzzfarm.harness.engines.programs.search.interruptions import Interrupted
from fuzzfarm.targets.frontends.pyfunction.calling import Prepared
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, Program, Step, dumps
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings


@pytest.mark.parametrize(("slow_s", "statuses"), [(-1.0, [outcomes.STOPPED]), (1e9, [])])
def test_only_a_slow_call_counts_as_stopped(monkeypatch, slow_s, statuses):
    usual = outcomes.Observer.outcome

    def interrupt_once(*_):
        monkeypatch.setattr(outcomes.Observer, "outcome", usual)
        raise Interrupted(is_idle=False)

    monkeypatch.setattr(outcomes.Observer, "outcome", interrupt_once)
    monkeypatch.setattr(outcomes, "SLOW_S", slow_s)
    settings = FunctionSettings(module="colorsys", own=["colorsys"])
    calls = Calls(settings, Prepared(settings))
    session = ComparingSession(calls, random.Random(1), calls.check)
    queued = []
    session.queue = queued.append
    session.execute(dumps(Program([Step(CALL, "colorsys:rgb_to_hsv", [0, 0, 0])])))
    assert [executed.outcome.status for executed in queued] == statuses
