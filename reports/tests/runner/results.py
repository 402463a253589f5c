"""The results of a workflow run, which are read from act's JSON log."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import re
import time
from typing import Any


@dataclasses.dataclass(slots=True)
class Step:
    """A step that ran, in the workflow or inside an action. Times are those of `time.time`."""

    name: str
    ids: tuple[str, ...]
    """The IDs of the enclosing steps and of this one. A step without an ID has its position."""
    started_s: float
    ended_s: float = 0.0
    passed: bool = False
    outputs: dict[str, str] = dataclasses.field(default_factory=dict)


@dataclasses.dataclass(slots=True)
class Job:
    """A job that ran, or one entry of its matrix."""

    name: str
    matrix: dict[str, Any]
    passed: bool = False
    summary: str = ""
    steps: list[Step] = dataclasses.field(default_factory=list, repr=False)
    lines: list[tuple[float, str]] = dataclasses.field(default_factory=list, repr=False)
    """The lines of the log, each with its time."""
    _has_error: bool = dataclasses.field(default=False, repr=False)

    @property
    def log(self) -> str:
        return "".join(f"{line}\n" for _, line in self.lines)

    @property
    def outputs(self) -> dict[str, str]:
        """Return the outputs of the workflow's own steps, such as fuzzfarm's action."""
        own = [step for step in self.steps if len(step.ids) == 1]
        return {name: value for step in own for name, value in step.outputs.items()}

    def step(self, name: str) -> Step | None:
        """Return the first step with this name or ID, or None if no such step ran."""
        return next((step for step in self.steps if name in (step.name, step.ids[-1])), None)

    def record(self, entry: dict[str, Any]) -> None:
        """Add an entry that act has just logged."""
        now_s, message = time.time(), entry["msg"].rstrip("\r\n")
        ids, command = tuple(entry.get("stepID", ())), entry.get("command")
        if message.startswith("LocalRepositoryCache"):
            return
        if command not in ("summary", "set-output"):
            self.lines.append((now_s, entry.get("raw", message).rstrip("\r\n")))
        if entry["level"] == "error" and not command and len(ids) <= 1:
            self._has_error = True
        if "jobResult" in entry:
            # After one entry of a matrix has failed, act reports the later ones as failed too.
            self.passed = not self._has_error if self.matrix else entry["jobResult"] == "success"
        if started := re.fullmatch(r"⭐ Run Main (.*)", message, re.DOTALL):
            self.steps.append(Step(started[1], ids, now_s))
        step = next((step for step in self.steps if step.ids == ids), None)
        if step is None or entry.get("stage") != "Main":
            return
        if "stepResult" in entry:
            step.ended_s, step.passed = now_s, entry["stepResult"] == "success"
        elif step.ended_s and step is not self.steps[-1]:
            return  # after a composite action, act repeats the summary and outputs of its last step
        elif command == "set-output":
            step.outputs[entry["name"]] = entry["arg"]
        elif command == "summary":
            self.summary += entry["content"]


@dataclasses.dataclass(slots=True)
class Run:
    """One run of a workflow."""

    id: int
    commit: str
    """The value of GITHUB_SHA, which is the merge commit for a pull request."""
    url: str
    pull_request: int | None
    jobs: dict[str, Job] = dataclasses.field(default_factory=dict)
    """The jobs that ran, by names such as `fuzz` and `fuzz (parser)`."""
    artifacts: dict[str, pathlib.Path] = dataclasses.field(default_factory=dict)
    """The zip file of each artifact."""
    messages: list[str] = dataclasses.field(default_factory=list, repr=False)
    """The lines of act's log that belong to no running job."""
    _has_error: bool = dataclasses.field(default=False, repr=False)

    @property
    def passed(self) -> bool:
        return not self._has_error and all(job.passed for job in self.jobs.values())

    @property
    def log(self) -> str:
        logs = [f"== run {self.id}, job {name}\n{job.log}" for name, job in self.jobs.items()]
        return "".join([*logs, *self.messages])

    def record(self, line: str, workflow: dict[str, Any]) -> None:
        """Add a line that act has just printed for this workflow."""
        entry = json.loads(line) if line.startswith("{") else {}
        name = _job_name(entry, workflow) if "jobID" in entry else ""
        if name and (entry.get("step") == "Set up job" or entry["level"] == "error"):
            self.jobs.setdefault(name, Job(name, entry["matrix"] or {}))
        if name in self.jobs:
            self.jobs[name].record(entry)
        else:
            self.messages.append(line)
            if entry.get("level") in ("error", "fatal") or line.startswith(
                ("panic:", "fatal error:")
            ):
                self._has_error = True


def _job_name(entry: dict[str, Any], workflow: dict[str, Any]) -> str:
    """Return the name that GitHub would show.

    act loses the order of a matrix's keys, so `name` comes first and the others are sorted.
    """
    declared = workflow["jobs"][entry["jobID"]].get("name", entry["jobID"])
    matrix = entry["matrix"] or {}
    if "matrix." in declared:
        expression = r"\$\{\{\s*matrix\.([\w-]+)\s*}}"
        return re.sub(expression, lambda found: str(matrix.get(found[1], "")), declared)
    values = [str(matrix[key]) for key in sorted(matrix, key=lambda key: key != "name")]
    return f"{declared} ({', '.join(values)})" if values else declared
