"""A run as a function: `run(request)` yields events, and works from any thread.

Each run has a supervisor process of its own (`request_process`). A run imports the user's targets,
caches source digests and settings, handles signals and owns shared servers. In the caller's process
that state would be stale in a second run, and shared between concurrent ones.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import weakref
from collections.abc import Iterator, Mapping
from typing import Any, Final, Self

from fuzzfarm.harness.planning.project_python.interpreter import probe
from fuzzfarm.harness.planning.project_python.switch import variables_for
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.support.exit_status import InternalError
from fuzzfarm.targets.support import deadlines, temporary_folders
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children

__all__ = ["Run", "RunRequest", "run"]

POLL_S: Final = 0.02
"""Interval between two checks for new events."""
CLOSE_S: Final = deadlines.scaled(30.0)
"""The time that a stopped run has to shut down gracefully before it is killed."""
_NO_SIGPIPE: Final = getattr(socket, "MSG_NOSIGNAL", 0)
_CHUNK_BYTES: Final = 1 << 16
_PROGRAM: Final = """\
import sys
if (root := sys.argv.pop(1)) not in sys.path:
    sys.path.insert(0, root)
from {} import main
sys.exit(main())
"""
_ERRORS: Final[dict[int, type[Exception]]] = {
    FarmError.exit_code: FarmError,
    MissingError.exit_code: MissingError,
}


def run(request: RunRequest | Mapping[str, Any]) -> Run:
    """Start a run in the current directory and environment, and return an iterator of its events.

    Each event is a dictionary, equal to a line of `fuzz run --json`. The last one is `RunFinished`
    and has the `exit_code`. Raise FarmError if the request is invalid. Errors that are only found
    later, such as an unknown target, are raised by the iterator.
    """
    return Run(request if isinstance(request, RunRequest) else RunRequest.from_dict(request))


def _interpreter(request: RunRequest) -> tuple[str, dict[str, str] | None, str]:
    """Return the interpreter of a request, its variables, and the folder that has the farm."""
    python = None if request.python is None else probe(os.fspath(request.python))
    if python is None or python.is_current:
        return sys.executable, None, early_start.ROOT
    variables = variables_for(python)
    return python.executable, variables, variables["PYTHONPATH"].partition(os.pathsep)[0]


class Run(Iterator[dict[str, Any]]):
    """A run in progress, as an iterator of its events and as a context manager that closes it.

    Like a generator, it is also closed when the last reference to it is dropped.
    """

    def __init__(self, request: RunRequest) -> None:
        self._process = SupervisorProcess(request)
        self._finalizer = weakref.finalize(self, self._process.close)

    def __next__(self) -> dict[str, Any]:
        try:
            return self._process.next_event()
        except BaseException:
            self.close()
            raise

    def stop(self) -> None:
        """Ask the run to shut down gracefully, without waiting.

        The remaining events still arrive.
        """
        self._process.stop()

    def close(self) -> None:
        """Stop the run, wait until it has cleaned up, and discard the remaining events."""
        self._process.close()
        self._finalizer.detach()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()


class SupervisorProcess:
    """The caller's side of a supervisor process. Any thread may call its methods."""

    def __init__(
        self, request: RunRequest, module: str = "fuzzfarm.harness.runs.request_process"
    ) -> None:
        """Start the process, which calls the function `main` of `module`."""
        self._owner = os.getpid()
        self._lock = threading.RLock()  # a signal handler may interrupt the thread that holds it
        self._closed = threading.Event()
        self._offset = self._released = 0
        self._unread = bytearray()
        self._finished = False
        python, variables, root = _interpreter(request)
        with contextlib.ExitStack() as stack:
            self._events, self._log = map(host.memory_file, ("events", "log"))
            stack.callback(os.close, self._events)
            stack.callback(os.close, self._log)
            self._control, theirs = socket.socketpair()
            stack.enter_context(self._control)
            with theirs:
                passed = (theirs.fileno(), self._events)
                self._child = python_children.start(
                    [python, "-P", "-c", _PROGRAM.format(module), root, *map(str, passed)],
                    env=variables,
                    stdout=self._log,
                    stderr=self._log,
                    pass_fds=passed,
                    process_group=0,  # the caller decides what Ctrl-C means
                )
            with contextlib.suppress(ConnectionError):  # `next_event` reports the early exit
                self._control.sendall(f"{request.to_json()}\n".encode(), _NO_SIGPIPE)
            self._resources = stack.pop_all()

    def next_event(self) -> dict[str, Any]:
        """Wait for the next event. After the last one, raise the run's error or StopIteration."""
        while (record := self.poll()) is None:
            self._closed.wait(POLL_S)
        return record

    def poll(self) -> dict[str, Any] | None:
        """Do the same as `next_event`, but return None instead of waiting."""
        with self._lock:
            if self._closed.is_set():
                raise StopIteration
            code = self._child.poll()  # before reading, so that no last line is missed
            if (record := self._read()) is not None:
                if "error" in record and "event" not in record:
                    raise _ERRORS.get(record["exit_code"], InternalError)(record["error"])
                self._finished = record.get("event") == "RunFinished"
            elif code is not None:
                raise StopIteration if self._finished else self._death(code)
            return record

    def wait(self, timeout_s: float) -> bool:
        """Wait for the process to exit, and return whether it did so in time."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._child.wait(timeout_s)
        return self._child.returncode is not None

    def kill(self) -> None:
        """Kill the process. The events that it has written can still be read."""
        self._child.kill()
        self._child.wait()

    def stop(self) -> None:
        """Ask the supervisor process to shut down gracefully."""
        with contextlib.suppress(OSError):  # the socket is closed, so the run is over
            self._control.shutdown(socket.SHUT_WR)

    def close(self) -> None:
        """Stop the process, wait for it, and release its descriptors."""
        if os.getpid() != self._owner:  # a fork of the caller must not end the caller's run
            return
        with self._lock:
            if self._closed.is_set():
                return
            self.stop()
            try:
                self.wait(CLOSE_S)
            finally:
                if self._child.poll() is None:
                    os.killpg(self._child.pid, signal.SIGKILL)  # workers die with their parent
                self._closed.set()
                self._resources.close()
                if self._child.wait() < 0:
                    temporary_folders.sweep()

    def _read(self) -> dict[str, Any] | None:
        """Return the next line that the process has written, or None if none is complete."""
        while (end := self._unread.find(b"\n")) < 0:
            chunk = os.pread(self._events, _CHUNK_BYTES, self._offset)
            if not chunk:
                return None
            self._offset += len(chunk)
            self._release()
            self._unread += chunk
        record: dict[str, Any] = json.loads(self._unread[:end])
        del self._unread[: end + 1]
        return record

    def _release(self) -> None:
        """Free the memory of events that have been read, which would grow throughout a long run."""
        if (size := self._offset // _CHUNK_BYTES * _CHUNK_BYTES - self._released) > 0:
            host.release(self._events, self._released, size)
            self._released += size

    def _death(self, code: int) -> InternalError:
        """Return the error for a process that ended without a result."""
        start = max(0, os.fstat(self._log).st_size - _CHUNK_BYTES)
        printed = os.pread(self._log, _CHUNK_BYTES, start).decode(errors="replace")
        cause = f"was killed by signal {-code}" if code < 0 else f"exited with code {code}"
        return InternalError(
            f"the supervisor process {cause} before its run ended\n{printed}".rstrip()
        )
