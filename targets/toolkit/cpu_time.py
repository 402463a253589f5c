"""Measures the CPU time of one call, finds where it is spent, and interrupts a slow call."""

from __future__ import annotations

import collections
import contextlib
import gc
import itertools
import signal
import threading
import time
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Final

from fuzzfarm.targets.support.moved import original_name
from fuzzfarm.targets.support.processes.handlers import is_nested
from fuzzfarm.targets.toolkit import resource

Run = Callable[[bytes], object]

CAP_S: Final = 0.8
"""The CPU seconds after which a timed call is interrupted."""
LOOKS: Final = 25
"""The number of stack samples that are taken to find where the time is spent."""
LOOK_S: Final = 0.01
"""The CPU seconds between two stack samples."""


bare: Callable[[], contextlib.AbstractContextManager[None]] = contextlib.nullcontext
"""A context manager in which the subject runs without instrumentation.

The default does nothing, and a worker replaces it.
"""
is_excused = False
"""Whether a measurement is running whose calls have limits of their own, and so cannot hang."""


class _Capped(BaseException):
    """Interrupts a slow call. An `except Exception` in the code under test does not catch it."""


@contextlib.contextmanager
def excused() -> Iterator[None]:
    """Return a context whose time does not count towards a hang. It must limit its own calls."""
    global is_excused  # noqa: PLW0603 - the watchdog reads it in a signal handler
    is_excused = threading.current_thread() is threading.main_thread()
    try:
        yield
    finally:
        is_excused = False


def timed(run: Run, data: bytes, cap_s: float = CAP_S) -> float:
    """Return the CPU seconds of `run(data)`. The call is interrupted after about `cap_s`."""
    started = time.thread_time()
    with contextlib.suppress(_Capped), _alarm(_interrupt, cap_s):
        run(data)
    return time.thread_time() - started


def exceeds(run: Run, data: bytes, limit_s: float) -> bool:
    """Return whether `run(data)` takes more than `limit_s` of CPU time, and interrupt it if so.

    In deterministic mode (`resource.deterministic`), make the call without a limit and return
    False.
    """
    if resource.deterministic:
        run(data)
        return False
    started = time.thread_time()

    def look(_number: int, _frame: FrameType | None) -> None:
        if time.thread_time() - started > limit_s:
            raise _Capped

    with contextlib.suppress(_Capped), _alarm(look, LOOK_S):
        run(data)
    return time.thread_time() - started > limit_s


def hottest(run: Run, data: bytes, look_s: float = LOOK_S, looks: int = LOOKS) -> str:
    """Return `", in MODULE.FUNCTION"` for the deepest function under which most time is spent.

    The text becomes part of the crash ID, so that two slow functions in one package give two
    crashes. Return an empty string if the function is unknown. That is always so outside the main
    thread, where the stack cannot be sampled.
    """
    if threading.current_thread() is not threading.main_thread():
        return ""
    stacks: list[list[str]] = []

    def look(_number: int, frame: FrameType | None) -> None:
        stack: list[str] = []
        while frame is not None and frame.f_code is not hottest.__code__:
            stack.append(f"{frame.f_globals.get('__name__')}.{frame.f_code.co_qualname}")
            frame = frame.f_back
        stacks.append(stack[::-1])
        if len(stacks) >= looks:
            raise _Capped

    with contextlib.suppress(_Capped), _alarm(look, look_s):
        for _ in range(looks):
            run(data)
    location = original_name(_deepest(stacks))  # moving a module must not change a crash ID
    return f", in {location}" if location else ""


def _deepest(stacks: list[list[str]]) -> str:
    """Return the deepest function of the call path that at least 80 % of the stacks share."""
    location = ""
    shared = stacks
    for depth in itertools.count():
        counts = collections.Counter(stack[depth] for stack in shared if len(stack) > depth)
        name, count = max(counts.items(), key=lambda item: item[1], default=("", 0))
        if count == 0 or count < 0.8 * len(stacks):
            break
        shared = [stack for stack in shared if len(stack) > depth and stack[depth] == name]
        location = name
    return location


@contextlib.contextmanager
def _alarm(handler: Callable[[int, FrameType | None], None], every_s: float) -> Iterator[None]:
    """Call `handler` after every `every_s` seconds of CPU time while the context is active.

    Signals reach only the main thread, so the handler is never called in other threads. Garbage
    collection is disabled, because an exception raised in a collector callback is lost, and because
    collection pauses must not count against the subject.
    """
    collecting = gc.isenabled()
    gc.disable()
    try:
        if threading.current_thread() is threading.main_thread():
            with _ringing(handler, every_s):
                yield
        else:
            yield
    finally:
        if collecting:
            gc.enable()


@contextlib.contextmanager
def _ringing(handler: Callable[[int, FrameType | None], None], every_s: float) -> Iterator[None]:
    armed = True

    def ring(number: int, frame: FrameType | None) -> None:
        # A late signal must not interrupt the code after the context.
        if armed and not is_nested(ring.__code__, number, frame):
            handler(number, frame)

    before = signal.signal(signal.SIGPROF, ring)
    signal.setitimer(signal.ITIMER_PROF, every_s, every_s)
    try:
        yield
    finally:
        armed = False
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, before)


def _interrupt(_number: int, _frame: FrameType | None) -> None:
    raise _Capped
