"""The timer interrupts programs, and never the search around them."""

import itertools
import signal
import sys
import time

import pytest

from fuzzfarm.harness.engines.programs.search.interruptions import Interrupted, Interruptions
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings


def test_the_search_is_safe_even_if_a_signal_has_cut_off_the_end_of_a_program(monkeypatch):
    runner = Runner(FunctionSettings(module="json", own=["json"]), {})
    interruptions = Interruptions(runner, may_wait=True)

    def attempt():
        interruptions.begin()
        runner.program = Program([])
        tick()

    def tick():
        interruptions._tick(signal.SIGALRM, sys._getframe())

    monkeypatch.setattr(time, "process_time", itertools.count(1).__next__)
    with pytest.raises(Interrupted):
        attempt()
    tick()
