"""Starts an application, reads its logs, and ends all of its processes afterwards."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import select
import shlex
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.release.apps import keeper
from fuzzfarm.targets.release.apps.browser import HOST
from fuzzfarm.targets.release.apps.settings import TABLE, App
from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.release.steps import LIMIT_S, SHOWN_LINES, environment
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.process import free_port

SETTLE_S: Final = 5.0
"""The most wall-clock seconds to wait for an application to become idle."""


class Running:
    """A context manager that runs an application."""

    def __init__(self, app: App, project: Project, kept: pathlib.Path) -> None:
        """Start the supervisor, which logs to the folder `kept`.

        `__enter__` starts the application.
        """
        self.port = free_port()
        self._app = app
        self._program = ""
        self._folders = contextlib.ExitStack()
        self._scratch = str(self._folders.enter_context(temporary_folder(f"fuzzfarm-{app.name}-")))
        self._printed = kept / "log.txt"
        own = [pathlib.Path(self._told(name)) for name in app.logs]
        self._logs = [self._printed, *(project.folder / path for path in own)]
        self._read_bytes = {path: _size(path) for path in self._logs[1:]}
        further = {"PORT": str(self.port), "PYTHONUNBUFFERED": "1", "PATH": _path(project.folder)}
        with self._printed.open("ab") as log:
            self._keeper = subprocess.Popen(
                [sys.executable, "-I", "-S", keeper.__file__, self._scratch],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                cwd=project.folder,
                env=environment(further),
                start_new_session=True,  # it must survive a signal to fuzzfarm's process group
            )

    def __enter__(self) -> Running:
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
        for pipe in (self._keeper.stdin, self._keeper.stdout):
            if pipe is not None:
                with contextlib.suppress(OSError):  # the supervisor has exited
                    pipe.close()
        with self._folders:
            self._keeper.wait(2 * keeper.KILL_S)

    def ended(self, patience_s: float = 0.0) -> int | None:
        """Return the exit code of the last command, or None if it still runs after `patience_s`.

        Raise MissingError if the command's program cannot be started.
        """
        answers = self._keeper.stdout
        assert answers is not None, "it is a pipe"
        if not select.select([answers], [], [], patience_s)[0]:
            return None
        said = json.loads(answers.readline() or '"its supervisor was killed"')
        if isinstance(said, str):
            raise MissingError(
                f"application {self._app.name}: {self._program!r} cannot be started: {said}: "
                f"install it, or correct {TABLE}.{self._app.name}]"
            )
        return int(said)

    def settle(self) -> None:
        """Wait until all of the application's processes are idle, so that its log is complete."""
        end_s = time.monotonic() + SETTLE_S
        idle = 0
        while idle < 2 and time.monotonic() < end_s:
            idle = 0 if _is_busy(keeper.family(self._keeper.pid)) else idle + 1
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

    def _told(self, text: str) -> str:
        return text.replace("{port}", str(self.port)).replace("{folder}", self._scratch)

    def _order(self, line: str) -> None:
        words = [self._told(word) for word in shlex.split(line)]
        note("command", words)
        self._program = words[0]
        orders = self._keeper.stdin
        assert orders is not None, "it is a pipe"
        orders.write(json.dumps(words).encode() + b"\n")
        orders.flush()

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


def _is_busy(pids: list[int]) -> bool:
    """Return whether any thread of these processes is running, runnable or waiting for a disk."""
    return any(state in b"RD" for pid in pids for state in _states(pid))


def _states(pid: int) -> Iterator[bytes]:
    with contextlib.suppress(OSError):  # the process has exited
        for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
            yield (thread / "stat").read_bytes().rpartition(b")")[2].split()[0]
