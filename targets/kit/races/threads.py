"""Runs two lists of calls in real threads, of which only one runs at a time.

Locks are not replaced. The waiting thread takes the turn when the kernel reports that the running
one sleeps. That covers locks of any kind and age, including those of SQLite and of files, and every
outcome is one that the real code has produced.
"""

from __future__ import annotations

import contextlib
import dis
import itertools
import math
import os
import sys
import threading
import traceback
from collections.abc import Callable, Iterable, Iterator, Sequence
from types import FrameType
from typing import Any, Final

from fuzzfarm.targets.kit.races.interleavings import (
    Interleaving,
    Pause,
    Spot,
)
from fuzzfarm.targets.kit.races.scopes import Origin, Scope
from fuzzfarm.targets.kit.races.timed_waits import TimedWaits
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.platform.interface import ThreadWatch
from fuzzfarm.targets.toolkit.source_lines import Part, SourceLine
from fuzzfarm.targets.toolkit.world import other_threads
from fuzzfarm.targets.toolkit.world.surroundings import namespace_of
from fuzzfarm.targets.toolkit.world.threads import at_once

Calls = Sequence[Callable[[], None]]

_LOCK: Final = type(threading.Lock())
_REENTRANT_LOCK: Final = type(threading.RLock())
DEADLOCK_S: Final = 1.0
"""The real seconds for which all threads must sleep to count as a deadlock."""
MOST_WAITS: Final = 2000
"""The timed waits that end in one run before its threads count as polling in a deadlock."""
_FIRST_STEP_S: Final = 0.01
_LONGEST_STEP_S: Final = 3600.0
"""The bounds on a step of virtual time, which doubles while all threads wait."""
SPIN_POINTS: Final = 2000
"""The points after which a thread gives up its turn, because it may be polling for a lock."""
_POLL_S: Final = 0.0002
"""The time between two looks at the running thread, which cannot announce that it blocks."""
_WATCH_S: Final = 0.05
"""The time between two looks for a deadlock."""
_INSTRUCTION_BYTES: Final = 2
_STORES: Final = frozenset(
    dis.opmap[name] for name in ("STORE_SUBSCR", "STORE_GLOBAL", "DELETE_SUBSCR")
)
"""A switch before these, or before `STORE_ATTR`, separates the read and the write of one line."""


class _Abandoned(BaseException):
    """The signal that ends a thread after its run has ended without it."""


def can_choose_switches() -> bool:
    """Return whether this system shows which threads sleep."""
    watch = host.watch_this_thread()
    if watch is None:
        return False
    watch.close()
    return True


def run_freely(calls: tuple[Calls, Calls]) -> None:
    """Run the calls in ordinary threads that start together, and that switch as often as they can.

    That is the fallback for code without switch points, such as a C extension.
    """

    def work(number: int) -> None:
        for call in calls[number]:
            call()

    usual_s = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    try:
        at_once(2, work)
    finally:
        sys.setswitchinterval(usual_s)


def _is_at_write(frame: FrameType) -> bool:
    """Return whether the next instruction is a write by the code itself.

    Instrumented code counts branches in attributes of its constants, which a replay does not.
    """
    instructions = frame.f_code.co_code
    offset = frame.f_lasti
    if instructions[offset] == dis.opmap["STORE_ATTR"]:
        previous = instructions[offset - _INSTRUCTION_BYTES]
        return previous not in (dis.opmap["LOAD_CONST"], dis.EXTENDED_ARG)
    return instructions[offset] in _STORES


def _own_frame() -> FrameType:
    return sys._getframe()


class _Signal:
    """A wake-up call for one thread.

    `Event.wait` may run in virtual time, and `SimpleQueue.get` waits forever in Python 3.11 if its
    thread is preempted for longer than the timeout.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()

    def send(self) -> None:
        with contextlib.suppress(RuntimeError):  # the last signal has not been received yet
            self._lock.release()

    def wait(self, timeout_s: float) -> bool:
        return self._lock.acquire(timeout=timeout_s)


class _Caller:
    """The state of one thread."""

    def __init__(self, number: int, calls: Calls) -> None:
        self.number = number
        self.calls = calls
        self.call = 0
        self.points = 0
        self.gate = _Signal()
        self.watch: ThreadWatch | None = None
        self.identifier = 0
        self.has_begun = number == 0
        self.is_blocked = self.is_done = self.is_in_sleep = self.awaits_turn = False
        self.frame: FrameType | None = None
        """The innermost frame with switch points, or one of its callers.

        In Python 3.11, `sys._current_frames` deadlocks if it starts a garbage collection that
        frees a `threading.local`.
        """
        self.visited: set[Spot] = set()

    def is_waiting(self) -> bool:
        """Return whether the thread waits for something other than the passing of time.

        A thread that waits for the interpreter's lock also sleeps, but the first read wakes it.
        """
        points = self.points
        for _ in range(2):
            if self.watch is None or self.is_in_sleep or not self.watch.is_asleep():
                return False
        return points == self.points


class Threads:
    """One run. `gaps` has the number of switch points that pass before each switch.

    The points are in the code of the scope: before each line and each write to an attribute or an
    item, and after each call of a built-in function. With `has_workers`, the subject has threads of
    its own, for which a caller may wait without giving up its turn.
    """

    def __init__(
        self, scope: Scope, gaps: Sequence[int], timeline: Timeline, *, has_workers: bool
    ) -> None:
        self._scope = scope
        self._gaps = list(gaps)
        self._passed = self._in_turn = 0
        self._turn = 0
        self._is_over = False
        self._callers: list[_Caller] = []
        self._changed = _Signal()
        self._waits = TimedWaits(timeline, self._changed.send)
        self._has_workers = has_workers
        self._course = Interleaving()

    def run(self, calls: tuple[Calls, Calls]) -> Interleaving:
        """Make the calls, which must not raise, and return when they have ended or are stuck."""
        # Python 3.12 reports instructions only if a frame has asked for them before `settrace`.
        # It must be one that has ended, because an untraced thread would crash in it.
        _own_frame().f_trace_opcodes = True
        self._callers = [_Caller(number, own) for number, own in enumerate(calls)]
        threads = [
            threading.Thread(target=self._work, args=(caller,), daemon=True)
            for caller in reversed(self._callers)
        ]
        try:
            with self._waits.installed():
                for thread in threads:
                    thread.start()
                if waiting := self._wait_for_end({threading.current_thread(), *threads}):
                    self._give_up(waiting)
                for thread in threads:
                    # A lock that `_release_locks` has not found keeps its thread waiting forever.
                    thread.join(DEADLOCK_S if waiting else None)
        finally:
            self._is_over = True
            for caller in self._callers:
                if caller.watch is not None:
                    caller.watch.close()
        first, second = self._callers
        self._course.points = first.points
        self._course.other_points = second.points
        self._course.passed_s = self._waits.passed_s
        return self._course

    def _wait_for_end(self, own_threads: set[threading.Thread]) -> list[_Caller]:
        """Wait until both threads have ended. Return those that go on waiting instead.

        Virtual time passes whenever all of them wait.
        """
        still_s = 0.0
        step_s = _FIRST_STEP_S
        points = -1
        timed_waits = 0
        while not all(caller.is_done for caller in self._callers):
            running = [each for each in self._callers if each.has_begun and not each.is_done]
            lefts_s = [self._waits.left_s(caller.identifier) for caller in running]
            left_s = min((each for each in lefts_s if each is not None), default=math.inf)
            has_others = not own_threads.issuperset(threading.enumerate())
            # Another thread or a system call may end a wait, and gets real time for that at first.
            is_quick = left_s < math.inf and (
                step_s == _LONGEST_STEP_S or not (has_others or None in lefts_s)
            )
            if self._changed.wait(_POLL_S if is_quick else _WATCH_S):
                continue
            before = points
            points = sum(caller.points for caller in self._callers)
            if before != points or not running or not all(map(self._is_stuck, running)):
                still_s = 0.0
                continue
            still_s += _WATCH_S
            if left_s < math.inf:
                timed_waits += 1
                still_s = 0.0
            if timed_waits > MOST_WAITS or still_s >= DEADLOCK_S:
                return running
            if timed_waits > MOST_WAITS // 2:  # a loop may poll until a distant deadline
                self._waits.pass_time(_LONGEST_STEP_S)
            elif is_quick:
                self._waits.pass_time(left_s)
            elif has_others or left_s < math.inf:
                self._waits.pass_time(min(left_s, step_s))
                step_s = min(2 * step_s, _LONGEST_STEP_S)
        return []

    def _give_up(self, waiting: Sequence[_Caller]) -> None:
        """Record a deadlock unless one of these threads would wake by itself, and end them."""
        if any(caller.watch is not None and caller.watch.has_timeout() for caller in waiting):
            self._course.is_abandoned = True
        else:
            self._course.stuck = [*map(self._place_of, waiting)]
        self._is_over = True
        _release_locks([*itertools.chain(*map(self._frames_of, waiting))])
        self._waits.end_all()

    def _frames_of(self, caller: _Caller) -> list[FrameType]:
        """Return a thread's frames that have switch points, beginning with the innermost."""
        innermost = caller.frame
        stack = traceback.walk_stack(innermost) if innermost else ()
        return [frame for frame, _ in stack if self._scope.covers(frame)]

    def _place_of(self, caller: _Caller) -> Pause:
        """Return the line that a thread waits at. As it names the crash, it is one under test."""
        frames = self._frames_of(caller)
        own = (frame for frame in frames if self._scope.is_own(frame.f_globals.get("__name__")))
        lines = (SourceLine.of(frame, frame.f_lineno, Part.WAITS) for frame in own)
        return Pause(caller.number, caller.call, next(lines, None))

    def _is_stuck(self, caller: _Caller) -> bool:
        if caller.awaits_turn or not caller.is_waiting():
            return False
        if self._has_workers:
            points = caller.points
            other_threads.wait_until_idle(lambda: caller.points != points or caller.is_done)
            return caller.points == points and caller.is_waiting()
        return True

    def _work(self, caller: _Caller) -> None:
        caller.identifier = threading.get_ident()
        caller.watch = host.watch_this_thread()
        self._waits.callers.add(caller.identifier)
        try:
            with contextlib.suppress(_Abandoned):
                for position, call in enumerate(caller.calls):
                    caller.call = position
                    self._wait_for_turn(caller)
                    self._traced(caller, call)
        finally:
            self._waits.callers.discard(caller.identifier)
            caller.is_done = True
            self._give_turn(self._callers[1 - caller.number])
            self._changed.send()

    def _traced(self, caller: _Caller, call: Callable[[], None]) -> None:
        has_returned = False

        def on_call(frame: FrameType, _event: str, _argument: object) -> Any:
            if not self._scope.covers(frame):
                return None
            frame.f_trace = on_step  # Python 3.13 enables opcodes only for a frame with a tracer
            frame.f_trace_opcodes = True
            return on_step

        def on_step(frame: FrameType, event: str, _argument: object) -> Any:
            nonlocal has_returned
            if event == "line":
                self._point(caller, frame, None)
            elif event == "opcode" and frame.f_lineno and (has_returned or _is_at_write(frame)):
                self._point(caller, frame, frame.f_lasti)
            elif event == "return":  # a generator may go on in another thread
                frame.f_trace_opcodes = False
                caller.frame = frame.f_back
            has_returned = False
            return on_step

        def on_profile(frame: FrameType, event: str, function: Any) -> None:
            nonlocal has_returned
            if not event.startswith("c_"):
                return
            if (function.__module__, function.__name__) == ("time", "sleep"):
                caller.is_in_sleep = event == "c_call"
            # A replay is not instrumented, and must have the same points.
            if event == "c_return" and "atheris" not in str(function.__module__):
                has_returned = frame.f_trace is on_step

        sys.settrace(on_call)
        sys.setprofile(on_profile)
        try:
            call()
        finally:
            sys.setprofile(None)
            sys.settrace(None)
            caller.frame = None

    def _point(self, caller: _Caller, frame: FrameType, offset: int | None) -> None:
        """Let the other thread run, if that is chosen for this point."""
        spot = Spot(frame.f_code.co_name, frame.f_lineno, offset)
        is_first_visit = spot not in caller.visited
        caller.visited.add(spot)
        caller.frame = frame
        if is_first_visit and not caller.number and self._scope.origin_of(frame) is Origin.LIBRARY:
            self._course.library_points.append(caller.points)
        caller.points += 1
        self._wait_for_turn(caller)  # a thread that was blocked wakes up out of turn
        other = self._callers[1 - caller.number]
        # If the last step has released a lock, the other thread takes it before we go on.
        while other.is_blocked and not (other.is_done or self._is_over or other.is_waiting()):
            os.sched_yield()
        is_chosen = bool(self._gaps) and self._passed == self._gaps[0]
        self._passed += 1
        self._in_turn += 1
        if is_chosen:
            del self._gaps[0]
            self._passed = 0
        # A thread that has not begun holds no lock, so nobody can be polling for it.
        is_spinning = self._in_turn > SPIN_POINTS and other.points > 0
        if not (is_chosen or is_spinning) or other.is_done or other.is_blocked:
            return
        if is_chosen:
            line = SourceLine.of(frame, frame.f_lineno, Part.SWITCH)
            exact = spot if is_first_visit else None
            depth = len(self._frames_of(caller))
            self._course.switches.append(Pause(caller.number, caller.call, line, exact, depth))
        self._give_turn(other)
        self._wait_for_turn(caller)

    def _give_turn(self, caller: _Caller) -> None:
        self._turn = caller.number
        self._in_turn = 0
        caller.has_begun = True
        caller.gate.send()

    def _wait_for_turn(self, caller: _Caller) -> None:
        other = self._callers[1 - caller.number]
        caller.is_blocked = False
        caller.awaits_turn = True
        while self._turn != caller.number and not other.is_done and not self._is_over:
            is_woken = caller.gate.wait(_POLL_S if caller.has_begun else _WATCH_S)
            # The second thread begins only at a chosen switch, or after the first one.
            may_take_turn = caller.has_begun and not is_woken
            # The turn is read again, because it may have been given while we were looking.
            if may_take_turn and self._is_stuck(other) and self._turn != caller.number:
                other.is_blocked = self._course.has_blocked = True
                self._turn = caller.number
            caller.is_blocked = False
        caller.awaits_turn = False
        if self._is_over:
            # The exception ends the tracing, and Python 3.12 crashes if a frame still expects it.
            for frame, _ in traceback.walk_stack(sys._getframe()):
                frame.f_trace_opcodes = False
            raise _Abandoned


def _release_locks(frames: Iterable[FrameType]) -> None:
    """Release the standard locks that some frames have in their variables, or in attributes."""
    for lock in {found for frame in frames for found in _locks_in(frame)}:
        with contextlib.suppress(RuntimeError):  # the lock is not held
            if type(lock) is _LOCK:
                lock.release()
            else:
                lock._release_save()  # unlike `release`, it does not ask who holds the lock


def _locks_in(frame: FrameType) -> Iterator[Any]:
    variables = [*frame.f_locals.values()]
    holders = [*variables, *map(type, variables)]
    attributes = (value for holder in holders for value in [*namespace_of(holder).values()])
    for value in (*variables, *frame.f_globals.values(), *attributes):
        if type(value) in (_LOCK, _REENTRANT_LOCK):
            yield value
