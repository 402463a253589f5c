"""Limits a part of the search to a share of the worker's effort."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final

BYTES_PER_EXECUTION: Final = 128
"""The size of an input that counts as one more execution in a deterministic run."""
CREDIT_S: Final = 1.5
CREDIT_EXECUTIONS: Final = 5000
"""The effort whose earnings an account with credit has from the start."""


class Effort:
    """The worker's effort so far: CPU seconds, or executions if the run must be deterministic."""

    def __init__(self, executions: Callable[[], int], *, is_deterministic: bool) -> None:
        self.is_deterministic = is_deterministic
        self._executions = executions
        self._added = 0
        self.now: Callable[[], float] = self._counted if is_deterministic else time.process_time

    def add(self, executions: int) -> None:
        """Count work that takes as long as so many executions. A clock notices it by itself."""
        self._added += executions

    def _counted(self) -> float:
        return self._executions() + self._added


class Share:
    """An account that earns a fraction of all effort from its creation on.

    With `has_credit`, it starts with some earnings, so that a short run gains from it, too.
    """

    def __init__(self, effort: Effort, fraction: float, *, has_credit: bool = False) -> None:
        self._fraction = fraction
        credit = CREDIT_EXECUTIONS if effort.is_deterministic else CREDIT_S
        self._since = effort.now() - (credit if has_credit else 0)
        self.spent = 0.0

    def is_left(self, now: float) -> bool:
        """Return whether the account has earned what it has spent, at the effort `now`."""
        return self.spent <= self._fraction * (now - self._since)
