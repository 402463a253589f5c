"""Connects to a child process that runs another version of the code under test.

Two versions of one package cannot share a process. The child imports its version once, and answers
requests in a fork, which it replaces after a hang or a crash. It ends when its pipe is closed.
If the import starts threads, the importer answers by itself, and its replacement imports again.
"""

from __future__ import annotations

import contextlib
import marshal
import mmap
import os
import select
import signal
import subprocess
import sys
import traceback
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children, threads

START_S = deadlines.scaled(60.0)
GRACE_S = deadlines.scaled(10.0)
"""The wall-clock seconds for the child's imports, and those beyond the limit of a request."""
_GREETING, _REPLY, _REFUSAL, _END = range(4)
_CLOSED = 97
_DONE = 98
_BROKEN = 99
"""The exit codes of a fork that the code under test has not ended."""


class Ended(NamedTuple):
    """The answer to a request that has ended the fork, such as `SIGSEGV` or `exit code 1`."""

    cause: str

    @property
    def is_late(self) -> bool:
        """Whether the request has exceeded its time limit."""
        return self.cause in (signal.SIGALRM.name, signal.SIGVTALRM.name)


class OtherVersion:
    """The parent's end of the connection. One request at a time may wait for its answer."""

    def __init__(
        self, command: Sequence[str], variables: Mapping[str, str], **options: Any
    ) -> None:
        """Start the child. `answer` first returns None, once the child has imported the code."""
        pipe = subprocess.PIPE
        self._child = python_children.start(
            command, stdin=pipe, stdout=pipe, env=variables, **options
        )
        assert self._child.stdin is not None, "it is a pipe"
        assert self._child.stdout is not None, "it is a pipe"
        self._requests = self._child.stdin.fileno()
        self._replies = self._child.stdout.fileno()
        self._limit_s = START_S
        self._import_s = 0.0
        """The further time for each answer of a child that may have to import the code again."""
        self.pid = self._child.pid

    def ask(self, request: Any, limit_s: float, *, is_last: bool = False) -> None:
        """Send built-in data. With `is_last`, the next request gets a new fork."""
        self._limit_s = limit_s
        with contextlib.suppress(BrokenPipeError):  # `answer` reports it
            _send(self._requests, (request, limit_s, is_last))

    def has_answered(self) -> bool:
        """Return whether `answer` would return at once."""
        return bool(select.select([self._replies], [], [], 0)[0])

    def answer(self) -> Any:
        """Return the answer or `Ended`. Raise FarmError if the child cannot go on."""
        # Counting short waits ignores the time for which this process is paused.
        waits = range(int(self._limit_s + self._import_s + GRACE_S))
        is_ready = any(select.select([self._replies], [], [], 1)[0] for _ in waits)
        message = _receive(self._replies) if is_ready else None
        if message is None:
            raise MissingError("its process has stopped answering")
        kind, content = message
        if kind == _GREETING:
            can_fork = content
            self._import_s = 0.0 if can_fork else START_S
            return None
        if kind == _REFUSAL:
            reason, exit_code = content
            if exit_code == MissingError.exit_code:
                raise MissingError(reason)
            raise FarmError(reason)
        return Ended(content) if kind == _END else content

    def close(self) -> None:
        """End the child."""
        self._child.kill()
        for pipe in (self._child.stdin, self._child.stdout):
            pipe.close() if pipe else None
        self._child.wait()


def variables_for(python: str, inherited: Mapping[str, str]) -> dict[str, str]:
    """Return the environment for a child. It keeps the hash seed, so that sets have one order."""
    is_same = python == sys.executable
    return {key: it for key, it in inherited.items() if is_same or key != "PYTHONPATH"}


def serve(
    answer: Callable[[Any], Any],
    *,
    load: Callable[[], object] = lambda: None,
    begin: Callable[[], object] = lambda: None,
) -> None:
    """Send a greeting, and answer requests until their pipe is closed.

    `load` imports the code under test. It is called in a fork, so that a process without threads
    always remains. `begin` is called in each process that answers.
    """
    # The code under test must neither read the requests nor print between the answers.
    requests = os.dup(0)
    replies = os.dup(1)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    is_first = True
    is_loaded = mmap.mmap(-1, 1)  # an import that ends its process must not be repeated forever

    def answer_all() -> int:
        begin()
        return _answer_all(requests, replies, answer)

    def load_and_answer() -> int:
        try:
            load()
        except FarmError as error:
            _send(replies, (_REFUSAL, (str(error), error.exit_code)))
            return _CLOSED
        is_loaded[0] = True
        can_fork = threads.is_single_threaded()
        if is_first:
            _send(replies, (_GREETING, can_fork))
        if not can_fork:
            return answer_all()
        while _report_end(replies, _run_in_fork(answer_all)):
            pass
        return _CLOSED

    while True:
        is_loaded[0] = False
        code = _run_in_fork(load_and_answer)
        if not is_loaded[0] or not _report_end(replies, code):
            return
        is_first = False


def _run_in_fork(function: Callable[[], int]) -> int:
    """Call a function in a fork that exits with its result, and return the exit code."""
    if (pid := os.fork()) == 0:
        try:
            host.die_with_parent()
            os._exit(function())
        except BrokenPipeError:
            os._exit(_CLOSED)
        except BaseException:  # a fork must never return into its parent's loop
            traceback.print_exc()
            os._exit(_BROKEN)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def _report_end(replies: int, code: int) -> bool:
    """Report a fork that the code under test has ended, and return whether another is needed."""
    if code in (_CLOSED, _BROKEN):
        return False
    if code != _DONE:
        cause = signal.Signals(-code).name if code < 0 else f"exit code {code}"
        _send(replies, (_END, cause))
    return True


def _answer_all(requests: int, replies: int, answer: Callable[[Any], Any]) -> int:
    signal.signal(signal.SIGALRM, signal.SIG_DFL)  # this also ends a hang in native code
    pid = os.getpid()
    while message := _receive(requests):
        request, limit_s, is_last = message
        signal.setitimer(signal.ITIMER_REAL, limit_s)
        try:
            reply = _REPLY, answer(request)
        except FarmError as error:
            reply = _REFUSAL, (str(error), error.exit_code)
        signal.setitimer(signal.ITIMER_REAL, 0)
        if os.getpid() != pid:  # the code under test has forked
            break
        _send(replies, reply)
        if is_last:
            return _DONE
    return _CLOSED


def _send(fd: int, message: Any) -> None:
    data = marshal.dumps(message)
    rest = memoryview(len(data).to_bytes(8) + data)
    while rest:
        rest = rest[os.write(fd, rest) :]


def _receive(fd: int) -> Any:
    """Return the next message, or None if the pipe was closed."""
    data = _read(fd, int.from_bytes(_read(fd, 8)))
    return marshal.loads(data) if data else None


def _read(fd: int, size: int) -> bytes:
    parts = bytearray()
    while len(parts) < size:
        if not (part := os.read(fd, size - len(parts))):
            return b""
        parts += part
    return bytes(parts)
