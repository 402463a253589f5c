"""Runs the steps for one entry, and stores their figures and logs."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import shlex
import shutil
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.reports.bench import driver, farm_runs
from fuzzfarm.reports.bench.real_bugs import outcomes
from fuzzfarm.reports.bench.real_bugs.catalog import Bug, Entry, Upgrade
from fuzzfarm.reports.bench.real_bugs.checkouts import Checkout
from fuzzfarm.reports.bench.real_bugs.outcomes import Outcome
from fuzzfarm.reports.bench.real_bugs.releases import Cache
from fuzzfarm.targets.support.errors import FarmError

STEPS: Final = ("confirm", "gate", "run")
_GATE: Final = ("gate", "--base", "HEAD", "--jobs", "1")
_RUN: Final = ("--seconds", "30", "--seed", "1", "--jobs", "1")
_OTHER_LIMIT_S: Final = 600.0
"""The CPU seconds after which a command other than the gate is stopped."""
_TIMED_BUILD: Final = """\
#!/bin/sh
[ "$1" = build ] || exec {tool} "$@"
{tool} "$@"; code=$?; times >> {log}; exit $code
"""
"""A wrapper of `cargo` or `go` that logs the CPU time of each build, also that of the base."""


class Result(NamedTuple):
    """The outcome of one step, with its CPU seconds apart from builds and those of the builds."""

    entry: Entry
    step: str
    outcome: Outcome
    cpu_s: float = 0.0
    build_s: float = 0.0


@dataclasses.dataclass(frozen=True, slots=True)
class Bench:
    """The installation to measure, and the folders for its results and downloads."""

    fuzz: str
    output: pathlib.Path
    cache: Cache
    limit_s: float

    def measure(self, entry: Entry, step: str) -> Result:
        """Return the result of a step. A stored log is judged again instead of being repeated."""
        folder = self.output / entry.name
        checkout = Checkout(entry, folder / "project", self.cache, self.fuzz)
        stored, log = folder / f"{step}.json", folder / f"{step}.log"
        if not stored.exists():
            folder.mkdir(parents=True, exist_ok=True)
            if isinstance(entry, Upgrade):
                record = self._upgrade(entry, checkout, log)
            else:
                assert isinstance(entry, Bug)
                action = {"confirm": self._confirm, "gate": self._gate, "run": self._run}[step]
                record = action(entry, checkout, log)
            write_atomic(stored, json.dumps(record, indent=1).encode())
            shutil.rmtree(checkout.folder / "target", ignore_errors=True)  # Rust's large builds
        record = json.loads(stored.read_bytes())
        if step == "confirm":
            return Result(entry, step, Outcome.CONFIRMED)
        code = record["exit_code"]
        # Paths contain the entry's name, which must not match the symptom.
        output = log.read_text("utf-8", "replace").replace(str(folder), "")
        if not isinstance(entry, Bug):
            outcome = outcomes.of_upgrade(code)
        elif step == "gate":
            outcome = outcomes.of_gate(entry.symptom, code, output)
        else:
            outcome = outcomes.of_run(entry.symptom, code, output, record["unfixed"])
        return Result(entry, step, outcome, record["cpu_s"], record["build_s"])

    def _confirm(self, bug: Bug, checkout: Checkout, log: pathlib.Path) -> dict[str, Any]:
        seen = {}
        for state, expected in (("buggy", bug.wrong), ("fixed", bug.right), ("undone", bug.wrong)):
            if state == "undone":
                checkout.undo_fix(bug)
            else:
                checkout.create(bug.buggy if state == "buggy" else bug.fixed)
            witness = ("env", "PYTHONDONTWRITEBYTECODE=1", "sh", "-c", bug.witness)
            seen[state] = line = _metered(checkout, log, witness)["last_line"]
            if line != expected.strip():
                raise FarmError(f"the {state} code gives {line!r}, not {expected!r}: read {log}")
        return seen

    def _gate(self, bug: Bug, checkout: Checkout, log: pathlib.Path) -> dict[str, Any]:
        checkout.create(bug.fixed)
        checkout.undo_fix(bug)
        return _metered(checkout, log, (self.fuzz, *_GATE), self.limit_s)

    def _upgrade(self, upgrade: Upgrade, checkout: Checkout, log: pathlib.Path) -> dict[str, Any]:
        checkout.create(upgrade.older)
        checkout.upgrade(upgrade.older, upgrade.newer)
        return _metered(checkout, log, (self.fuzz, *_GATE), self.limit_s)

    def _run(self, bug: Bug, checkout: Checkout, log: pathlib.Path) -> dict[str, Any]:
        state = log.with_name("state")
        shutil.rmtree(state, ignore_errors=True)
        checkout.create(bug.buggy)
        home = ("--home", str(state))
        record = _metered(checkout, log, (self.fuzz, "run", bug.target, *_RUN, *home))
        checkout.create(bug.fixed)
        unfixed = []
        for crash in outcomes.crashes(bug.symptom, log.read_text("utf-8", "replace")):
            replay = (self.fuzz, "replay", crash, *home)
            if _metered(checkout, log.with_name(f"{crash}.log"), replay)["exit_code"] == 1:
                unfixed.append(crash)
        return {**record, "unfixed": unfixed}


def _metered(
    checkout: Checkout, log: pathlib.Path, words: tuple[str, ...], limit_s: float = _OTHER_LIMIT_S
) -> dict[str, Any]:
    """Run a command in the project, write its output to `log`, and return its figures."""
    wrappers = log.with_name("bin")
    wrappers.mkdir(exist_ok=True)
    (builds := wrappers / "builds.log").write_text("")
    for tool in filter(None, map(shutil.which, ("cargo", "go"))):
        wrapper = wrappers / pathlib.Path(tool).name
        wrapper.write_text(
            _TIMED_BUILD.format(tool=shlex.quote(tool), log=shlex.quote(f"{builds}"))
        )
        wrapper.chmod(0o755)

    def build_s() -> float:
        times = re.findall(r"(\d+)m([\d.]+)s", builds.read_text())
        return sum(60 * int(minutes) + float(seconds) for minutes, seconds in times)

    venv = checkout.cache.environment(checkout.entry)
    variables = {name: value for name, value in os.environ.items() if name != "FUZZ_HOME"}
    variables["PATH"] = os.pathsep.join((str(venv / "bin"), str(wrappers), os.environ["PATH"]))
    variables |= {
        "VIRTUAL_ENV": str(venv),
        "TZ": "UTC",
        "COLUMNS": "2000",
    }  # not the caller's terminal
    command = driver.Command(
        words, checkout.folder, variables, stop=farm_runs.STOP, reads_stdout=True
    )
    with log.open("wb", buffering=0) as file:
        used = driver.run(command, lambda _: limit_s + build_s(), lambda it: file.write(it + b"\n"))
    cpu_s = used.cpu_s - build_s()
    if used.stopped and cpu_s < limit_s - 1:  # an overloaded machine must not decide an outcome
        raise FarmError(f"the command used no CPU time for a minute: read {log}, and try again")
    code = None if used.stopped else used.exit_code
    return {"exit_code": code, "cpu_s": cpu_s, "build_s": build_s(), "last_line": used.last_line}
