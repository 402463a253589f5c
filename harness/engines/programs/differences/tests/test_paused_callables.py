"""A callable that was paused for being slow still runs when its difference is examined."""

import random

from fuzzfarm.harness.engines.programs.differences import observing
from fuzzfarm.targets.frontends.pyfunction.calling import Prepared
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, Program, Step, dumps
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings


def test_a_pause_is_lifted_only_for_an_examination(monkeypatch):
    monkeypatch.setattr(observing.outcomes, "SLOW_S", -1.0)
    monkeypatch.setattr(observing, "COSTLY_S", -1e9)
    settings = FunctionSettings(module="colorsys", own=["colorsys"])
    calls = Calls(settings, Prepared(settings))
    session = observing.ComparingSession(calls, random.Random(1), calls.check)

    def runs():
        session.execute(dumps(Program([Step(CALL, "colorsys:rgb_to_hsv", [0, 0, 0])])))
        return session.latest is not None

    assert runs()
    session.ration()
    with session.unrationed():
        assert runs()
    assert not runs()
