"""Decides what the failures of a fuzzing process mean, and whether the library can be trusted."""

from __future__ import annotations

import functools
import signal
from collections.abc import Hashable, Iterable
from typing import Final

from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.preload import Event, Kind
from fuzzfarm.harness.engines.libfuzzer.runner import Runner
from fuzzfarm.harness.engines.libfuzzer.session import Session
from fuzzfarm.harness.engines.libfuzzer.sightings import Sightings
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import Failure

LOCATING_S: Final = 0.3
"""The time for which an input that is known to hang runs again, to show where it hangs."""
MAX_FALSE_ALARMS: Final = 3
"""The number of failures that do not reproduce after which every crash restarts the process."""
_FREE_LEAK_CHECKS: Final = 20
_EXECUTIONS_PER_LEAK_CHECK: Final = 50_000
"""The executions that pay for one more replay of an input that may only have filled a cache."""
_CACHED_STACKS: Final = 10_000
_TIMEOUT, _OUT_OF_MEMORY = 70, 71
_NOT_REPLAYED: Final = "The run ended before it could replay this input for a report."
_HANG: Final = Failure("hang", "Hang", "the time limit was exceeded", text=_NOT_REPLAYED)


class Verdicts:
    """Replays new failures in a clean process, and passes the real ones on to `sightings`."""

    def __init__(self, binary: Binary, runner: Runner, sightings: Sightings) -> None:
        self._binary, self._runner, self._sightings = binary, runner, sightings
        self._false_alarms = self._fruitless_leak_checks = 0
        self._keys: dict[Hashable, Hashable] = {}
        self._latest_key: Hashable = None
        self.has_hung = False

    @property
    def can_continue(self) -> bool:
        """Whether a process may continue after a failure."""
        return self._runner.preload is not None and self._false_alarms < MAX_FALSE_ALARMS

    def judge_event(self, session: Session, event: Event, executions: int) -> None:
        """Handle a failure after which the process has continued."""
        key = self._latest_key = self._key(session, event)
        if event.kind == Kind.LEAK:
            self._sightings.add(key, event.data, lambda: self._leak(event, executions))
            return
        name = functools.partial(self._reproduce, session, event)
        if not self._sightings.add(key, event.data, name):
            session.must_end = True
        session.abandoned += 1

    def _key(self, session: Session, event: Event) -> Hashable:
        raw = (session.process.pid, *event[:3])
        if raw not in self._keys:
            if len(self._keys) > _CACHED_STACKS:
                self._keys.clear()
            stack = session.process.modules.locate(event.stack)
            key = self._runner.reports.functions.key(stack, is_overflow=event.kind == Kind.OVERFLOW)
            self._keys[raw] = (event.kind, event.detail, key)
        return self._keys[raw]

    def _leak(self, event: Event, executions: int) -> Failure | None:
        allowed = _FREE_LEAK_CHECKS + executions // _EXECUTIONS_PER_LEAK_CHECK
        if self._fruitless_leak_checks >= allowed or not self._binary.finds_leaks:
            return None
        failure = self._replay(event.data, None)
        self._fruitless_leak_checks += failure is None
        return failure

    def _reproduce(self, session: Session, event: Event) -> Failure | None:
        if session.must_end:  # the process is already known to be damaged
            return None
        timeout_s = self._binary.check.timeout_s
        limit_s = min(LOCATING_S, timeout_s) if event.kind == Kind.HANG else timeout_s
        # Symbolizing takes time, too, so the input is announced first and its name later.
        self._sightings.announce(event.data, _unnamed(event))
        stack = session.process.modules.locate(event.stack)
        seen = self._runner.reports.of_event("", event, stack)
        if event.kind != Kind.HANG:
            self._sightings.announce(event.data, seen)
        failure = self._runner.run(event.data, limit_s, leaks=False)
        if failure is not None:
            return failure
        preload = self._runner.preload
        if preload and stack and stack[0].offset in preload.optional_traps:
            preload.optional_traps.remove(stack[0].offset)
            return None
        self._false_alarms += 1
        if session.abandoned or event.kind == Kind.HANG:
            return None
        # Nothing had disturbed this process, so the failure is real but depends on earlier inputs.
        session.must_end = True
        return seen

    def _replay(self, data: bytes, seen: Failure | None) -> Failure | None:
        self._sightings.announce(data, seen)
        return self._runner.run(data, self._binary.check.timeout_s)

    def hand_over(self, session: Session, events: Iterable[Event]) -> None:
        """Announce one input for each unknown failure, because this worker has to stop."""
        for key, event in {self._key(session, event): event for event in events}.items():
            if key != self._latest_key and not self._sightings.is_known(key):
                seen = None if event.kind == Kind.LEAK else _unnamed(event)
                self._sightings.announce(event.data, seen)

    def judge_stall(self, session: Session, data: bytes) -> None:
        """Handle an execution that had to be killed, because it slept or ignored the timer."""
        replay = functools.partial(self._replay, data, _HANG)
        if not self._sightings.add(("stall", data), data, replay) and session.abandoned:
            self._false_alarms = MAX_FALSE_ALARMS  # an abandoned execution has kept a lock

    def judge_exit(self, session: Session, code: int, data: bytes) -> None:
        """Handle a failure that ended the process."""
        reports, output = self._runner.reports, session.process.text
        output = output[output.rfind("\tINITED ") + 1 :]

        def name() -> Failure | None:
            self._sightings.announce(data, Failure("death", cause_of(code), text=_NOT_REPLAYED))
            seen = reports.of_exit(output, code)
            failure = self._replay(data, seen)
            # libFuzzer's time limit includes pauses, and its memory limit includes earlier inputs.
            if failure is not None or code in (_TIMEOUT, _OUT_OF_MEMORY, -signal.SIGKILL):
                return failure
            if session.abandoned:
                self._false_alarms += 1
                return None
            return seen

        is_real = self._sightings.add(reports.key(output, code), data, name)
        self.has_hung |= is_real and code == _TIMEOUT


def _unnamed(event: Event) -> Failure:
    """Return the failure of an event without its stack, which would have to be symbolized."""
    cause = cause_of(-event.detail) if event.kind == Kind.SIGNAL else "fatal error"
    return _HANG if event.kind == Kind.HANG else Failure("death", cause, text=_NOT_REPLAYED)
