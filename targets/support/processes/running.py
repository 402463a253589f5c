"""Runs a command to its end, and kills all that it has started if it takes too long."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from collections.abc import Mapping, Sequence

from fuzzfarm.targets.support.processes import guardian


class Finished:
    """The exit code and the output of a command."""

    def __init__(self, returncode: int, stdout: bytes, stderr: bytes) -> None:
        self.returncode = returncode
        self.raw_stdout, self.raw_stderr = stdout, stderr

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
                guardian.send([process.pid, *guardian.descendants(process.pid)], signal.SIGKILL)
            if own_group:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
            process.wait()  # the pipes are not drained, as a daemon may keep them open forever
            raise
    return Finished(process.returncode, stdout or b"", stderr or b"")


def _text(data: bytes) -> str:
    return data.decode(errors="replace").replace("\r\n", "\n").replace("\r", "\n")
