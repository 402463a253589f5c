"""The log, the JUnit report and the summary of a run in a public repository."""

from __future__ import annotations

import contextlib
import shlex
import sys
from collections.abc import Collection, Iterator, Mapping

from fuzzfarm.harness.events.events import CrashFound, RunStarted, from_json
from fuzzfarm.harness.output.console import Console
from fuzzfarm.harness.output.junit import Junit
from fuzzfarm.harness.revisions.gate.console import GateConsole
from fuzzfarm.harness.support import json_errors
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.privacy import ARCHIVE, FOLDER
from fuzzfarm.reports.action.public_events import LIVE, PublicLog


class PublicOutput:
    """A console that shows progress at once, and all else when the private crashes are known."""

    def __init__(self, inputs: ActionInputs) -> None:
        self._inputs = inputs
        self._console = GateConsole() if inputs.mode == "gate" else Console()
        self._is_running = False
        self.held: list[str] = []
        """The lines other than events that were printed after the run had started."""

    def receive(self, line: str) -> None:
        """Handle one line of the output of `fuzz run --json` or `fuzz gate --json`."""
        try:
            entry = from_json(line)
        except ValueError:
            if not json_errors.is_error(line):  # the same message follows as text
                (self.held.append if self._is_running else sys.stderr.write)(line)
            return
        self._is_running = True
        if isinstance(entry.event, LIVE):
            self._console.receive(entry)

    def finish(self, log: PublicLog) -> None:
        """Print the remaining events, and write the JUnit report."""
        junit = Junit(self._inputs.shown / "junit.xml")
        for entry in log.entries:
            junit.receive(entry)
            if not isinstance(entry.event, LIVE):
                with contextlib.suppress(OSError):  # a closed log must not lose the results
                    self._console.receive(entry)
        if not log.affected:
            sys.stderr.write("".join(self.held))


def advice(
    inputs: ActionInputs,
    log: PublicLog,
    environment: Mapping[str, str],
    seen_before: Collection[str],
) -> Iterator[str]:
    """Yield the lines that explain how the owner gets the private crashes of a run."""
    found = {it.event.crash: it.event for it in log.entries if isinstance(it.event, CrashFound)}
    missing = False
    for crash, job in log.private.items():
        archive = f"{FOLDER}/{crash}{ARCHIVE}"
        accepted = ", accepted" if found[crash].accepted else ""
        yield f"{crash} in {job} is private{accepted}: it may be a security bug."
        if crash in seen_before and not accepted:
            yield "  It was seen before, and fails each nightly run until it is fixed or accepted."
        if (inputs.kept / archive).exists():
            yield f"  Download the artifact {inputs.artifact}, and run:"
            yield f"  age -d -i KEY-FILE -o {crash}.tar kept/{archive}"
            yield f"  triage import {crash}.tar"
        else:
            missing = True
    if missing:
        commit = environment.get("GITHUB_SHA") or "the same commit"
        yield f"The details were not saved. To repeat the run, check out {commit} and run:"
        if (inputs.kept / "corpus").is_dir():
            yield f"  fuzz corpus pull kept/corpus  # from the artifact {inputs.artifact}"
        yield f"  {shlex.join(_command(inputs, log))}"
        if not environment.get("FUZZFARM_PUBLIC_KEY", "").strip():
            yield "Set the input public-key to get private crashes in encrypted form."


def _command(inputs: ActionInputs, log: PublicLog) -> list[str]:
    if inputs.mode == "gate":
        return ["fuzz", "gate", *inputs.select]
    budget = () if inputs.minutes is None else ("--minutes", f"{inputs.minutes:g}")
    seeds = (it.event.seed for it in log.entries if isinstance(it.event, RunStarted))
    return ["fuzz", "run", *inputs.select, *budget, "--seed", str(next(seeds, 0))]
