"""Runs a command to its end within a time limit, and signals processes that may be gone."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterable, Mapping, Sequence

from fuzzfarm.targets.support.platform import host


class Finished:
    """The exit code and the output of a command."""

    def __init__(self, returncode: int, stdout: bytes, stderr: bytes) -> None:
        self.returncode = returncode
        self.raw_stdout = stdout
        self.raw_stderr = stderr

    def check_returncode(self, program: str) -> None:
        """Raise subprocess.CalledProcessError if the command has failed."""
        if self.returncode:
            raise subprocess.CalledProcessError(self.returncode, program, self.stdout, self.stderr)

    @property
    def stdout(self) -> str:
        """The standard output as text."""
        return _text(self.raw_stdout)

    @property
    def stderr(self) -> str:
        """The standard error as text."""
        return _text(self.raw_stderr)


def run(
    command: Sequence[str],
    timeout_s: float | None,
    *,
    folder: str | os.PathLike[str] | None = None,
    environment: Mapping[str, str] | None = None,
    capture: bool = True,
    own_group: bool = False,
) -> Finished:
    """Run a command without input. Raise OSError or subprocess.TimeoutExpired if it cannot finish.

    A timeout or an interruption kills the command and its descendants. With `own_group`, the
    command leads a process group, so that its orphans are killed as well. Otherwise it stays in the
    caller's group, and is paused and killed together with the caller.
    """
    output = subprocess.PIPE if capture else None
    with subprocess.Popen(
        command,
        stdin=subprocess.DEVNULL,
        stdout=output,
        stderr=output,
        cwd=folder,
        env=environment,
        process_group=0 if own_group else None,
    ) as process:
        try:
            stdout, stderr = process.communicate(timeout=timeout_s)
        except BaseException:
            if process.returncode is None:
                send([process.pid, *host.descendants(process.pid)], signal.SIGKILL)
            if own_group:
                send_group(process.pid, signal.SIGKILL)
            process.wait()  # the pipes are not drained, as a daemon may keep them open forever
            raise
    return Finished(process.returncode, stdout or b"", stderr or b"")


def send(pids: Iterable[int], number: int) -> None:
    """Send a signal to processes, except those that have exited or changed their user."""
    for pid in pids:
        with contextlib.suppress(OSError):
            os.kill(pid, number)


def send_group(leader: int, number: int) -> None:
    """Send a signal to a process group, unless all of its members have exited."""
    # macOS denies the permission if they are all zombies.
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(leader, number)


def user_s(pid: int) -> float:
    """Return the user-mode CPU seconds of a process, or 0 if it is gone."""
    return found.user_s if pid and (found := host.status(pid)) else 0.0


def _text(data: bytes) -> str:
    return data.decode(errors="replace").replace("\r\n", "\n").replace("\r", "\n")
