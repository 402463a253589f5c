"""Observes which files the code in this process reads, imports, or opens as SQLite databases."""

from __future__ import annotations

import contextlib
import os
import pathlib
import posix
import sys
import time
from collections.abc import Callable
from types import FrameType
from typing import Any, Final

from fuzzfarm.harness.sandbox import audit, policy
from fuzzfarm.harness.sandbox.redirection import database_of
from fuzzfarm.harness.workers import confinement
from fuzzfarm.harness.workers.protocol.channel import send_environment
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support.secrets import local_files, subject_files
from fuzzfarm.targets.support.unpatched import Patches

MOST_NAMES: Final = 20_000
"""The number of different names after which a process is no longer observed."""
_TICK_S: Final = 0.01
"""The time by which the clock of a file system may lag."""
_OPEN, _IMPORT, _CONNECT = "open", "exec", "sqlite3.connect"
"""The audit events. A module's code names its source, even if it comes from cached bytecode."""


class ReadObserver:
    """Reports the real path of each file once, unless this process has written the file first.

    With `is_fuzzing`, files that may hold the fuzzer's own inputs are not reported.
    """

    def __init__(self, report: Callable[[str], object], *, is_fuzzing: bool) -> None:
        self._report, self._is_fuzzing = report, is_fuzzing
        self._names: set[tuple[str, str]] = set()
        self._settled: set[str] = set()
        local_files.is_installed("")  # its first call may make a folder, which a hook must not do
        audit.listen((_OPEN, _IMPORT, _CONNECT), self._on_event)

    def _on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        given: Any = getattr(arguments[0], "co_filename", 0) if event == _IMPORT else arguments[0]
        if type(given) is int or len(self._names) > MOST_NAMES:
            return
        # Tests replace file functions with anything, and observing must never change a call.
        with contextlib.suppress(Exception):
            name = os.fsdecode(given)
            if (event, name) in self._names or local_files.is_installed(name):
                return
            if self._is_fuzzing and event == _OPEN and _is_own_call(sys._getframe(2)):
                return
            if self._is_fuzzing or name.startswith("/"):  # tests change their working directory
                self._names.add((event, name))
            with Patches():  # a test may count the calls of its mocks
                self._note(event, name, arguments[2] if event == _OPEN else 0)

    def _note(self, event: str, name: str, flags: int) -> None:
        options = ""
        if event == _CONNECT:
            name, options = database_of(name)
        used = os.path.realpath(name)
        path = os.path.realpath(confinement.original(used))
        if event == _CONNECT and self._is_fuzzing and path == used and "mode=ro" not in options:
            return
        is_new = not os.path.isfile(path)  # noqa: PTH113 - pathlib raises for some names
        if flags & os.O_TRUNC or is_new:
            self._settled.add(used)
        # The sandbox itself writes the private copy of a database.
        is_settled = path in self._settled or (event != _CONNECT and used in self._settled)
        if not (is_new or is_settled or flags & os.O_WRONLY):
            self._settled.add(path)
            self._report(path)


def _is_own_call(frame: FrameType | None) -> bool:
    """Return whether fuzzfarm opens a file, directly or through the standard library."""
    while frame is not None:
        frame = audit.caller_of(frame)
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        if package not in sys.stdlib_module_names:
            return package == "fuzzfarm"
        frame = frame.f_back
    return False


def follow(spec: Spec) -> None:
    """Report the local files that a subject reads to the search and to the supervisor."""
    if subject_files.current is not None:
        return
    boundary = local_files.from_json(spec.boundary)
    reads = subject_files.current = subject_files.Reads(boundary)
    # The subject may have stored generated values in the files that it is allowed to write.
    rules = policy.from_json(spec.sandbox) if spec.sandbox else None
    writable = map(os.path.realpath, (rules.root, *rules.write) if rules else ())
    began_s = time.time() - _TICK_S
    outputs = [path for path in writable if not pathlib.Path(boundary.root).is_relative_to(path)]

    def report(path: str) -> None:
        # fuzzfarm passes some inputs as new files. `os.stat` would examine a private copy.
        if posix.stat(path).st_ctime >= began_s:
            return
        if not any(map(pathlib.Path(path).is_relative_to, outputs)) and reads.note(path):
            send_environment({}, (), (path,))

    ReadObserver(report, is_fuzzing=True)
