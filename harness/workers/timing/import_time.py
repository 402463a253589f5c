"""Keeps the time for imports and for JIT compilation out of the time limit of an execution.

Both happen once per process, in whichever execution needs them first. Neither is a hang caused by
that input, and an interruption would leave a module half imported.
"""

from __future__ import annotations

import sys
import time
from types import FrameType
from typing import Final

from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Loading
from fuzzfarm.targets.support.processes import waits

LOADING_S: Final = 30.0
"""The seconds that one execution may spend on running top-level module code or on compiling."""
FINDING_S: Final = 1.0
"""The seconds that one execution may spend elsewhere in the import system.

This is short because an endless loop may spend all its time there.
"""
SILENCE_S: Final = 15.0
"""The wall-clock seconds that a loading process may go without a message, as in one long C call."""
HEARTBEAT_S: Final = 0.5
_IMPORT_SYSTEM: Final = "<frozen importlib._bootstrap"
_EXECUTES: Final = frozenset({"_load_unlocked", "exec_module"})
_INSTRUMENTS: Final = tuple(
    f"/harness/workers/instrumentation/{name}.py"
    for name in ("variants", "code_versions", "code_words", "preloaded", "first_calls")
)
_COMPILES: Final = ("/numba/core/compiler_lock.py",)

_channel: Channel | None = None


def connect(channel: Channel) -> None:
    """Set the channel on which to report that an execution is importing or compiling."""
    global _channel  # noqa: PLW0603 - a process works for one job at a time
    _channel = channel
    waits.listeners[:] = [_Heartbeat(channel)]


class _Heartbeat:
    """Shows the supervisor that a worker is in a bounded wait for a server, and does not hang."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._due_s = 0.0

    def __call__(self) -> None:
        if time.monotonic() >= self._due_s and not self._channel.busy:
            self._due_s = time.monotonic() + HEARTBEAT_S
            self._channel.send(Loading(False))


class ImportAllowance:
    """The time that the current execution has spent on importing and compiling."""

    def __init__(self) -> None:
        self._loading_s = self._finding_s = 0.0
        self._reported_s: float | None = None
        """The time of the last `Loading` message, or None if the supervisor knows that loading is
        over.
        """
        self._endless: set[str] = set()
        """The modules whose import has exceeded the allowance once.

        They do not get a second allowance.
        """

    def reset(self) -> None:
        """Reset the allowances for a new execution."""
        self._loading_s = self._finding_s = 0.0
        self._report(loading=False)

    def excuses(self, calls: list[FrameType], spent_s: float) -> bool:
        """Return whether the `spent_s` seconds just spent in this call stack are exempt from the
        timeout.
        """
        files = [call.f_code.co_filename for call in calls]
        importing = {
            call.f_code.co_name
            for call, file in zip(calls, files, strict=True)
            if file.startswith(_IMPORT_SYSTEM)
        }
        if any(file.endswith(_INSTRUMENTS) for file in files):
            excused = True  # instrumenting always finishes, however large the package is
        elif importing & _EXECUTES or any(file.endswith(_COMPILES) for file in files):
            self._loading_s += spent_s
            excused = self._loading_s <= LOADING_S and self._endless.isdisjoint(_modules(calls))
        else:
            self._finding_s += spent_s if importing else 0.0
            excused = bool(importing) and self._finding_s <= FINDING_S
        self._report(loading=excused)
        return excused

    def interrupt(self, calls: list[FrameType]) -> None:
        """Clean up unfinished imports before a `Hang` is raised in this call stack.

        Python forgets a package whose import fails, but not its finished submodules. The next
        import would then yield a package that lacks them as attributes.
        """
        running = _modules(calls)
        self._endless.update(running[:1])
        below = tuple(f"{name}." for name in running)
        for name, module in [*sys.modules.items()] if running else ():
            if name.startswith(below) and name not in running and _is_python(module):
                del sys.modules[name]

    def _report(self, *, loading: bool) -> None:
        before_s = self._reported_s
        if _channel is None or _channel.busy or (before_s is None and not loading):
            return
        now_s = time.monotonic()
        if not loading or before_s is None or now_s - before_s >= HEARTBEAT_S:
            self._reported_s = now_s if loading else None
            _channel.send(Loading(loading))


def _modules(calls: list[FrameType]) -> list[str]:
    """Return the modules that are being imported in these calls, the innermost first."""
    return [
        str(call.f_globals.get("__name__"))
        for call in calls
        if call.f_code.co_name == "<module>"
        and call.f_back is not None
        and call.f_back.f_code.co_filename.startswith(_IMPORT_SYSTEM)
    ]


def _is_python(module: object) -> bool:
    """Return whether a module is written in Python. Many C extensions cannot be imported twice."""
    from fuzzfarm.harness.workers.instrumentation import code_words

    return code_words.file_of(code_words.namespace_of(module)).endswith(".py")
