"""The fuzzfarm side of `fuzz bench bugs`: runs `fuzz run` as a user would and checks its
crashes."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import signal
import subprocess
import time
from typing import Any

from fuzzfarm.harness.crashes.store import load
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.reports.bench import driver, farm_runs
from fuzzfarm.reports.bench.bugs_verdict import Judge
from fuzzfarm.reports.bench.historic_bugs import Bug
from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.triage.minimize.jobs import MinimizeOptions
from fuzzfarm.triage.minimize.stored import minimize_crash

MINIMIZE_S = 15.0
LOOK_S = 0.2
GRACE_S = 300.0
"""Seconds allowed in addition to the budget, for creating the environment and shutting down."""


@dataclasses.dataclass(frozen=True, slots=True)
class Result:
    """The result of one tool on one bug with one random seed.

    `seconds` is the time until the crash that shows the bug, or None if the bug was not found.
    `executions` and `crashes` are totals for the run. `data` is the minimized input for the bug.
    """

    seconds: float | None
    executions: int
    crashes: int
    check: str = ""
    title: str = ""
    data: bytes = b""
    note: str = ""


def hunt(bug: Bug, seconds: float, seed: int, judge: Judge, folder: pathlib.Path) -> Result:
    """Run fuzzfarm with default settings and one worker, and check each crash as it is reported.

    The run stops early once the bug is found.
    """
    home = open_home(folder / "home")
    judge.home.envs.mkdir(parents=True, exist_ok=True)
    home.envs.symlink_to(judge.home.envs.absolute(), target_is_directory=True)
    pins = [word for pin in bug.pins_vulnerable for word in ("--with", pin)]
    options = [*farm_runs.options(home.root, seed), "--seconds", f"{seconds:g}", *pins]
    command = driver.Command(fuzz("run", bug.selection, *options), pathlib.Path.cwd(), os.environ)
    # Judging a crash takes seconds, in which a pipe would fill up and stall the run.
    events_file = folder / "events.jsonl"
    stderr_file = folder / "stderr.txt"
    with (
        events_file.open("wb") as stdout,
        stderr_file.open("wb") as stderr,
        driver.started(command, stdout.fileno(), stderr.fileno()) as child,
    ):
        result = _follow(child, events_file, home, judge, seconds + GRACE_S)
    if result is None:
        lines = stderr_file.read_text(errors="replace").strip().splitlines() or ["no output"]
        return Result(None, 0, 0, note=lines[-1][:200])
    return result


def _follow(
    child: subprocess.Popen[bytes],
    events_file: pathlib.Path,
    home: Home,
    judge: Judge,
    limit_s: float,
) -> Result | None:
    """Read the run's events until it ends, and return the result, or None if no job started."""
    end_s = time.monotonic() + limit_s
    began_s = now_s = 0.0
    executions = read = 0
    found: Result | None = None
    judged: dict[str, bytes] = {}
    while time.monotonic() < end_s:
        over = child.poll() is not None
        lines = events_file.read_bytes().split(b"\n")[:-1]
        for line in lines[read:]:
            event: dict[str, Any] = json.loads(line)
            now_s = event["time_s"]
            match event["event"]:
                case "JobStarted":
                    began_s = began_s or event["time_s"]
                case "JobFinished":
                    executions += event["executions"]
                case "CrashFound" if found is None:
                    judged[event["crash"]] = load(home, event["crash"]).data
                    shown = _shown(home, event["crash"], judge)
                    if shown is not None:
                        found = Result(now_s - began_s, 0, len(judged), *shown)
                        child.send_signal(signal.SIGINT)
        read = len(lines)
        if over:
            break
        time.sleep(LOOK_S)
    if not began_s:
        return None
    if found is None:
        # A crash stores its best input so far, so check again if that input has been replaced.
        for crash_id, data in judged.items():
            shown = None if load(home, crash_id).data == data else _shown(home, crash_id, judge)
            if shown is not None:
                found = Result(now_s - began_s, 0, len(judged), *shown)
                break
    return dataclasses.replace(found or Result(None, 0, len(judged)), executions=executions)


def _shown(home: Home, crash_id: str, judge: Judge) -> tuple[str, str, bytes] | None:
    """Return the check, title and minimized input if the crash is the wanted bug, otherwise
    None."""
    registry: Registry = judge.registry
    crash = load(home, crash_id)
    pattern = parse(crash.example.selection)
    (item,) = select([f"{pattern.target}:{pattern.check}@{pattern.subject}"], registry)
    bug = judge.bug
    before = judge.reproduction(item, crash.data)
    if before is None:
        return None
    after = judge.run(item, bug.fixed, bug.pins_fixed, crash.data)
    if after is None or after.fingerprint == before.fingerprint:
        return None
    minimized = minimize_crash(
        home, registry, crash, MinimizeOptions(seconds=MINIMIZE_S), lambda _: None
    )
    example = minimized.crash.example
    if not judge.shows(item, example.data):
        return None
    return item.check_name, example.title, example.data
