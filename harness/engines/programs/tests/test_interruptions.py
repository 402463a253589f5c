"""The timer interrupts programs, and never the search around them."""

import contextlib
import itertools
import resource
import signal
import sys
import time
import types

import pytest

from fuzzfarm.harness.engines.programs.search.interruptions import Interrupted, Interruptions
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.processes import own_time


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


@pytest.mark.parametrize(
    ("other_threads_s", "is_one_program", "waits"),
    [
        pytest.param(0.001, False, False, id="brief programs join threads"),
        pytest.param(0.0, False, True, id="brief programs sleep"),
        pytest.param(0.001, True, True, id="one program blocks while a thread polls"),
    ],
)
def test_a_wait_for_a_thread_that_has_ended_is_no_sleep(
    monkeypatch, other_threads_s, is_one_program, waits
):
    runner = Runner(FunctionSettings(module="json", own=["json"]), {})
    runner.program = Program([])
    interruptions = Interruptions(runner, may_wait=False)
    usage = types.SimpleNamespace(ru_nvcsw=0)

    def attempt():
        for number in range(20):
            if number == 0 or not is_one_program:
                interruptions.begin()
            usage.ru_nvcsw += 1
            tick()

    def tick():
        interruptions._tick(signal.SIGALRM, sys._getframe())

    monkeypatch.setattr(resource, "getrusage", lambda _: usage)
    monkeypatch.setattr(time, "process_time", lambda: usage.ru_nvcsw * other_threads_s)
    monkeypatch.setattr(time, "thread_time", lambda: 0.0)
    monkeypatch.setattr(time, "monotonic", lambda: 0.0)
    monkeypatch.setattr(own_time, "starved_s", lambda: 0.0)
    monkeypatch.setattr(own_time, "is_other_thread_ready", lambda: False)
    with contextlib.suppress(Interrupted):
        attempt()
    assert interruptions.has_waited == waits
