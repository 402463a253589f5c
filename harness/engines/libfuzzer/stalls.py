"""Finds and ends the hangs that neither the preloaded library nor libFuzzer's own timer can end.

The library misses an execution that sleeps or blocks signals. libFuzzer misses one that blocks
SIGALRM, and its handler deadlocks if the signal has interrupted `malloc`.
"""

from __future__ import annotations

import contextlib
import os
import signal
from typing import Final

from fuzzfarm.harness.engines.libfuzzer.preload import Event, EventKind
from fuzzfarm.harness.engines.libfuzzer.runner import ABORT_LIMIT_S
from fuzzfarm.harness.engines.libfuzzer.session import BinarySession
from fuzzfarm.harness.engines.libfuzzer.verdicts import Verdicts
from fuzzfarm.targets.support.platform import procfs

DEADLOCK_S: Final = 1.0
"""The sleep after which a process is suspected of waiting for a lock that was left held."""
SILENCE_S: Final = 15.0
"""The time that a process without the library may be silent, beyond twice the time limit."""


def is_stuck(session: BinarySession, timeout_s: float, verdicts: Verdicts) -> bool:
    """Return whether a process must be ended."""
    patience_s = verdicts.patience_s
    stalled_s, asleep_s = session.stalled_s()
    if session.shared is None:
        if not _blocks(session.process.pid, signal.SIGALRM) or not stalled_s:
            session.unblocked_s = stalled_s
        if session.has_started and stalled_s - session.unblocked_s > max(patience_s, DEADLOCK_S):
            return True
        may_be_hang = session.load_s is not None or verdicts.has_lost_hang
        return may_be_hang and stalled_s > 2 * timeout_s + SILENCE_S
    if session.abandoned and asleep_s > min(DEADLOCK_S, timeout_s):
        return True
    if session.shared.input is None:  # libFuzzer itself may spin on the allocator's lock
        return bool(session.abandoned) and stalled_s > timeout_s
    if stalled_s > patience_s and _blocks(session.process.pid, signal.SIGRTMAX - 3):
        return True
    return asleep_s > patience_s or stalled_s > 2 * timeout_s + 1


def end(session: BinarySession) -> Event | None:
    """Kill a stuck process after it has reported its input. Return the report with the stack."""
    process = session.process
    # A thread that is not stuck can still write the input to a file.
    others = [it for it in procfs.threads(process.pid) if it != process.pid]
    with contextlib.suppress(ProcessLookupError):
        os.kill(others[0] if others and not session.shared else process.pid, signal.SIGABRT)
    until_s = session.clock.read() + ABORT_LIMIT_S
    events: list[Event] = []
    while not events and process.wait(for_events=True) is None and session.clock.read() < until_s:
        events = [it for it in session.read()[2] if it.kind == EventKind.SIGNAL]
    process.send(signal.SIGKILL)
    session.read()
    return events[0] if events else None


def _blocks(pid: int, number: int) -> bool:
    return bool(int(procfs.status_value(pid, "SigBlk") or "0", 16) >> number - 1 & 1)
