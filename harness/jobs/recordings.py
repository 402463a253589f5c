"""Gives jobs the recordings of their packages' tests, and runs the recorder's process."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.programs.processes import call_recorder
from fuzzfarm.harness.engines.programs.recordings import (
    RecorderOutput,
    RecordingRequest,
    current_file,
)
from fuzzfarm.harness.jobs import confinement, strays
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support import deadlines, progress
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.temporary_folders import temporary_folder

GRACE_S: Final = deadlines.scaled(10.0)
"""The time beyond the limit of the tests, for starting and for importing them."""


@progress.phase("reading the tests and examples")
def applied(
    jobs: Sequence[Job], warn: Callable[[str], object], edited: Sequence[str] = ()
) -> list[Job]:
    """Return the jobs with their recordings, which are made unless the tests are unchanged.

    `edited` names the tests whose calls are marked if they pass; see `Suite`.
    """
    files: dict[tuple[object, ...], str] = {}

    def with_recording(job: Job) -> Job:
        if not job.engine.capabilities.learns_from_tests or job.home is None or job.recording:
            return job
        key = (job.selected.subject.instrument, job.environment.python)
        if key not in files:
            folder, release = Home(job.home).recordings, job.environment.version or "current"
            files[key] = current_file(request_of(job), folder, release, warn, edited)
        return dataclasses.replace(job, recording=files[key])

    return [with_recording(job) for job in jobs]


def request_of(job: Job) -> RecordingRequest:
    """Return the request to record a job's package, in that job's environment and sandbox."""
    return RecordingRequest(
        job.selected.subject, job.subject_version, functools.partial(_record, job)
    )


def _record(job: Job, task: dict[str, Any]) -> RecorderOutput:
    left_s = max(round(job.deadline_s - time.monotonic()), 1)
    task = {**task, "seconds": min(task["seconds"], left_s)}
    limit_s = task["seconds"] + GRACE_S
    title = f"recording the calls in the tests of {job.selected.subject.instrument[0]}"
    with progress.phase(title, limit_s), temporary_folder("fuzzfarm-recording-") as scratch:
        spec = job.spec(scratch)
        spec = dataclasses.replace(spec, sandbox=confinement.isolated(spec.sandbox))
        spec.write(scratch / "spec.json")
        (scratch / "task.json").write_text(json.dumps(task), encoding="utf-8")
        python = str(job.environment.python)
        files = (str(scratch / "spec.json"), str(scratch / "task.json"))
        strays.expect()
        child = python_children.start(
            early_start.command(call_recorder.__name__, *files, python=python),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env=early_start.variables(python) | spec.variables,
            cwd=None if spec.sandbox else scratch,
            process_group=0,
        )
        problem = ""
        try:
            if not _ends_within(child, limit_s):
                problem = f"the tests were stopped after {limit_s:g} s"
        finally:
            with contextlib.suppress(OSError):  # this also ends the servers that tests have left
                os.killpg(child.pid, signal.SIGKILL)
            child.wait()
            confinement.remove_folders(child.pid)
        confinement.new_attempts()  # the recording names the callables that made them
        file = scratch / call_recorder.RECORDING
        if not file.exists():
            return RecorderOutput(b"", problem)
        return RecorderOutput(file.read_bytes(), problem)


def _ends_within(recorder: python_children.Child, limit_s: float) -> bool:
    """Wait for the recorder. The time for which it or its forks wait for a CPU does not count."""
    end_s = time.monotonic() + limit_s
    while recorder.poll() is None:
        forks_s = max(map(host.starved_s, host.children(recorder.pid)), default=0.0)
        left_s = end_s + host.starved_s(recorder.pid) + forks_s - time.monotonic()
        try:
            recorder.wait(max(left_s, 1.0))
        except subprocess.TimeoutExpired:
            if left_s <= 0:
                return False
    return True
