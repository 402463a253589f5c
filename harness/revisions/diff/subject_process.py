"""Keeps a process with one version of the user's subject, and replaces it if an input ends it."""

from __future__ import annotations

import contextlib
import json
import os
import select
import signal
import subprocess
from collections.abc import Sequence
from typing import IO, Any, Final

from fuzzfarm.harness.jobs import single_task
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.exit_status import InternalError
from fuzzfarm.harness.workers.protocol.comparisons import Operation, Setup
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children, running
from fuzzfarm.targets.support.temporary_folders import temporary_folder

_PROGRAM: Final = "fuzzfarm.harness.workers.analysis.compared_version"
REPLY_S: Final = deadlines.scaled(60.0)
"""The wait for one reply, which may include the import. The process limits its inputs itself."""
MOST_ENDS: Final = 3
"""The number of times that inputs may end the process, or hang in it."""


class SubjectProcess:
    """One version of a subject. It starts with the first request, and must be closed."""

    def __init__(self, job: Job, setup: Setup) -> None:
        self._job = job
        self._setup = setup
        self._resources = contextlib.ExitStack()
        self._process: python_children.Child | None = None
        self._requests: IO[bytes]
        self._replies = -1
        self._unread = b""
        self._earlier_cpu_s = 0.0
        self.ends = 0
        """The number of inputs that have ended the process, or have hung in it."""

    @property
    def is_spent(self) -> bool:
        """Whether it takes no further requests."""
        return self.ends >= MOST_ENDS

    def cpu_s(self) -> float:
        """Return the CPU time of all its processes so far."""
        if self._process is None:
            return self._earlier_cpu_s
        pid = self._process.pid
        states = filter(None, map(host.status, [pid, *host.descendants(pid)]))
        return self._earlier_cpu_s + sum(state.cpu_s for state in states)

    def ask(self, operation: Operation, items: Sequence[object]) -> list[Any]:
        """Return a reply for each item until the process is spent, and None where it has ended.

        Raise InternalError for a bug in fuzzfarm.
        """
        replies: list[Any] = []
        while len(replies) < len(items) and not self.is_spent:
            if self._process is None:
                self._start()
            with contextlib.suppress(BrokenPipeError):  # reading shows the end, too
                request = json.dumps([operation, items[len(replies) :]])
                self._requests.write(request.encode() + b"\n")
                self._requests.flush()
            while len(replies) < len(items):
                message = self._receive()
                if "error" in message:
                    raise InternalError(message["error"])
                replies.append(message.get("reply"))
                if not message or message.get("is_last"):
                    self.ends += 1
                    self.close()
                    break
        return replies

    def ask_one(self, operation: Operation, item: object = None) -> Any:
        """Return the reply for one item, or None."""
        return next(iter(self.ask(operation, [item])), None)

    def close(self) -> None:
        """End the process. A further request starts a new one."""
        self._earlier_cpu_s = self.cpu_s()
        self._process = None
        self._unread = b""
        with contextlib.suppress(BrokenPipeError):
            self._resources.close()

    def _start(self) -> None:
        resources = self._resources
        scratch = resources.enter_context(temporary_folder("fuzzfarm-version-"))
        file = scratch / "setup.json"
        file.write_text(json.dumps(self._setup), "utf-8")
        their_requests, requests = os.pipe()
        self._replies, their_replies = os.pipe()
        self._requests = resources.enter_context(os.fdopen(requests, "wb"))
        resources.callback(os.close, self._replies)
        theirs = (their_requests, their_replies)
        task = [_PROGRAM, *map(str, theirs)]
        try:
            command, options = single_task.prepared(self._job, task, [file], scratch)
            options |= {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
            options["pass_fds"] = theirs
            self._process = python_children.start(command, **options)
        finally:
            for descriptor in theirs:
                os.close(descriptor)
        resources.callback(_end, self._process)

    def _receive(self) -> dict[str, Any]:
        """Return the next message, or an empty one if the process has ended or is silent."""
        while b"\n" not in self._unread:
            poller = select.poll()
            poller.register(self._replies, select.POLLIN)
            if not poller.poll(REPLY_S * 1000) or not (data := os.read(self._replies, 1 << 16)):
                return {}
            self._unread += data
        line, _, self._unread = self._unread.partition(b"\n")
        try:
            return dict(json.loads(line))
        except (ValueError, TypeError):  # the code under test can write to any descriptor
            return {}


def _end(process: python_children.Child) -> None:
    running.send([process.pid, *host.descendants(process.pid)], signal.SIGKILL)
    process.wait()
