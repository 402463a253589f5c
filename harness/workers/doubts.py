"""Marks the replays in which the sandbox may have caused a failure that does not show it.

That is possible after a blocked attempt, and wherever the code under test runs other programs or
native code, because the kernel does not report what it denies to those.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import sys
from typing import Final

from fuzzfarm.harness.sandbox import audit
from fuzzfarm.harness.workers.injection import callers

MARK: Final = "doubt"
"""The file, in an execution's folder, whose existence is the mark. It survives a crash."""
_EVENTS: Final = (
    "subprocess.Popen",
    "os.system",
    "os.posix_spawn",
    "os.fork",
    "os.forkpty",
    "ctypes.dlopen",
    "ctypes.dlsym",
)


class Doubts:
    """The observer of a replay process, which must exist before the subject is imported."""

    def __init__(self) -> None:
        self._is_raised = False
        self._folder: pathlib.Path | None = None
        audit.listen(_EVENTS, lambda *_: self.add() if callers.tested_frames() else None)

    def add(self) -> None:
        """Mark the execution that is running, or all executions if none has begun."""
        self._is_raised = True
        folder, self._folder = self._folder, None
        if folder is not None:
            with contextlib.suppress(OSError):
                os.close(os.open(folder / MARK, os.O_CREAT | os.O_WRONLY, 0o644))

    def begin(self, folder: pathlib.Path, own: tuple[str, ...]) -> None:
        """Start an execution of the subject whose modules have the prefixes `own`."""
        self._folder = folder
        packages = {prefix.partition(".")[0] for prefix in own}
        modules = [it for name, it in sys.modules.copy().items() if name.split(".")[0] in packages]
        files = (getattr(it, "__dict__", {}).get("__file__") for it in modules)
        if self._is_raised or any(str(file).endswith(".so") for file in files):
            self.add()
