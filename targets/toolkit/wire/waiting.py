"""Waits for a server that may or may not respond, for no longer than that server needs."""

from __future__ import annotations

import collections
import os
import select
import socket
import time
from typing import Final

from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.toolkit.wire.activity import Activity
from fuzzfarm.targets.toolkit.world.hang_detection import FROZEN, HANGS, LOOK_S, Patience

PATIENT_S: Final = 0.1
"""The seconds that a patient wait lasts. Such waits measure how late a server responds."""
FIRST_PATIENCE_S: Final = 0.4
PATIENT_SHARE: Final = 0.02
"""The share of the time that patient waits may waste, after the first `FIRST_PATIENCE_S`."""
BLIND_S: Final = 0.002
"""The shortest wait for a server whose threads cannot be watched."""
FIRST_LOOK_S: Final = 0.0001
LONGEST_LOOK_S: Final = 0.005
LONGEST_S: Final = 10.0
SLOW_YIELD_S: Final = 0.0007
YIELD_PENALTY: Final = 100
"""The multiple of a slow yield's duration for which the waits sleep instead."""
_YIELDS: Final = 8
_SAMPLES: Final = 32


class Stuck(Exception):
    """The server keeps working on a message, or is frozen. The launcher decides which."""


class Delays:
    """The recent delays of one kind of response, counted from when the server seemed idle."""

    def __init__(self) -> None:
        self._samples: collections.deque[float] = collections.deque(maxlen=_SAMPLES)
        self.grace_s = 0.0
        """The seconds to wait for a server that seems idle."""

    def add(self, delay_s: float) -> None:
        """Record a delay. The rare late response, as of a blocking command, has no effect."""
        if delay_s or self.grace_s or len(self._samples) < _SAMPLES:
            self._samples.append(delay_s)
            usual_s = sorted(self._samples)[len(self._samples) * 3 // 4]
            self.grace_s = min(2 * usual_s, PATIENT_S)


class Waiter:
    """The waits for one server. Without `activity`, only the clock shows that it is done."""

    def __init__(self) -> None:
        self.activity: Activity | None = None
        self._began_s = time.monotonic()
        self._wasted_s = self._sleeps_until_s = 0.0

    def readable(self, connection: socket.socket, delays: Delays) -> bool:
        """Wait until the connection has data or has ended, and return False if neither happens.

        Raise Stuck if the server neither responds nor comes to rest.
        """
        allowed_s = FIRST_PATIENCE_S + PATIENT_SHARE * (time.monotonic() - self._began_s)
        is_patient = self._wasted_s < allowed_s
        if self.activity is not None and self.settle(connection):
            if is_patient:
                delays.add(0.0)
            return True
        least_s = BLIND_S if self.activity is None else 0.0
        limit_s = PATIENT_S if is_patient else max(delays.grace_s, least_s)
        idle_s = time.monotonic()
        has_responded = is_readable(connection, limit_s)
        if is_patient and has_responded:
            delays.add(time.monotonic() - idle_s)
            if self.activity is not None:
                self.activity.refresh()  # a child process may have done the work
        if is_patient and not has_responded:
            self._wasted_s += limit_s
        return has_responded

    def let_finish(self) -> None:
        """Wait for the cleanup after an exchange, which usually takes less time than any sleep."""
        if self.activity is not None:
            for _ in range(_YIELDS):
                if self.activity.seems_idle():
                    return
                if not self._give_way():
                    break
            self.settle()

    def _give_way(self) -> bool:
        """Let a server on the same core run without the cost of a timer, and return True.

        On a core with other work, that costs a whole time slice, whereas a process that sleeps is
        woken at once. After such a delay, do nothing for a while and return False.
        """
        began_s = time.monotonic()
        if began_s < self._sleeps_until_s:
            return False
        os.sched_yield()
        if (took_s := time.monotonic() - began_s) > SLOW_YIELD_S:
            self._sleeps_until_s = began_s + min(YIELD_PENALTY * took_s, 1.0)
        return True

    def settle(self, connection: socket.socket | None = None) -> bool:
        """Wait until the server is idle, or return True as soon as the connection is readable.

        Raise Stuck if the server does not come to rest.
        """
        activity = self.activity
        if activity is None:
            return False
        if connection is not None:
            if is_readable(connection, 0.0):
                return True
            if self._give_way() and is_readable(connection, 0.0):
                return True
        look_s, waited_s, looked_s = FIRST_LOOK_S, 0.0, 0.0
        patience = None
        # The second look catches a thread that was woken by one that the first look saw later.
        while not (activity.is_idle() and (connection is None or activity.is_idle())):
            if is_readable(connection, look_s):
                return True
            waited_s += look_s
            look_s = min(2 * look_s, LONGEST_LOOK_S)
            if waited_s >= looked_s + LOOK_S:
                looked_s, patience = waited_s, patience or Patience(activity.pid)
                for listener in waits.listeners:
                    listener()
                if patience.look() in (HANGS, FROZEN) or waited_s >= LONGEST_S:
                    raise Stuck
        return connection is not None and is_readable(connection, 0.0)


def is_readable(connection: socket.socket | None, limit_s: float) -> bool:
    """Wait until the connection is readable. Without a connection, only let the time pass."""
    # Unlike `poll`, `select` takes times below a millisecond.
    return bool(select.select(() if connection is None else (connection,), (), (), limit_s)[0])
