"""State directories with crashes to file, and `triage file` in this process or in a child."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.crashes.crash import Crash, Occurrence, tried
from fuzzfarm.harness.crashes.lifecycle import Trial
from fuzzfarm.harness.crashes.store import change, record
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.triage.commands.file import command
from fuzzfarm.triage.tests.github_server import REPO, TOKEN, GitHub

RUN = (
    "import sys; from fuzzfarm.harness.support import exit_status; "
    "from fuzzfarm.triage.commands import file; "
)
RUN += "sys.exit(exit_status.run(file.command))"
ROOT = pathlib.Path(__file__).resolve().parents[2]
LIMIT_S = 120.0


def occurrence(bug: int = 0, **changes: object) -> Occurrence:
    """Return a confirmed occurrence of the bug with this number."""
    failure = Failure(
        kind="exception",
        type="ValueError",
        message=f"bad length in field {bug}",
        frames=(Frame("redis._parsers", f"read_{bug:02}", 3),),
        text=f"Traceback (most recent call last):\n  …\nValueError: bad length in field {bug}\n",
    )
    seen = Occurrence(
        target="resp",
        check="parse",
        subject="redis-py",
        package="redis",
        subject_version="5.0.1",
        failure=failure,
        own=("redis",),
        data=b"$-%d\r\n" % bug,
        run="night-1",
        time_s=time.time() - 3600.0,
        failed=3,
        tries=3,
    )
    return dataclasses.replace(seen, **changes)  # type: ignore[arg-type]


def noted_trial(home: Home, crash: Crash, version: str, failed: int, **more: float) -> Crash:
    """Record a trial of a version, three replays by default, and return the crash."""
    tries = int(more.get("tries", 3))
    trial = Trial(version, more.get("time_s", time.time()), failed, tries)
    return change(home, crash.id, lambda now: tried(now, trial))


@dataclasses.dataclass(slots=True)
class Desk:
    """A state directory and a GitHub test server, for running `triage file`."""

    hub: GitHub
    home: Home
    capsys: pytest.CaptureFixture[str]

    def seen(self, bug: int = 0, **changes: object) -> Crash:
        """Store a crash, and return it."""
        return record(self.home, occurrence(bug, **changes))[0]

    def file(self, *args: str, yes: bool = True) -> tuple[int, str, str]:
        """Run `triage file`, and return its exit code, stdout and stderr.

        By default it files all crashes, and is not a dry run.
        """
        names = [arg for arg in args if arg.startswith("crash-")]
        default = [] if names or "--all-new" in args else ["--all-new"]
        code = exit_status.run(command, [*arguments(self.hub, self.home, yes), *default, *args])
        shown = self.capsys.readouterr()
        assert TOKEN not in shown.out + shown.err
        return code, shown.out, shown.err

    @property
    def ours(self) -> list[tuple[int, str]]:
        """Return the number and state of each issue."""
        return [(number, issue["state"]) for number, issue in self.hub.issues.items()]

    def label(self, number: int, *names: str) -> None:
        """Set labels as a user."""
        with self.hub.lock:
            labels = [self.hub.label(name) for name in names]
            issue = self.hub.issues[number]
            self.hub.issues[number] = {**issue, "labels": [*issue["labels"], *labels]}

    def close(self, number: int, reason: str = "completed") -> None:
        """Close an issue as a user."""
        self.hub.update(self.hub.issues[number], {"state": "closed", "state_reason": reason})

    def lock(self, number: int) -> None:
        """Lock the conversation of an issue as a user."""
        self.hub.issues[number] = {**self.hub.issues[number], "locked": True}

    def repeats(self, number: int, original: int) -> None:
        """Close an issue as a duplicate, as a user does in the web interface."""
        self.close(number, "duplicate")
        self.hub.originals[number] = original

    def reopen(self, number: int) -> None:
        """Reopen an issue as a user."""
        self.hub.update(self.hub.issues[number], {"state": "open"})


def arguments(hub: GitHub, home: Home, yes: bool) -> list[str]:
    """Return the common arguments, with no pause between writes."""
    fixed = ["--repo", REPO, "--api", hub.url, "--home", str(home.root)]
    return [*fixed, "--timeout", "60", "--pace", "0", *(["--yes"] if yes else [])]


def start(hub: GitHub, home: Home, locks: pathlib.Path, *args: str) -> subprocess.Popen[str]:
    """Start a process that files all crashes. Processes of one machine share `locks`."""
    return subprocess.Popen(
        [sys.executable, "-c", RUN, *arguments(hub, home, True), "--all-new", *args],
        cwd=ROOT,
        env=environment(locks),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


def environment(locks: pathlib.Path) -> dict[str, str]:
    """Return a process's environment, with the token and the lock folder."""
    more = {"GITHUB_TOKEN": TOKEN, "XDG_STATE_HOME": str(locks), "NO_PROXY": "*"}
    return {**os.environ, **more, "PYTHONPATH": str(ROOT)}


def ended(processes: list[subprocess.Popen[str]]) -> list[tuple[int, str, str]]:
    """Wait for the processes within a limit, and return their exit codes and output."""
    deadline = time.monotonic() + LIMIT_S
    try:
        results = []
        for process in processes:
            out, err = process.communicate(timeout=max(1.0, deadline - time.monotonic()))
            assert TOKEN not in out + err
            results.append((process.returncode, out, err))
        return results
    finally:
        for process in processes:
            if process.poll() is None:
                process.kill()
                process.communicate()


@contextlib.contextmanager
def no_token_in(folder: pathlib.Path) -> Iterator[None]:
    """Check afterwards that no file below the folder contains the token."""
    yield
    for path in folder.rglob("*"):
        assert not path.is_file() or TOKEN.encode() not in path.read_bytes(), path


def homes(folder: pathlib.Path, number: int) -> list[Home]:
    """Create `number` state directories."""
    return [open_home(folder / f"home-{at}") for at in range(number)]
