"""Starts an application, reads its logs, and ends all of its processes afterwards."""

from __future__ import annotations

import contextlib
import os
import pathlib
import shlex
import shutil
import socket
import sys
import time
from typing import Final

from fuzzfarm.targets.release.apps.browser import HOST
from fuzzfarm.targets.release.apps.settings import TABLE, App
from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.release.steps import LIMIT_S, SHOWN_LINES, environment
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.process import free_port

SETTLE_S: Final = 5.0
"""The most wall-clock seconds to wait for an application to become idle."""
TERM_S: Final = 3.0
"""The wall-clock seconds that processes get to exit after SIGTERM."""
_UNLIMITED_MIB: Final = 1 << 40


class RunningApp:
    """A context manager that runs an application."""

    def __init__(self, app: App, project: Project, kept: pathlib.Path) -> None:
        """Prepare to run an application that logs to the folder `kept`.

        `__enter__` starts the application.
        """
        self.port = free_port()
        self._app = app
        self._program = ""
        self._folders = contextlib.ExitStack()
        self._scratch = str(self._folders.enter_context(temporary_folder(f"fuzzfarm-{app.name}-")))
        self._printed = kept / "log.txt"
        own = [pathlib.Path(self._describe(name)) for name in app.logs]
        self._logs = [self._printed, *(project.folder / path for path in own)]
        self._read_bytes = {path: _size(path) for path in self._logs[1:]}
        further = {"PORT": str(self.port), "PYTHONUNBUFFERED": "1", "PATH": _path(project.folder)}
        self._environment, self._folder = environment(further), str(project.folder.absolute())
        self._printed.touch()
        self._tree = ProcessTree(
            [self._scratch],
            log_file=str(self._printed.absolute()),
            grace_s=TERM_S,
            keeps_earlier=True,  # a command in `prepare` may start a daemon
        )

    def __enter__(self) -> RunningApp:
        """Prepare and start the application, and wait until it listens.

        Raise a violation on failure.
        """
        try:
            for line in self._app.prepare:
                self._prepare(line)
            # Output of `prepare` is not checked.
            self._read_bytes[self._printed] = _size(self._printed)
            self._order(self._app.start)
            self._listen()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        """End the application and every process that it started."""
        with self._folders:
            self._tree.close()

    def ended(self, patience_s: float = 0.0) -> int | None:
        """Return the exit code of the last command, or None if it still runs after `patience_s`.

        Raise MissingError if the command's parent process was killed.
        """
        for _ in waits.polls(patience_s):
            if (code := self._tree.exit_code()) is not None:
                break
        if self._tree.is_closed:
            raise self._not_started("its supervisor was killed")
        return code

    def settle(self) -> None:
        """Wait until all of the application's processes are idle, so that its log is complete."""
        end_s = time.monotonic() + SETTLE_S
        idle = 0
        while idle < 2 and time.monotonic() < end_s:
            idle = 0 if procfs.states(self._tree.members()) & {"R", "D"} else idle + 1
            time.sleep(0.002)

    def fresh(self) -> str:
        """Return the text that the application has logged since the previous call."""
        found = ""
        for path in self._logs:
            with contextlib.suppress(FileNotFoundError), path.open("rb") as log:
                log.seek(self._read_bytes.get(path, 0))
                found += log.read().decode("utf-8", "replace")
                self._read_bytes[path] = log.tell()
        return found

    def last_words(self) -> str:
        """Return the last lines of the application's output."""
        lines = self._printed.read_text(encoding="utf-8", errors="replace").splitlines()
        return "\n".join(lines[-SHOWN_LINES:]) or "(no output)"

    def keep_logs(self) -> None:
        """Copy the application's log files into the folder that holds its output."""
        for number, path in enumerate(self._logs[1:], 1):
            with contextlib.suppress(OSError):  # the application never wrote this log
                shutil.copy(path, self._printed.parent / f"log-{number}-{path.name}")

    def _describe(self, text: str) -> str:
        return text.replace("{port}", str(self.port)).replace("{folder}", self._scratch)

    def _order(self, line: str) -> None:
        words = [self._describe(word) for word in shlex.split(line)]
        note("command", words)
        self._program = words[0]
        try:
            self._tree.start(words, self._environment, self._folder, _UNLIMITED_MIB)
        except OSError as error:
            raise self._not_started(error.strerror) from None

    def _not_started(self, reason: str | None) -> MissingError:
        return MissingError(
            f"application {self._app.name}: {self._program!r} cannot be started: {reason}: "
            f"install it, or correct {TABLE}.{self._app.name}]"
        )

    def _prepare(self, line: str) -> None:
        self._order(line)
        code = self.ended(LIMIT_S)
        if code != 0:
            how = f"timed out after {LIMIT_S:.0f} s" if code is None else f"exit code {code}"
            promise = f"release: {self._app.name}: `{line}` ends with 0"
            raise Violation(
                f"release: {self._app.name}: `{line}` failed",
                f"{how}: {self.last_words()}",
                key=promise,
            )

    def _listen(self) -> None:
        promise = f"release: {self._app.name}: it starts"
        failure = f"release: {self._app.name}: the application did not start"
        began_s, deadline = (
            time.monotonic(),
            machine_load.Deadline(self._app.start_s, "nothing listened"),
        )
        while not deadline.is_over(time.monotonic() - began_s):
            code = self.ended(0.005)
            if code is not None:
                raise Violation(failure, f"exit code {code}: {self.last_words()}", key=promise)
            with contextlib.suppress(OSError), socket.create_connection((HOST, self.port), 1):
                deadline.require_measured()
                return
        waited = f"nothing listens on {HOST}:{self.port} after {self._app.start_s:g} s"
        raise Violation(failure, f"{waited}: {self.last_words()}", key=promise)


def _size(path: pathlib.Path) -> int:
    return path.stat().st_size if path.exists() else 0


def _path(folder: pathlib.Path) -> str:
    """Return the PATH for an application.

    The project's virtual environment comes first, as with `uv run`, and fuzzfarm's comes last.
    """
    here = pathlib.Path(sys.executable).parent
    return os.pathsep.join((f"{folder}/.venv/bin", os.environ.get("PATH", os.defpath), str(here)))
