"""Runs fuzzfarm's commands as subprocesses."""

from __future__ import annotations

import contextlib
import io
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from typing import Final

from fuzzfarm.harness.support import signals
from fuzzfarm.targets.support import descriptors
from fuzzfarm.targets.support.processes import python_children

CODE: Final = "import sys; from fuzzfarm.{}.cli import main; sys.exit(main())"
_PACKAGES: Final = {"fuzz": "harness", "triage": "triage", "reports": "reports"}
"""The package that implements each command."""
STOP_S: Final = 6.0
"""The time in which a terminated command must end. A cancelled GitHub job has 10 s in total."""


def fuzz(*arguments: str, python: str = sys.executable) -> list[str]:
    """Return the argument list that runs `fuzz ARGUMENTS` in an interpreter that has fuzzfarm."""
    return [*command_line("fuzz", python), *arguments]


def command_line(command: str, python: str = sys.executable) -> list[str]:
    """Return the argument list that starts one of fuzzfarm's commands."""
    return [python, "-P", "-c", CODE.format(_PACKAGES[command])]


def follow(
    command: str,
    *arguments: str,
    show: Callable[[str], object] | None = None,
    limit_s: float | None = None,
    variables: Mapping[str, str] | None = None,
) -> tuple[int, str]:
    """Run a fuzzfarm command, copy its output to stderr, and terminate it if a signal arrives.

    Return its exit code and its last line of output, which is the error if it could not start.
    With `show`, each line goes to that function instead of stderr. The command is also terminated
    after `limit_s`. `variables` are added to its environment.
    """
    last = ""
    process = _start(command, arguments, variables or {})
    assert process.stdout is not None, "stdout is a pipe"
    with contextlib.ExitStack() as stack:
        stack.callback(process.wait)
        lines = stack.enter_context(io.TextIOWrapper(process.stdout, "utf-8", "replace"))
        deadline = threading.Timer(STOP_S, process.kill)
        deadline.daemon = True

        def stop() -> None:
            process.terminate()
            if deadline.ident is None:
                deadline.start()

        limit = threading.Timer(limit_s or 0, stop)
        if limit_s is not None:
            limit.start()
        signals.notify(stop)
        try:
            for line in lines:
                (show or _show)(line)
                last = line.strip() or last
        finally:
            signals.notify(None)
            limit.cancel()
            deadline.cancel()
    return process.wait(), last.removeprefix(f"{command}: ")


def _start(
    command: str, arguments: tuple[str, ...], variables: Mapping[str, str]
) -> python_children.Child:
    """Start a command with termination signals blocked. It unblocks them once it has handlers."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, signals.ENDING)
    try:
        return python_children.start(
            [*command_line(command), *arguments],
            env={**os.environ, **variables},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _show(line: str) -> None:
    try:
        sys.stderr.write(line)
        sys.stderr.flush()
    except OSError:  # a closed stderr must not stop the command
        descriptors.discard(sys.stderr.fileno())
