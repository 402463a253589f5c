"""A limit on CPU time ends an endless block, also inside another limit."""

import contextlib
import signal

import pytest

from fuzzfarm.harness.workers.timing.time_limit import TooLongError, cpu_limit

LONG_S = 1000


def spin():
    while True:
        pass


def test_an_outer_limit_ends_a_block_with_a_longer_one():
    with pytest.raises(TooLongError), cpu_limit(0.02), cpu_limit(LONG_S):
        spin()


def test_an_outer_limit_goes_on_after_an_inner_one():
    ended = []

    def nested():
        with contextlib.suppress(TooLongError), cpu_limit(0.01):
            spin()
        ended.append("inner")
        spin()

    with pytest.raises(TooLongError), cpu_limit(0.2):
        nested()
    assert ended == ["inner"]


def test_the_timer_and_its_handler_are_restored():
    handler = signal.getsignal(signal.SIGVTALRM)
    with cpu_limit(LONG_S):
        pass
    assert signal.getsignal(signal.SIGVTALRM) is handler
    assert signal.getitimer(signal.ITIMER_VIRTUAL) == (0, 0)
