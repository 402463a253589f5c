"""Saves the failing inputs that may have reached a new branch, for `fuzz coverage`.

The corpus has no failing inputs, and a crash stores only a few. Without these files, every other
way to the same crash would look like a branch that no input has passed.
"""

from __future__ import annotations

import contextlib
import hashlib
import pathlib
from typing import Final

from fuzzfarm.harness.workers.instrumentation import branch_counts, traced_counts

PATTERN: Final = "failing-*"
MAX_FILES: Final = 500
MAX_BYTES: Final = 1 << 24
"""The total size of the inputs that one worker saves."""


class FailingInputs:
    """The failing inputs that one worker saves in its folder."""

    def __init__(self, folder: pathlib.Path) -> None:
        self._folder = folder
        self._reached = self._files = self._size_bytes = 0

    def offer(self, data: bytes) -> bool:
        """Save a failing input and return True, if a branch was found since the previous one."""
        reached = branch_counts.reached() + len(branch_counts.newly_reached)
        reached += traced_counts.reached()
        before, self._reached = self._reached, reached
        if reached > before and self._files < MAX_FILES and self._size_bytes < MAX_BYTES:
            self._files, self._size_bytes = self._files + 1, self._size_bytes + len(data)
            name = PATTERN.replace("*", hashlib.sha256(data).hexdigest()[:16])
            with contextlib.suppress(OSError):  # the failure itself must still be reported
                (self._folder / name).write_bytes(data)
        return reached > before
