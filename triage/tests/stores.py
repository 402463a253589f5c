"""Helpers that store crashes and run `triage` in the test's process."""

from __future__ import annotations

import pathlib

import pytest

from fuzzfarm.harness.crashes.crash import Crash, Occurrence
from fuzzfarm.harness.crashes.store import record
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home
from fuzzfarm.triage.cli import triage


def seen(data: bytes = b"abc", function: str = "parse", run: str = "run-1") -> Occurrence:
    """Return an occurrence of a ValueError in this function of the subject."""
    failure = Failure(
        "exception",
        "ValueError",
        f"bad {data!r}",
        frames=(Frame("subject", function, 3, "subject.py"),),
        text=f"Traceback (most recent call last):\n  …\nValueError: bad {data!r}\n",
    )
    return Occurrence(
        target="resp",
        check="parse",
        subject="redis-py",
        package="redis",
        subject_version="8.1.0",
        failure=failure,
        own=("subject",),
        data=data,
        run=run,
        time_s=1_700_000_000.0,
    )


def stored(home: Home, data: bytes = b"abc", function: str = "parse", run: str = "run-1") -> Crash:
    """Record such an occurrence, and return its crash."""
    return record(home, seen(data, function, run))[0]


def content(home: Home) -> dict[str, bytes]:
    """Return the files of a state directory by name, except the store's bookkeeping files."""
    return {
        path.relative_to(home.root).as_posix(): path.read_bytes()
        for path in sorted(home.root.rglob("*"))
        if path.is_file() and not path.name.startswith(".")
    }


def ran(capsys: pytest.CaptureFixture[str], *args: str | pathlib.Path) -> tuple[int, str, str]:
    """Run `triage`, and return its exit code, stdout and stderr."""
    code = exit_status.run(triage, [str(arg) for arg in args])
    shown = capsys.readouterr()
    return code, shown.out, shown.err
