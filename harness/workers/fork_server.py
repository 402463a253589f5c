"""A process that imports a subject once, and forks a worker for each job on it.

It starts blank and imports what an engine needs while the supervisor still plans; the first job
says which subject it is for. A request is one datagram on its socket, with the `number` of a job:
- `spec`, the path of its spec file, and `engine`, its worker module, with descriptors for events,
  statistics and log: load the job and fork a worker;
- `again`, the path of a file that says what changes: fork another worker, as the last one died.
Answers go to the events of the job: what its fork says itself, `died` (a new fork can go on), or
`ended`.

A process with threads cannot be forked. If a subject starts some, this process becomes the worker
of the job that it is for, unless others came from it before, and takes no more jobs; those that
cannot work here hear `apart`, and get a process of their own.
"""

from __future__ import annotations

import dataclasses
import gc
import importlib
import json
import os
import pathlib
import select
import signal
import socket
import threading
import traceback
from typing import Any, Final, NoReturn

from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.messages import Apart, Died, Ended
from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.targets.support import descriptors

MOST_BYTES: Final = 1 << 20
"""Size of the largest request, in bytes."""
BROKE: Final = 70


@dataclasses.dataclass(slots=True)
class _Job:
    engine: str
    spec: Any
    channel: Channel
    log_fd: int
    loaded: Any = None
    pid: int = 0

    def write_to_log(self) -> None:
        """Let stdout and stderr be those of this job."""
        for fd in (1, 2):
            os.dup2(self.log_fd, fd)

    def send_away(self) -> None:
        """Tell that the job cannot work in this process, nor in a fork of it."""
        self.channel.say(Apart())
        self.close()

    def close(self) -> None:
        """Give its descriptors back."""
        for fd in (self.spec.event_fd, self.spec.stats_fd, self.log_fd):
            os.close(fd)


class Prepared:
    """State of this process: its socket, and the jobs that it has."""

    def __init__(self, control: socket.socket) -> None:
        self._control = control
        self._takes = True
        """Whether requests are taken still."""
        self._jobs: dict[int, _Job] = {}
        self._forks: dict[int, int] = {}
        """Descriptor of a running fork → number of its job."""

    def serve(self) -> int:
        """Take requests and wait for forks until the supervisor is gone."""
        poller = select.poll()
        poller.register(self._control, select.POLLIN)
        while self._takes or self._forks:
            for fd, _ in poller.poll():
                if fd in self._forks or not self._takes:
                    poller.unregister(fd)
                    if fd in self._forks:
                        self._mourn(fd)
                    continue
                request, fds, _, _ = socket.recv_fds(self._control, MOST_BYTES, 3)
                if not request:
                    return 0
                forked = self._take(json.loads(request), fds)
                if forked is not None:
                    poller.register(forked, select.POLLIN)
        return 0

    def _take(self, request: dict[str, Any], fds: list[int]) -> int | None:
        """Fork a worker as asked; the descriptor that tells its end, or None if there is none."""
        number = request["number"]
        if "again" in request:
            job = self._jobs[number]
            told = json.loads(pathlib.Path(request["again"]).read_text(encoding="utf-8"))
            changes = {name: _frozen(value) for name, value in told.items()}
            job.spec = dataclasses.replace(job.spec, **changes)
        else:
            job = self._jobs[number] = _job(request, fds)
            job.write_to_log()
            job.loaded = self._load(job)
            if job.loaded is None:
                self._end(number, 0)
                return None
        return self._fork(number, job)

    def _load(self, job: _Job) -> Any:
        """What the job calls; a suite is collected once for all of its workers."""
        from fuzzfarm.harness.workers import lifecycle

        for other in self._jobs.values():
            if other.loaded is not None and other.loaded.suite is not None:
                return other.loaded
        return lifecycle.load(lifecycle.drive_of(job.engine), job.spec, job.channel)

    def _fork(self, number: int, job: _Job) -> int | None:
        if threading.active_count() > 1:
            if self._takes:
                self._send_away()
            if not self._forks:
                _work(job)
            del self._jobs[number]
            job.send_away()
            return None
        pid = os.fork()
        if pid == 0:
            self._become(job)
        job.pid = pid
        fd = descriptors.of_process(pid)
        self._forks[fd] = number
        return fd

    def _send_away(self) -> None:
        """Take no more requests; who sent one by now is told."""
        self._takes = False
        self._control.shutdown(socket.SHUT_RD)  # what was sent before can still be read
        while True:
            request, fds, _, _ = socket.recv_fds(self._control, MOST_BYTES, 3)
            if not request:
                return
            told = json.loads(request)
            job = self._jobs.pop(told["number"]) if "again" in told else _job(told, fds)
            job.send_away()

    def _become(self, job: _Job) -> None:
        """Leave everything that is not this job's, in the fork, and work."""
        os.setpgid(0, 0)
        limits.die_with_parent()
        self._control.close()
        for fd in self._forks:
            os.close(fd)
        for other in self._jobs.values():
            if other is not job:
                other.close()
        job.write_to_log()
        _work(job)

    def _mourn(self, fd: int) -> None:
        """A fork is gone: say how. After a death the job can go on in another one."""
        os.close(fd)
        number = self._forks.pop(fd)
        job = self._jobs[number]
        _, status = os.waitpid(job.pid, 0)
        code = os.waitstatus_to_exitcode(status)
        if code in (0, BROKE):
            self._end(number, code)
        else:
            job.channel.say(Died(code, job.pid))
        confinement.clean_up_after(job.pid)

    def _end(self, number: int, code: int) -> None:
        job = self._jobs.pop(number)
        job.channel.say(Ended(code))
        job.close()


def _job(request: dict[str, Any], fds: list[int]) -> _Job:
    from fuzzfarm.harness.protocol.spec import read

    events, stats, log = fds
    spec = dataclasses.replace(read(pathlib.Path(request["spec"])), event_fd=events, stats_fd=stats)
    return _Job(request["engine"], spec, Channel(events), log)


def _work(job: _Job) -> NoReturn:
    """Be the worker of the job to the end of this process."""
    from fuzzfarm.harness.workers import lifecycle

    code = 1
    try:
        signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
        code = lifecycle.work(lifecycle.drive_of(job.engine), job.spec, job.channel, job.loaded)
    except BaseException:  # it must not go on as the process that it was forked from
        traceback.print_exc()
    os._exit(code)


def _frozen(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value


def main(arguments: list[str]) -> int:
    """Serve the socket whose descriptor is the only argument."""
    limits.die_with_parent()
    limits.no_core_file()
    gc.disable()  # until a worker is ready: all that is made before stays anyway
    importlib.import_module("fuzzfarm.harness.engines.atheris.worker")
    from fuzzfarm.harness.instrumentation import sys_monitoring

    sys_monitoring.has_atheris()  # by importing it
    importlib.import_module("fuzzfarm.harness.sandbox.process")
    return Prepared(socket.socket(fileno=int(arguments[0]))).serve()
