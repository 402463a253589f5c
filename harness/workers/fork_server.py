"""The fork server: a process that imports a subject once and forks a worker for each job on it.

The server's first job determines its subject. A request on its socket is a size followed by JSON,
with the `number` of a job and one of these:

- `spec`, the path of the job's specification, and `engine`, its worker module, with descriptors for
  events, statistics and the log. The server loads the job and forks a worker.
- `again`, the path of a file with changes to the specification. The server forks a new worker to
  replace one that died.

Replies go to the job's event pipe: the worker's own messages, `Died` (a new fork can continue the
job) or `Ended`.

A process with threads or an open database cannot be forked safely. The server then stops
accepting jobs and becomes the worker of the current job, unless earlier forks are still running.
The test files of a project share a server, which collects them all at once (`Spec.test_files`).
Jobs that cannot run here, such as a file that fails in that collection, receive `Apart` and get
a process of their own.
"""

from __future__ import annotations

import contextlib
import dataclasses
import gc
import importlib
import json
import os
import pathlib
import select
import signal
import socket
import traceback
from typing import Any, Final, NoReturn

from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.protocol.channel import SIZE_BYTES, Channel
from fuzzfarm.harness.workers.protocol.messages import Apart, Died, Ended
from fuzzfarm.targets.support.platform import end_own_group, host
from fuzzfarm.targets.support.platform.interface import Exit

LOOK_MS: Final = 50
"""The time between two looks at the forks, if their exit does not wake this process."""
INTERNAL_ERROR: Final = 70


@dataclasses.dataclass(slots=True)
class _Job:
    engine: str
    spec: Any
    channel: Channel
    log_fd: int
    loaded: Any = None
    pid: int = 0

    def write_to_log(self) -> None:
        """Redirect stdout and stderr to this job's log."""
        for fd in (1, 2):
            os.dup2(self.log_fd, fd)

    def send_away(self) -> None:
        """Report that the job needs a process of its own, and close its descriptors."""
        self.channel.send(Apart())
        self.close()

    def close(self) -> None:
        """Close the job's descriptors."""
        for fd in (self.spec.event_fd, self.spec.stats_fd, self.log_fd):
            os.close(fd)


class ForkServer:
    """The state of the fork server: its socket, its jobs and its running forks."""

    def __init__(self, control: socket.socket) -> None:
        self._control = control
        self._is_accepting = True
        """Whether the server still accepts requests."""
        self._jobs: dict[int, _Job] = {}
        self._forks: dict[int, Exit] = {}
        """The exit of each running fork, by the number of its job."""
        self._suite: Any = None

    def serve(self) -> int:
        """Handle requests and reap forks until the supervisor closes the socket."""
        while self._is_accepting or self._forks:
            has_request = self._wait()
            for number in [number for number, end in self._forks.items() if end.wait(0)]:
                self._reap(number)
            if has_request:
                if (received := self._receive()) is None:
                    end_own_group()
                    return 0
                self._take(*received)
        return 0

    def _wait(self) -> bool:
        """Wait for a request or the possible exit of a fork, and return whether it is a request."""
        poller = select.poll()
        control = self._control.fileno() if self._is_accepting else None
        descriptors = [end.descriptor for end in self._forks.values()]
        for descriptor in (control, *descriptors):
            if descriptor is not None:
                poller.register(descriptor, select.POLLIN)
        # Some systems have no descriptor for the exit of a process, and need regular looks.
        timeout_ms = LOOK_MS if None in descriptors else None
        return any(ready == control for ready, _ in poller.poll(timeout_ms))

    def _receive(self) -> tuple[dict[str, Any], list[int]] | None:
        """Return the next request with its descriptors, or None if there is no further one."""
        with contextlib.suppress(BlockingIOError):
            size, fds, _, _ = socket.recv_fds(self._control, SIZE_BYTES, 3)
            if size:
                data = self._control.recv(int.from_bytes(size), socket.MSG_WAITALL)
                return json.loads(data), fds
        return None

    def _take(self, request: dict[str, Any], fds: list[int]) -> None:
        """Fork a worker for a request."""
        from fuzzfarm.harness.workers import lifecycle

        number = request["number"]
        if "again" in request:
            job = self._jobs[number]
            fields = json.loads(pathlib.Path(request["again"]).read_text(encoding="utf-8"))
            changes = {name: _frozen(value) for name, value in fields.items()}
            job.spec = dataclasses.replace(job.spec, **changes)
        else:
            job = self._jobs[number] = _job(request, fds)
            job.write_to_log()
            job.loaded = self._load(job)
            if job.loaded is None:
                self._end(number, 0)
                if job.spec.test_files:  # pytest cannot start again in this process
                    self._stop_accepting()
                return
            if job.spec.test_files and not lifecycle.is_served(job.spec, job.loaded):
                self._jobs.pop(number).send_away()
                return
        self._fork(number, job)

    def _load(self, job: _Job) -> Any:
        """Load the job's check and subject.

        A suite is collected only once for all of its jobs and workers.
        """
        from fuzzfarm.harness.workers import lifecycle

        if self._suite is not None:
            return self._suite
        loaded = lifecycle.load(lifecycle.drive_of(job.engine), job.spec, job.channel)
        if loaded is not None and loaded.suite is not None:
            self._suite = loaded
        return loaded

    def _fork(self, number: int, job: _Job) -> None:
        if not confinement.can_fork():
            if self._is_accepting:
                self._stop_accepting()
            if not self._forks:
                _work(job)  # this process becomes the worker, and does not return
            del self._jobs[number]
            job.send_away()
            return
        pid = os.fork()
        if pid == 0:
            self._become_worker(job)
        job.pid = pid
        self._forks[number] = host.exit_of(pid)

    def _stop_accepting(self) -> None:
        """Stop accepting requests, and answer those that are already queued with `Apart`."""
        self._is_accepting = False
        host.stop_receiving(self._control)
        while received := self._receive():
            fields, fds = received
            job = self._jobs.pop(fields["number"]) if "again" in fields else _job(fields, fds)
            job.send_away()
        self._control.close()

    def _become_worker(self, job: _Job) -> None:
        """In a new fork, close everything that belongs to other jobs, and run this job's worker."""
        os.setpgid(0, 0)
        limits.die_with_parent()
        self._control.close()
        for end in self._forks.values():
            end.close()
        for other in self._jobs.values():
            if other is not job:
                other.close()
        job.write_to_log()
        _work(job)

    def _reap(self, number: int) -> None:
        """Reap a fork that has exited and report its exit code.

        After a process crash, the job can continue in a new fork.
        """
        self._forks.pop(number).close()
        job = self._jobs[number]
        _, status = os.waitpid(job.pid, 0)
        code = os.waitstatus_to_exitcode(status)
        if code in (0, INTERNAL_ERROR):
            self._end(number, code)
        else:
            job.channel.send(Died(code, job.pid))
        confinement.clean_up_after(job.pid)

    def _end(self, number: int, code: int) -> None:
        job = self._jobs.pop(number)
        job.channel.send(Ended(code))
        job.close()


def _job(request: dict[str, Any], fds: list[int]) -> _Job:
    from fuzzfarm.harness.workers.protocol.spec import read

    events, stats, log = fds
    spec = dataclasses.replace(read(pathlib.Path(request["spec"])), event_fd=events, stats_fd=stats)
    return _Job(request["engine"], spec, Channel(events), log)


def _work(job: _Job) -> NoReturn:
    """Run the job's worker in this process, and exit when it finishes."""
    from fuzzfarm.harness.workers import lifecycle

    code = 1
    try:
        signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
        code = lifecycle.work(lifecycle.drive_of(job.engine), job.spec, job.channel, job.loaded)
    except BaseException:
        traceback.print_exc()
    finally:  # a fork must never return into the server's loop, even if a timer raises just now
        os._exit(code)


def _frozen(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value


def main(arguments: list[str]) -> int:
    """Serve the socket whose descriptor is the only argument."""
    limits.die_with_parent()
    limits.no_core_file()
    gc.disable()  # until a worker is ready; objects created before then live on anyway
    importlib.import_module("fuzzfarm.harness.engines.atheris.worker")
    from fuzzfarm.harness.workers.instrumentation import sys_monitoring

    sys_monitoring.has_atheris()  # called here because it imports atheris
    importlib.import_module("fuzzfarm.harness.sandbox.process")
    return ForkServer(socket.socket(fileno=int(arguments[0]))).serve()
