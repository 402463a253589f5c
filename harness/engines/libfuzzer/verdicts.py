"""Decides what the failures of a fuzzing process mean, and whether the library can be trusted."""

from __future__ import annotations

import dataclasses
import functools
import signal
from collections.abc import Hashable, Iterable, Sequence
from typing import Final

from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.occurrences import BinaryFailures
from fuzzfarm.harness.engines.libfuzzer.preload import Event, EventKind
from fuzzfarm.harness.engines.libfuzzer.runner import BinaryRunner
from fuzzfarm.harness.engines.libfuzzer.session import BinarySession
from fuzzfarm.harness.engines.libfuzzer.stacks import first_stack
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.native.frame_lines import CodeAddress

LOCATING_S: Final = 0.3
"""The time for which an input that is known to hang runs again, to show where it hangs."""
KNOWN_STALL_S: Final = 0.15
"""The sleep after which an execution is ended once another has slept for the whole time limit."""
MAX_FALSE_ALARMS: Final = 3
"""The number of failures that do not reproduce after which every crash restarts the process."""
MOST_EARLIER: Final = 2000
"""The number of earlier inputs after which a failure that passes by itself is tried again."""
_FREE_LEAK_CHECKS: Final = 20
_EXECUTIONS_PER_LEAK_CHECK: Final = 50_000
"""The executions that pay for one more replay of an input that may only have filled a cache."""
_CACHED_STACKS: Final = 10_000
_TIMEOUT, _OUT_OF_MEMORY = 70, 71
_NOT_REPLAYED: Final = "The run ended before it could replay this input for a report."
_NEEDS_EARLIER: Final = "This input fails only after others have run in the same process."
_HANG: Final = Failure("hang", "Hang", "the time limit was exceeded", text=_NOT_REPLAYED)


class Verdicts:
    """Replays new failures in a clean process, and passes the real ones on to `occurrences`."""

    def __init__(self, binary: Binary, runner: BinaryRunner, occurrences: BinaryFailures) -> None:
        self._binary, self._runner, self._occurrences = binary, runner, occurrences
        self._false_alarms = self._fruitless_leak_checks = 0
        self._keys: dict[Hashable, Hashable] = {}
        self._latest_key: Hashable = None
        self._doubted: tuple[Hashable, Failure] | None = None
        """The key and the failure that the unmodified binary has not shown so far."""
        self._stateful: dict[Hashable, Failure] = {}
        """The doubted failures that the unmodified binary has shown later."""
        self._fault = ""
        self.has_hung = False
        self.has_lost_hang = False
        """Whether libFuzzer's timer must be off, as a deadlock in its handler lost the input."""
        self.patience_s = binary.check.timeout_s
        """The time after which an execution that sleeps or blocks signals is ended."""

    @property
    def can_continue(self) -> bool:
        """Whether a process may continue after a failure."""
        is_reliable = self._false_alarms < MAX_FALSE_ALARMS and not self.fault
        return self._runner.preload is not None and is_reliable

    @property
    def fault(self) -> str:
        """The failure that has occurred only with the library, or "" if there is none."""
        if self._doubted is None:
            return self._fault
        failure = self._doubted[1]
        return " in ".join(filter(None, (failure.type, _function(failure))))

    def blame_library(self, fault: str) -> None:
        """Do without the library from now on, because it has disturbed the target."""
        self._fault = fault

    def judge_event(self, session: BinarySession, event: Event, executions: int) -> bool:
        """Handle a failure after which the process has continued, and return whether it is real."""
        key = self._latest_key = self._key(session, event)
        is_leak = event.kind == EventKind.LEAK

        def name() -> Failure | None:
            failure = (
                self._leak(event, executions) if is_leak else self._reproduce(session, event, key)
            )
            return self._with_key(session.process.modules.locate(event.stack), failure)

        is_real = self._occurrences.add(key, event.data, name)
        if not is_leak:
            session.must_end |= not is_real
            session.abandoned += 1
        return is_real

    def _with_key(self, stack: Sequence[CodeAddress], failure: Failure | None) -> Failure | None:
        """Return a new failure, after making sure that its key will not match other bugs."""
        if failure is not None and self._runner.reports.deepen_key(stack, failure):
            self._keys.clear()
        return failure

    def _key(self, session: BinarySession, event: Event) -> Hashable:
        raw = (session.process.pid, *event[:3])
        if raw not in self._keys:
            if len(self._keys) > _CACHED_STACKS:
                self._keys.clear()
            stack = session.process.modules.locate(event.stack)
            key = self._runner.reports.functions.key(
                stack, is_overflow=event.kind == EventKind.OVERFLOW
            )
            self._keys[raw] = (event.kind, event.detail, key)
        return self._keys[raw]

    def _leak(self, event: Event, executions: int) -> Failure | None:
        allowed = _FREE_LEAK_CHECKS + executions // _EXECUTIONS_PER_LEAK_CHECK
        if self._fruitless_leak_checks >= allowed or not self._binary.finds_leaks:
            return None
        failure = self._replay(event.data, None)
        self._fruitless_leak_checks += failure is None
        return failure

    def _reproduce(self, session: BinarySession, event: Event, key: Hashable) -> Failure | None:
        if session.must_end:  # the process is already known to be damaged
            return None
        timeout_s = self._binary.check.timeout_s
        limit_s = min(LOCATING_S, timeout_s) if event.kind == EventKind.HANG else timeout_s
        # Symbolizing takes time, too, so the input is announced first and its name later.
        self._occurrences.announce(event.data, _unnamed(event))
        stack = session.process.modules.locate(event.stack)
        seen = self._runner.reports.of_event("", event, stack)
        if event.kind != EventKind.HANG:
            self._occurrences.announce(event.data, seen)
        failure = self._runner.run(event.data, limit_s, leaks=False)
        if failure is not None:
            return failure
        preload = self._runner.preload
        if preload and stack and stack[0].offset in preload.optional_traps:
            preload.optional_traps.remove(stack[0].offset)
            return None
        if event.kind == EventKind.HANG:
            self._false_alarms += 1
            return None
        session.must_end = True
        return self._explain(session, key, event.data, seen)

    def _explain(
        self, session: BinarySession, key: Hashable, data: bytes, seen: Failure
    ) -> Failure | None:
        """Return a failure whose input passes by itself, if the unmodified binary has shown it.

        Otherwise the library is in doubt, until the same failure occurs without it.
        """
        if session.shared is None:
            if self._doubted and _function(self._doubted[1]) in ("", _function(seen)):
                self._stateful[self._doubted[0]], self._doubted = seen, None
            return seen
        if key in self._stateful:
            return self._stateful[key]
        if session.abandoned:  # an abandoned execution may have left damage
            self._false_alarms += 1
            return None
        in_time = session.executions * self._binary.check.timeout_s / max(session.clock.read(), 0.1)
        earlier = session.shared.history(min(int(in_time), MOST_EARLIER))
        if failure := self._runner.run_after(earlier, data):
            return dataclasses.replace(failure, text=f"{failure.text}\n{_NEEDS_EARLIER}\n")
        self._doubted = (key, seen)
        return None

    def _replay(self, data: bytes, seen: Failure | None) -> Failure | None:
        self._occurrences.announce(data, seen)
        return self._runner.run(data, self._binary.check.timeout_s)

    def hand_over(self, session: BinarySession, events: Iterable[Event]) -> None:
        """Announce one input for each unknown failure, because this worker has to stop."""
        for key, event in {self._key(session, event): event for event in events}.items():
            if key != self._latest_key and not self._occurrences.is_known(key):
                seen = None if event.kind == EventKind.LEAK else _unnamed(event)
                self._occurrences.announce(event.data, seen)

    def judge_stall(self, session: BinarySession, data: bytes | None, event: Event | None) -> bool:
        """Handle an execution that slept or ignored the timer, and return whether it is real.

        `data` is None if the process was stuck between two executions. `event` has the stack.
        """
        timeout_s = self._binary.check.timeout_s
        was_impatient = self.patience_s < timeout_s
        key = ("stall", self._key(session, event) if event else None)
        is_real = False
        if data is not None and self._may_hang(session, data):
            is_real = self._occurrences.add(key, data, functools.partial(self._replay, data, _HANG))
        self.has_hung |= is_real
        # A stored input would hang at every start, whereas another mutation adds nothing.
        is_needed = session.load_s is None or not self.has_hung
        self.has_lost_hang = session.shared is None and data is None and is_needed
        self.patience_s = min(KNOWN_STALL_S if is_real else 2 * self.patience_s, timeout_s)
        if not is_real and not was_impatient:  # an abandoned execution has probably kept a lock
            self._false_alarms += MAX_FALSE_ALARMS if session.abandoned else 1
        return is_real

    def _may_hang(self, session: BinarySession, data: bytes) -> bool:
        """Return False for a quick input. Without the library, a mere silence looks like a hang."""
        return bool(session.shared or self._runner.run(data, self.patience_s / 2, leaks=False))

    def judge_suspect(self, data: bytes | None) -> None:
        """Replay the input, if any, during which the library has lost its way to report."""
        if data is not None:
            self._occurrences.add(("suspect", data), data, lambda: self._replay(data, None))

    def judge_exit(self, session: BinarySession, code: int, data: bytes) -> bool:
        """Handle a failure that ended the process, and return whether it is real."""
        reports, output = self._runner.reports, session.process.text
        output = output[output.rfind("\tINITED ") + 1 :]
        key = reports.key(output, code)

        def name() -> Failure | None:
            self._occurrences.announce(data, Failure("death", cause_of(code), text=_NOT_REPLAYED))
            seen = reports.of_exit(output, code)
            failure = self._replay(data, seen)
            # libFuzzer's time limit includes pauses, and its memory limit includes earlier inputs.
            if failure is not None or code in (_TIMEOUT, _OUT_OF_MEMORY, -signal.SIGKILL):
                return failure
            return self._explain(session, key, data, seen)

        is_real = self._occurrences.add(
            key, data, lambda: self._with_key(first_stack(output), name())
        )
        self.has_hung |= is_real and code == _TIMEOUT
        return is_real


def _function(failure: Failure) -> str:
    return failure.frames[-1].function if failure.frames else ""


def _unnamed(event: Event) -> Failure:
    """Return the failure of an event without its stack, which would have to be symbolized."""
    cause = cause_of(-event.detail) if event.kind == EventKind.SIGNAL else "fatal error"
    return _HANG if event.kind == EventKind.HANG else Failure("death", cause, text=_NOT_REPLAYED)
