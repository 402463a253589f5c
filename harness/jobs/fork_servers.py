"""Controls fork servers: processes that import a subject once and fork a worker for each job."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import shlex
import signal
import socket
import subprocess
from collections.abc import Hashable, Iterable
from typing import TYPE_CHECKING, Any

from fuzzfarm.harness.jobs import confinement, strays
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.workers.protocol.channel import SIZE_BYTES
from fuzzfarm.harness.workers.protocol.messages import Apart, Begun, Ended, Message
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.targets.discovery.pytest_settings import ROOT_FILES
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children, running
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.toolkit.kinds import spelled

if TYPE_CHECKING:
    from fuzzfarm.harness.jobs.plan import Job
    from fuzzfarm.harness.jobs.worker import Begin
    from fuzzfarm.targets.support.platform.interface import Exit

_MODULE = "fuzzfarm.harness.workers.fork_server"


class ForkServerProcess:
    """A fork server, which starts without a job. `variables` are added to its environment."""

    def __init__(self, python: str, variables: dict[str, str] | None = None) -> None:
        self._control, theirs = socket.socketpair()
        self._log_fd: int | None = host.memory_file("log")
        self._number = 0
        with theirs:
            self._process = python_children.start(
                early_start.command(_MODULE, str(theirs.fileno()), python=python),
                tag=strays.tag(),
                env=early_start.variables(python) | (variables or {}),
                stdout=self._log_fd,
                stderr=self._log_fd,
                pass_fds=[theirs.fileno()],
                process_group=0,
            )
        self.pid = self._process.pid

    def poll(self) -> int | None:
        """Return the exit code as `subprocess.Popen` does, or None while the process is running."""
        return self._process.poll()

    def fork(self, module: str, spec: pathlib.Path, fds: tuple[int, int, int]) -> Fork:
        """Fork a worker for the job in the file `spec`, with descriptors for events, stats and log.

        Raise ConnectionError if the fork server accepts no more jobs.
        """
        self._number += 1
        try:
            self.ask({"number": self._number, "engine": module, "spec": str(spec)}, fds)
        except ConnectionError:
            if self._number > 1:
                raise
            # The fork server failed at startup. `Fork.poll` reports that as the end of the worker.
        return Fork(self, self._number, spec.with_name("log.txt"))

    def ask(self, request: dict[str, Any], fds: tuple[int, ...] = ()) -> None:
        """Send a request; see `fuzzfarm.harness.workers.fork_server`."""
        data = json.dumps(request).encode()
        socket.send_fds(self._control, [len(data).to_bytes(SIZE_BYTES) + data], fds)

    def early_words(self) -> bytes:
        """Return the output from before the first job, which explains a failure to start."""
        return b"" if self._log_fd is None else os.pread(self._log_fd, 1 << 20, 0)

    def close(self) -> None:
        """Kill the fork server and all of its forks."""
        running.send_group(self.pid, signal.SIGKILL)
        self._process.wait()
        confinement.remove_folders(self.pid)
        self._control.close()
        if self._log_fd is not None:
            os.close(self._log_fd)
            self._log_fd = None


class Fork:
    """A forked worker process, with an interface like that of `subprocess.Popen`.

    Its state is learned from the messages that are passed to `receive`. `pid` is 0 until it exists.
    """

    def __init__(self, prepared: ForkServerProcess, number: int, log: pathlib.Path) -> None:
        self.pid = 0
        self._log = log
        self._prepared = prepared
        self._number = number
        self._code: int | None = None
        self._exit: Exit | None = None

    def receive(self, message: Message) -> None:
        """Update the state of the process from a message."""
        match message:
            case Begun(pid=pid):
                self._forget()
                self.pid = pid
                with contextlib.suppress(ProcessLookupError):  # a later message reports its exit
                    self._exit = host.exit_of(self.pid)
            case Ended(code=code):
                self._code = code
            case Apart():  # the fork server accepts no more jobs
                self._code = 0

    def request(self, line: bytes) -> None:
        """Ask the fork server to fork this worker again, with the JSON settings in `line`."""
        path = self._log.with_name("again.json")  # it may not fit into the socket's buffer
        path.write_bytes(line)
        try:
            self._prepared.ask({"number": self._number, "again": str(path)})
        except ConnectionError:
            self._code = 0  # the fork server has exited, or accepts no more requests

    def poll(self) -> int | None:
        """Return the exit code of the worker or of its fork server, or None while both run."""
        if self._code is None:
            self._code = self._prepared.poll()
            if self._code is not None and not self.pid:
                with self._log.open("ab") as log:
                    log.write(masking.for_log(self._prepared.early_words()))
        return self._code

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the worker to end, and return its exit code, or 0 if that is not known yet.

        Raise subprocess.TimeoutExpired on timeout.
        """
        if self._exit is not None and not self._exit.wait(timeout):
            raise subprocess.TimeoutExpired("a worker", timeout or 0.0)
        return self.poll() or 0

    def close(self) -> None:
        """Release the process descriptor. If the worker is not forked yet, kill its fork server."""
        if not self.pid and self.poll() is None:
            self._prepared.close()
        self._forget()

    def _forget(self) -> None:
        if self._exit is not None:
            self._exit.close()
            self._exit = None


def subject_of(job: Job) -> Hashable:
    """Return a key that is equal for all jobs that can share a fork server."""
    found = job.selected.found
    subject = job.selected.subject_name
    permissions = job.selected.check.permissions  # a process cannot leave its sandbox
    engines = job.engine.name, job.usual_engine.name
    # The options of a sanitizer's runtime are fixed when the process starts.
    interpreter = job.environment.python, job.environment.builds, tuple(job.variables.values())
    return interpreter, engines, found.module, subject, found.sys_path, permissions


class ForkServers:
    """The fork servers of a run: one for each subject, engine and interpreter."""

    def __init__(self, jobs: Iterable[Job] = (), *, apart: bool = False) -> None:
        """With `apart`, give each job its own fork server, so that jobs share no state.

        The test files among `jobs` share a server regardless. Its state does not depend on the
        order in which they start.
        """
        self._apart = apart
        self._of: dict[Hashable, ForkServerProcess] = {}
        self._all: list[ForkServerProcess] = []
        self._groups = suite_groups_of(jobs)
        self._collected: dict[str, tuple[str, ...]] = {}
        """The files that were collected together for the latest worker of each job."""

    def group_of(self, job: Job) -> tuple[str, ...]:
        """Return the test files of the jobs that share a server with this one, if there are any."""
        return self._groups.get(job.selected.name, ())

    def test_files(self, job: Job, *, continues: bool = False) -> tuple[str, ...]:
        """Return the files that are collected together for the job's next worker, if there are any.

        A job that has to start again gets its own server, because another file may be the cause.
        One that `continues` after a regular end returns to its server.
        """
        if not continues:
            is_alone = job.name in self._collected or job.uninstrumented
            self._collected[job.name] = () if is_alone else self.group_of(job)
        return self._collected[job.name]

    def begin(self, job: Job, test_files: tuple[str, ...] = ()) -> Begin | None:
        """Return the function that forks a worker for the job, or None if its engine cannot
        fork."""
        if job.engine.forking is None:
            return None
        module = job.engine.forking.module
        own = (subject_of(job), job.name if self._apart else "", job.uninstrumented)
        subject = test_files or own
        python = str(job.environment.python)

        def begin(spec: pathlib.Path, fds: tuple[int, int, int]) -> Fork:
            if subject in self._of:
                with contextlib.suppress(ConnectionError):  # it accepts no more jobs, or has exited
                    return self._of[subject].fork(module, spec, fds)
                if test_files:  # collecting all files for each job would take quadratic time
                    dataclasses.replace(read(spec), test_files=()).write(spec)
                    return start(own, spec, fds)
            return start(subject, spec, fds)

        def start(key: Hashable, spec: pathlib.Path, fds: tuple[int, int, int]) -> Fork:
            prepared = self._of[key] = ForkServerProcess(python, job.variables)
            self._all.append(prepared)
            return prepared.fork(module, spec, fds)

        return begin

    def close(self) -> None:
        """Kill all fork servers."""
        for prepared in self._all:
            prepared.close()


# Each test file of a project is a job. Starting pytest and importing the project for each of them
# would take longer than their tests.
def suite_groups_of(jobs: Iterable[Job]) -> dict[str, tuple[str, ...]]:
    """Return the test files to collect together, by the name of each selection that shares them.

    pytest must choose the same root and settings for a group as for each of its files, because the
    names of tests depend on that. A job with options for pytest is collected by itself.
    """
    groups = collections.defaultdict[Hashable, dict[str, str]](dict)
    for job in jobs:
        file = file_of(job.selected.subject_name) if job.engine.capabilities.tests_project else None
        if file is not None and (root := _root_of(file)) is not None:
            key = (root, job.engine.name, job.environment, tuple(job.variables.values()))
            groups[key][job.selected.name] = file
    shared = (group for group in groups.values() if len(group) > 1)
    return {name: tuple(group.values()) for group in shared for name in group}


def file_of(subject: str) -> str | None:
    """Return the test file that a suite consists of, or None if it has other arguments."""
    try:
        [word] = shlex.split(spelled(subject).argument)
    except ValueError:
        return None
    return word if word.endswith(".py") and pathlib.Path(word).is_file() else None


def _root_of(file: str) -> pathlib.Path | None:
    """Return a folder that is the same for files with the same root, or None if that is unclear."""
    path, start = pathlib.Path(file).absolute(), pathlib.Path.cwd()
    if ".." in path.parts:
        path = path.resolve()
    for folder in path.parents:
        if any((folder / name).is_file() for name in ROOT_FILES):
            return folder
    return start if path.is_relative_to(start) else None
