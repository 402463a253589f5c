"""The farm's commands as processes of their own, for whoever runs them from Python."""

from __future__ import annotations

import signal
import subprocess
import sys
from typing import Final

from fuzzfarm.harness import signals
from fuzzfarm.targets.support import descriptors

CODE: Final = "import sys; from fuzzfarm.{}.cli import main; sys.exit(main())"
_ROOMS: Final = {"fuzz": "harness", "triage": "triage", "reports": "reports"}
"""Command → the room that it belongs to."""


def fuzz(*arguments: str, python: str = sys.executable) -> list[str]:
    """Words of the process that `fuzz arguments…` is, in an interpreter that has the farm."""
    return [python, "-P", "-c", CODE.format("harness"), *arguments]


def follow(command: str, *arguments: str) -> tuple[int, str]:
    """Run a command of the farm with its output on stderr, and pass on a signal to end.

    Return its exit code and its last line, which gives the reason if it never began.
    """
    last = ""
    with _start(command, arguments) as process:
        assert process.stdout is not None, "it was asked for"
        signals.notify(process.terminate)
        try:
            for line in process.stdout:
                _show(line)
                last = line.strip() or last
        finally:
            signals.notify(None)
    return process.returncode, last.removeprefix(f"{command}: ")


def _start(command: str, arguments: tuple[str, ...]) -> subprocess.Popen[str]:
    """Start a command with the signals blocked, until it has its handlers and unblocks them."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, signals.ENDING)
    try:
        return subprocess.Popen(
            [sys.executable, "-P", "-c", CODE.format(_ROOMS[command]), *arguments],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
        )
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _show(line: str) -> None:
    try:
        sys.stderr.write(line)
        sys.stderr.flush()
    except OSError:  # progress that nobody reads must not end the command
        descriptors.discard(sys.stderr.fileno())
