"""Runs a child process that loads a job, does one task with some inputs, and exits."""

from __future__ import annotations

import dataclasses
import pathlib
import subprocess
from collections.abc import Sequence
from typing import Any

from fuzzfarm.harness.failures.exit_cause import EXTERNAL, cause_of
from fuzzfarm.harness.jobs import strays
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.targets.support.processes import python_children


def prepared(
    job: Job, task: Sequence[str], inputs: Sequence[pathlib.Path], scratch: pathlib.Path
) -> tuple[Sequence[str], python_children.Options]:
    """Write the specification of a child, and return its command and its options."""
    paths = tuple(str(path.absolute()) for path in inputs)
    spec = dataclasses.replace(job.spec(scratch.absolute()), inputs=paths)
    spec.write(scratch / "spec.json")
    python = str(job.environment.python)
    command = early_start.command(task[0], str(scratch / "spec.json"), *task[1:], python=python)
    # A sandboxed child creates its own scratch folder, and test paths are relative to the working
    # directory. Both kinds of child therefore stay in the working directory.
    stays = spec.sandbox or spec.tests_project
    strays.expect()
    variables = early_start.variables(python) | spec.variables
    return command, {"env": variables, "cwd": None if stays else scratch, "process_group": 0}


def run(
    job: Job,
    task: Sequence[str],
    inputs: Sequence[pathlib.Path],
    scratch: pathlib.Path,
    limit_s: float,
) -> dict[str, Any] | None:
    """Return the child's answer, or None if the code under test ended it or exceeded `limit_s`.

    `task` is a module's full name, followed by its further arguments.
    Raise FarmError if the job cannot run.
    """
    command, options = prepared(job, task, inputs, scratch)
    try:
        ended = python_children.run(command, limit_s, **options)
    except subprocess.TimeoutExpired:  # a CPU timer cannot stop a sleeping input
        return None
    if ended.returncode < 0 and cause_of(ended.returncode) not in EXTERNAL:
        return None
    answer = answers.read(scratch)
    text = ended.stderr.strip()
    if answer is None and (ended.returncode < 0 or "Traceback" in text):  # and not `os._exit`
        raise RuntimeError(
            f"{job.name}: the process of {task[0]} ended unexpectedly: {text[-2000:]}"
        )
    return answer
