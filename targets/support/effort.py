"""The clock of a worker's effort, and the accounts in which each part of the search records it.

Effort is CPU time. In a run that must repeat, it is counted work instead, in the same unit.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterator
from typing import Final


class Clock:
    """A clock of effort that continues across a fork, where the process's own restarts at 0."""

    def __init__(self) -> None:
        self._read: Callable[[], float] = time.process_time
        self._added_s = self._forked_s = 0.0
        self.is_counted = False
        self.measuring_s = 0.0
        """The effort that checks have spent on their own measurements."""
        self.failed: Account | None = None
        """The account of the measurement that raised the latest error, until that is recorded."""

    def count(self, work_s: Callable[[], float]) -> None:
        """Read the effort from this function and from `add`, and no longer from the CPU's clock."""
        self._read = work_s
        self._added_s = 0.0
        self.is_counted = True

    def add(self, work_s: float) -> None:
        """Count work that usually takes this long. The CPU's clock notices it by itself."""
        if self.is_counted:
            self._added_s += work_s

    def add_foreign(self, spent_s: float) -> None:
        """Add the time that another process has worked for this one, unless work is counted."""
        if not self.is_counted:
            self._added_s += spent_s

    def forget_since(self, began_s: float) -> None:
        """Set the clock back to an earlier reading, after work that was no part of the search."""
        if not self.is_counted:
            self._added_s -= self.now_s() - began_s

    def now_s(self) -> float:
        """Return the effort so far. It does not grow while a worker is paused."""
        return self._read() + self._added_s

    def searching_s(self) -> float:
        """Return the effort so far, without the measurements of checks."""
        return self._read() + self._added_s - self.measuring_s

    def before_fork(self) -> None:
        """Remember the effort that a child will inherit."""
        self._forked_s = self.now_s()

    def after_fork(self) -> None:
        """Continue from the parent's effort."""
        if not self.is_counted:
            self._added_s = self._forked_s


clock: Final = Clock()
os.register_at_fork(before=clock.before_fork, after_in_child=clock.after_fork)


class Account:
    """The effort and the finds of one part of the search.

    `credit_s` is effort that it may spend beyond its share, so that a short run gains from it.
    """

    def __init__(self, name: str, credit_s: float = 0.0) -> None:
        self.name = name
        self.credit_s = credit_s
        self.spent_s = 0.0
        self.executions = 0
        self.inputs = 0
        """The number of inputs that were kept for new coverage."""
        self.crashes = 0
        """The number of failures that were new to this worker."""
        self._since_s: float | None = None

    def left_s(self, share: float) -> float:
        """Return what remains of the credit, and of this fraction of all effort since first use."""
        now_s = clock.now_s()
        if self._since_s is None:
            self._since_s = now_s
        return self.credit_s + share * (now_s - self._since_s) - self.spent_s

    def totals(self) -> dict[str, float]:
        """Return the effort, and the numbers of executions, kept inputs and new failures."""
        counts = {"executions": self.executions, "inputs": self.inputs, "crashes": self.crashes}
        return {"effort_s": round(self.spent_s, 4), **counts}

    @contextlib.contextmanager
    def measuring(self, usual_s: float) -> Iterator[None]:
        """Charge a measurement inside an execution. It counts as `usual_s` of work."""
        measurements.setdefault(self.name, self)
        began_s = clock.searching_s()
        try:
            yield
        except Exception:
            clock.failed = self
            raise
        finally:
            clock.add(usual_s)
            took_s = clock.searching_s() - began_s
            self.spent_s += took_s
            self.executions += 1
            clock.measuring_s += took_s


measurements: Final[dict[str, Account]] = {}
"""The accounts of the measurements that the check has made, by name."""
