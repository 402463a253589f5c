"""Gives jobs the recordings of their packages' tests, and runs the recorder's process."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.engines.programs import expectations
from fuzzfarm.harness.engines.programs.processes import call_recorder
from fuzzfarm.harness.engines.programs.recordings import (
    RecorderOutput,
    RecordingRequest,
    current_file,
)
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs import confinement, strays
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery import seed_settings
from fuzzfarm.targets.support import deadlines, progress
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import front_ends

GRACE_S: Final = deadlines.scaled(10.0)
"""The time beyond the limit of the tests, for starting and for importing them."""


@progress.phase("reading the tests and examples")
def applied(
    jobs: Sequence[Job], warn: Callable[[str], object], edited: Sequence[str] = ()
) -> list[Job]:
    """Return the jobs with their recordings, which are made unless the tests are unchanged.

    `edited` names the tests whose calls are marked if they pass; see `Wishes`.
    """
    files: dict[tuple[object, ...], str] = {}

    def with_recording(job: Job) -> Job:
        if not job.engine.capabilities.learns_from_tests or job.home is None or job.recording:
            return job
        key = (job.selected.subject.instrument, job.environment.python)
        if key not in files:
            folder = Home(job.home).recordings
            release = job.environment.version or "current"
            files[key] = current_file(request_of(job), folder, release, warn, edited)
        return dataclasses.replace(job, recording=files[key])

    return [with_recording(job) for job in jobs]


def request_of(job: Job) -> RecordingRequest:
    """Return the request to record a job's package, in that job's environment and sandbox."""
    record, seeds = functools.partial(_record, job), seed_settings.folders_of(job.selected)
    return RecordingRequest(job.selected.subject, job.subject_version, record, seeds)


class _Inquiry(NamedTuple):
    """A running recording, and the file of the earlier one that receives its answer."""

    recorder: _Recorder
    question: expectations.Question
    file: pathlib.Path


class Inquiries:
    """The recordings of the tests that name a failing callable. One runs at a time."""

    def __init__(self) -> None:
        self._running: _Inquiry | None = None
        self._answered: set[tuple[pathlib.Path, str]] = set()
        """The names whose tests have run, in case the answer could not be stored."""

    def is_expected(self, job: Job, data: bytes, failure: Failure) -> bool | None:
        """Return whether a test expects a failure, or None until `poll` reports an answer."""
        is_of_package = front_ends.is_of_package(job.selected.name)
        question = expectations.question_about(data, failure, is_of_package=is_of_package)
        if question is None or not job.recording:
            return False
        file = pathlib.Path(job.recording)
        answer = question.answer_in(file)
        if answer is not None or (file, question.word) in self._answered:
            return bool(answer)
        if self._running is None:
            task = question.task_for(job.selected.subject, job.subject_version)
            if task is None:
                self._answered.add((file, question.word))
                return False
            self._running = _Inquiry(_Recorder(job, task), question, file)
        return None

    def poll(self) -> bool:
        """Return whether a recording has just ended."""
        if self._running is None:
            return False
        recorder, question, file = self._running
        if recorder.is_running():
            return False
        self._running = None
        self._answered.add((file, question.word))
        with contextlib.suppress(OSError):
            question.add_to(file, recorder.close().data)
        return True

    def close(self) -> None:
        """End the recording that is running, if any."""
        if self._running is not None:
            self._running.recorder.close()
            self._running = None


def _record(job: Job, task: dict[str, Any]) -> RecorderOutput:
    left_s = max(round(job.deadline_s - time.monotonic()), 1)
    task = {**task, "seconds": min(task["seconds"], left_s)}
    title = f"recording the calls in the tests of {job.selected.subject.instrument[0]}"
    with progress.phase(title, task["seconds"] + GRACE_S):
        recorder = _Recorder(job, task)
        try:
            while recorder.is_running(wait_s=1.0):
                pass
        finally:
            output = recorder.close()
    return output


class _Recorder:
    """The recorder's process, in a job's environment and in an isolated sandbox."""

    def __init__(self, job: Job, task: dict[str, Any]) -> None:
        self._limit_s: float = task["seconds"] + GRACE_S
        self._end_s: float = time.monotonic() + self._limit_s
        with contextlib.ExitStack() as stack:
            self._scratch = scratch = stack.enter_context(temporary_folder("fuzzfarm-recording-"))
            spec = job.spec(scratch)
            spec = dataclasses.replace(
                spec, job=confinement.RECORDER, sandbox=confinement.isolated(spec.sandbox)
            )
            spec.write(scratch / "spec.json")
            (scratch / "task.json").write_text(json.dumps(task), encoding="utf-8")
            python = str(job.environment.python)
            files = (str(scratch / "spec.json"), str(scratch / "task.json"))
            strays.expect()
            self._child = python_children.start(
                early_start.command(call_recorder.__name__, *files, python=python),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env=early_start.variables(python) | spec.variables,
                cwd=None if spec.sandbox else scratch,
                process_group=0,
            )
            self._folder = stack.pop_all()

    def is_running(self, wait_s: float = 0.0) -> bool:
        """Return whether it has neither ended nor used its time. Waits for a CPU do not count."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._child.wait(wait_s)
            return False
        pid = self._child.pid
        forks_s = max(map(host.starved_s, host.children(pid)), default=0.0)
        return time.monotonic() < self._end_s + host.starved_s(pid) + forks_s

    def close(self) -> RecorderOutput:
        """End the process, and return what it has written."""
        problem = ""
        if self._child.poll() is None:
            problem = f"the tests were stopped after {self._limit_s:g} s"
        with self._folder:
            with contextlib.suppress(OSError):  # this also ends the servers that tests have left
                os.killpg(self._child.pid, signal.SIGKILL)
            self._child.wait()
            confinement.remove_folders(self._child.pid)
            file = self._scratch / call_recorder.RECORDING
            return RecorderOutput(file.read_bytes() if file.exists() else b"", problem)
