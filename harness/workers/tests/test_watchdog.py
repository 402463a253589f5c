"""An execution that takes too long is interrupted, and nothing else is."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
import time
from collections.abc import Callable, Iterator
from types import CodeType
from typing import Any

import pytest

from fuzzfarm.harness.tests.farm import PATIENCE_S
from fuzzfarm.harness.workers.timing.watchdog import SUSPECT_S, TICK_S, Watchdog
from fuzzfarm.targets.toolkit.oracles import Hang


class Watched:
    """A watchdog around `execute`, in this process."""

    def __init__(self, timeout_s: float, known_hangs: set[str], *outside: CodeType) -> None:
        self.executions = 0
        self.ticks = 0
        code: Any = self.execute
        self.watch = Watchdog(
            timeout_s,
            lambda: self.executions,
            code.__func__.__code__,
            self.tick,
            known_hangs,
            outside,
        )
        self.watch.start()

    def tick(self) -> None:
        self.ticks += 1

    def execute(self, run: Callable[[], object]) -> object:
        self.executions += 1
        return run()


WatchIn = Callable[..., Watched]


@pytest.fixture
def watch_in() -> Iterator[WatchIn]:
    """Yield a function that starts a watchdog, and restore the signals afterwards."""
    before = {number: signal.getsignal(number) for number in (signal.SIGVTALRM, signal.SIGUSR1)}

    def begin(timeout_s: float, *outside: CodeType, known: set[str] | None = None) -> Watched:
        return Watched(timeout_s, known or set(), *outside)

    yield begin
    signal.setitimer(signal.ITIMER_VIRTUAL, 0)
    for number, handler in before.items():
        signal.signal(number, handler)


def burn(cpu_s: float = 60.0) -> None:
    """Use this many seconds of CPU time."""
    end_s = time.process_time() + cpu_s
    while time.process_time() < end_s:
        pass


@pytest.mark.integration
def test_an_endless_loop_is_interrupted(watch_in: WatchIn) -> None:
    """The loop is interrupted in place after its CPU limit, and the next execution is normal."""
    watched = watch_in(0.2)
    with pytest.raises(Hang, match=r"0\.2 s") as caught:
        watched.execute(burn)
    assert "burn" in [entry.name for entry in caught.traceback]
    assert 0.2 - TICK_S <= watched.watch.slowest_s <= 0.2 + TICK_S
    assert watched.ticks >= 0.2 / TICK_S
    assert watched.execute(lambda: 7) == 7


@pytest.mark.integration
def test_a_timer_that_runs_fast_does_not_shorten_the_limit(watch_in: WatchIn) -> None:
    """The kernel charges the timer with the time of other processes on a busy machine."""

    def hurried() -> None:
        while True:
            burn(0.002)
            signal.raise_signal(signal.SIGVTALRM)

    watched, began_s = watch_in(0.2), time.process_time()
    with pytest.raises(Hang):
        watched.execute(hurried)
    assert time.process_time() - began_s >= 0.2 - TICK_S


def _step() -> None:
    burn(0.003)


def _first_loop() -> None:
    while True:
        _step()


def _second_loop() -> None:
    while True:
        _step()


@pytest.mark.integration
@pytest.mark.parametrize("loop", [_first_loop, _second_loop])
def test_a_hang_is_in_the_function_that_does_not_return(
    watch_in: WatchIn, loop: Callable[[], None]
) -> None:
    """The function's current callee does not count. The same path is later recognized at once."""
    first = watch_in(0.2)
    with pytest.raises(Hang, match=rf"\.{loop.__name__}$"):
        first.execute(loop)
    second = watch_in(30.0, known=first.watch.known_hangs)
    with pytest.raises(Hang, match=rf"\.{loop.__name__}$"):
        second.execute(loop)
    assert second.watch.slowest_s < 2


@pytest.mark.integration
def test_a_known_path_is_cut_short(watch_in: WatchIn) -> None:
    """A hang that another worker has found is not waited for in full, but any other hang is."""
    first = watch_in(0.3)
    with pytest.raises(Hang):
        first.execute(burn)
    known = first.watch.known_hangs
    assert len(known) == 1
    second = watch_in(30.0, known=known)
    began_s = time.process_time()
    with pytest.raises(Hang):
        second.execute(burn)
    assert SUSPECT_S - TICK_S <= time.process_time() - began_s < 1.0
    second.execute(lambda: burn(3 * SUSPECT_S))


def test_sleeping_is_no_hang_until_the_supervisor_signals(watch_in: WatchIn) -> None:
    """Sleeping uses no CPU time. The SIGUSR1 that a silent worker gets interrupts it."""
    watched = watch_in(0.1)
    watched.execute(lambda: threading.Event().wait(0.3))
    timer = threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGUSR1))

    def sleep() -> None:
        timer.start()  # a signal that came before the execution would be ignored
        threading.Event().wait(PATIENCE_S)

    with pytest.raises(Hang, match="waits or sleeps"):
        watched.execute(sleep)
    timer.join()
    os.kill(os.getpid(), signal.SIGUSR1)  # it is ignored outside an execution


@pytest.mark.integration
def test_a_swallowed_hang_is_raised_again(watch_in: WatchIn) -> None:
    """Code that catches every exception once is interrupted again."""

    def stubborn() -> None:
        with contextlib.suppress(BaseException):
            burn()
        burn()

    watched = watch_in(0.2)
    began_s = time.process_time()
    with pytest.raises(Hang):
        watched.execute(stubborn)
    assert time.process_time() - began_s < 1.0


@pytest.mark.integration
def test_slow_code_elsewhere_is_no_hang(watch_in: WatchIn) -> None:
    """Time between executions, and time spent recording a failure, do not count."""
    watched = watch_in(0.1, burn.__code__)
    burn(0.3)
    watched.execute(lambda: burn(0.3))
    assert watched.watch.known_hangs == set()


@pytest.mark.integration
def test_an_execution_inside_of_another_is_watched(watch_in: WatchIn) -> None:
    """Measuring a corpus runs executions inside an execution."""

    def measuring() -> None:
        watched.execute(burn)

    watched = watch_in(0.1, measuring.__code__)
    with pytest.raises(Hang):
        watched.execute(measuring)


@pytest.mark.integration
def test_many_quick_executions_are_no_hang(watch_in: WatchIn) -> None:
    """The limit applies to each execution separately."""
    watched = watch_in(0.1)
    end_s = time.process_time() + 0.4
    while time.process_time() < end_s:
        watched.execute(lambda: None)
    assert watched.watch.slowest_s <= 0.1


@pytest.mark.integration
def test_a_known_hang_is_recognized_on_another_call_path(watch_in: WatchIn) -> None:
    """A recursive parser reaches one loop at many depths, and each would take the whole limit."""

    def nested(depth: int) -> None:
        return nested(depth - 1) if depth else burn()

    watched = watch_in(30.0, known={f"other-path {__name__}.burn"})
    with pytest.raises(Hang, match="burn"):
        watched.execute(lambda: nested(3))
    assert watched.watch.slowest_s < 1


def test_a_tick_during_the_previous_one_is_dropped(watch_in: WatchIn, monkeypatch) -> None:
    def tick(watched: Watched) -> None:
        watched.ticks += 1
        signal.raise_signal(signal.SIGVTALRM)

    monkeypatch.setattr(Watched, "tick", tick)
    watched = watch_in(PATIENCE_S)
    signal.setitimer(signal.ITIMER_VIRTUAL, 0)
    watched.ticks = 0
    signal.raise_signal(signal.SIGVTALRM)
    assert watched.ticks == 1
