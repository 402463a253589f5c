"""Ends the programs that wait, and the slow ones that would not be reported as hangs anyway."""

from __future__ import annotations

import contextlib
import resource
import signal
import sys
import time
from collections.abc import Callable, Iterator
from types import CodeType, FrameType
from typing import Final

from fuzzfarm.harness.engines.programs.model.sites import is_large
from fuzzfarm.harness.engines.programs.search.waiting import WaitHooks
from fuzzfarm.harness.workers.instrumentation import first_calls, preloaded
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    CALL,
    FILE,
    Step,
    references,
    tag_of,
    within,
)
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.support.effort import Account
from fuzzfarm.targets.support.processes import own_time

TICK_S: Final = 0.02
SLOW_S, SUSPECT_S = 0.06, 0.5
"""The CPU time after which a program with large numbers is ended, and one that may be a hang."""
IDLE_TICKS, IDLE_WITHIN_S = 5, 2.0
"""The number of ticks at which a callable that waits has been asleep, and the time for them."""
THREAD_WORK_S: Final = 20e-6
"""The CPU time of other threads that is more than the error of measuring it."""
SWALLOWED: Final = 3
"""The number of interruptions that a waiting program may catch, or need for its clean-up."""
HANG_SHARE, TEXT_CREDIT_S, CREDIT_S = 0.03, 4.0, 0.7
"""The effort for waiting until the watchdog decides, for calls with a text and for others."""


class Interrupted(BaseException):
    """The end of a program without a verdict."""

    def __init__(self, *, is_idle: bool) -> None:
        super().__init__()
        self.is_idle = is_idle


class Interruptions:
    """A wall-clock timer that looks at the program that is running."""

    def __init__(self, runner: Runner, *, may_wait: bool) -> None:
        """With `may_wait`, the watchdog judges the programs that sleep."""
        self._runner, self._may_wait = runner, may_wait
        self._number = self._seen = self._switches = 0
        self._asleep: dict[str, list[float]] = {}
        self._slow: set[str] = set()
        """The callables that have been waited for."""
        self._waited_for = 0
        self._caller: CodeType | None = None
        """The function that has begun the running program."""
        self._is_hurried = False
        self._began_s = self._ticked_s = self._patience_s = self._starved_s = 0.0
        self._other_threads_s = 0.0
        self._of_texts, self._of_others = Account("", TEXT_CREDIT_S), Account("", CREDIT_S)
        self._hooks, self._waits = WaitHooks(), 0
        self.on_wait: Callable[[], None] = lambda: None
        """A function that the timer calls when it finds that the running program waits."""

    @property
    def has_waited(self) -> bool:
        """Whether the latest program was interrupted for waiting, even if it has caught that."""
        return self._waits > 0

    def start(self) -> None:
        """Start the timer."""
        signal.signal(signal.SIGALRM, preloaded.unobserved(self._tick))
        signal.setitimer(signal.ITIMER_REAL, TICK_S, TICK_S)

    def begin(self) -> None:
        """Note that a program begins. Only the functions that the caller calls are interrupted."""
        self._number += 1
        self._waits = 0
        self._caller = sys._getframe(1).f_code

    def end(self) -> None:
        """Note that the program has ended."""
        self._caller = None
        self._hooks.remove()

    @contextlib.contextmanager
    def hurried(self, patience_s: float = SLOW_S) -> Iterator[None]:
        """End every program in the block that takes longer. A TimeoutError ends the block."""
        self._patience_s = patience_s
        before, self._is_hurried = self._is_hurried, True
        try:
            with contextlib.suppress(TimeoutError):
                yield
        finally:
            self._is_hurried = before

    def _tick(self, _number: int, frame: FrameType | None) -> None:
        now_s = time.process_time()
        used_s, self._ticked_s = now_s - self._ticked_s, now_s
        has_slept = self._has_slept(used_s)
        step, program = self._runner.current(), self._runner.program
        if program is None or not self._is_in_program(frame):
            self._seen = 0
            return
        name = step.name if step else ""
        is_asleep = has_slept and not self._may_wait and self._is_idle(name)
        if is_asleep or self.has_waited or self._hooks.is_polling:
            self._end_wait(frame)
        if self._seen != self._number:
            self._seen, self._began_s = self._number, now_s - used_s / 2
        if (running_s := now_s - self._began_s) < SLOW_S:
            return
        if self._is_hurried and running_s < self._patience_s:
            return
        if self._is_hurried or step is None or is_large(program) or takes_object(step):
            raise Interrupted(is_idle=False)
        self._spend_patience(step, used_s, running_s)

    def _end_wait(self, frame: FrameType | None) -> None:
        if not self.has_waited:
            self.on_wait()
        self._waits += 1
        if self._waits > SWALLOWED:
            self._hooks.unwind(frame, Interrupted(is_idle=True))
        raise Interrupted(is_idle=True)

    def _spend_patience(self, step: Step, used_s: float, running_s: float) -> None:
        """Charge a tick of a possible hang. Raise Interrupted if no effort is left for waiting."""
        account = self._of_texts if _takes_text(step) else self._of_others
        account.spent_s += used_s
        if self._waited_for == self._number:
            return
        needed_s = 0.0
        if step.name in self._slow:  # it has been waited for once, and may need the whole share
            needed_s = account.credit_s
        if account.left_s(HANG_SHARE) < needed_s:
            raise Interrupted(is_idle=False)
        if running_s > SUSPECT_S:
            self._waited_for = self._number
            self._slow.add(step.name)
            if not self._may_wait:
                self._hooks.count_polls()

    def _is_in_program(self, frame: FrameType | None) -> bool:
        """Return whether a frame belongs to a running program, and not to loading its code.

        Only the stack shows this, because a signal's exception may cut off the call of `end`.
        """
        while frame is not None:
            if frame.f_code.co_name == "<module>" and frame.f_globals.get("__name__") != "__main__":
                return False
            if first_calls.is_own_file(frame.f_code.co_filename):
                return False
            frame = frame.f_back
            if frame is not None and frame.f_code is self._caller:
                return True
        return False

    def _has_slept(self, used_s: float) -> bool:
        """Return whether the process has slept for most of the time since the previous tick."""
        switches, self._switches = self._switches, resource.getrusage(resource.RUSAGE_SELF).ru_nvcsw
        have_threads_worked = self._have_other_threads_worked()
        if self._switches == switches or used_s >= TICK_S / 5:
            return False
        # A brief program may have joined a thread that waited for a CPU, and has ended by now.
        if have_threads_worked and self._seen != self._number:
            return False
        # On a busy machine, a brief wait for a file is followed by a long wait for a CPU.
        starved_s, self._starved_s = self._starved_s, own_time.starved_s()
        if self._starved_s - starved_s >= TICK_S / 2:
            return False
        # That counts only the main thread, which may have joined one that waits for a CPU.
        return not own_time.is_other_thread_ready()

    def _have_other_threads_worked(self) -> bool:
        """Return whether other threads have used a CPU since the previous tick."""
        before_s = self._other_threads_s
        self._other_threads_s = time.process_time() - time.thread_time()
        return self._other_threads_s - before_s > THREAD_WORK_S

    def _is_idle(self, name: str) -> bool:
        now_s = time.monotonic()
        recent = [tick_s for tick_s in self._asleep.get(name, ()) if now_s - tick_s < IDLE_WITHIN_S]
        self._asleep[name] = [*recent, now_s]
        return len(recent) >= IDLE_TICKS


def takes_object(step: Step) -> bool:
    """Return whether a call has an object as its argument, which may be endless or huge."""
    if step.kind == CALL:
        return bool(references(step))
    return len(references(step)) > 1  # one of them is the method's own object


def _takes_text(step: Step) -> bool:
    """Return whether a call's arguments contain a text, bytes or a file."""
    parts = (part for _, value in step.slots() for _, part in within(value))
    return any(type(part) is str or tag_of(part) in (BYTES, FILE) for part in parts)
