"""Calls a function in a forked process, and brings back its result, exception and remarks."""

from __future__ import annotations

import contextlib
import ctypes
import inspect
import io
import os
import pickle
import select
import signal
import sys
import time
import traceback
from collections.abc import Callable
from typing import Any, Final, NoReturn, TypeVar

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation

T = TypeVar("T")
CLEAN_UP_S: Final = deadlines.scaled(10.0)
"""The seconds that an interrupted fork gets for its `finally` blocks."""
_STEP_S: Final = 0.1
_PR_SET_PDEATHSIG: Final = 1


class NoResult(Exception):
    """A fork ended without a result. `code` is its exit code, or None if it ran out of time."""

    def __init__(self, code: int | None) -> None:
        super().__init__(code)
        self.code = code


class ForkTraceback(Exception):
    """The traceback of an exception in a fork, as text."""


def call(function: Callable[[], T], seconds: float) -> T:
    """Return the result of `function` in a fork, or raise its exception. The fork ends with us."""
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(OSError, ValueError, AttributeError):
            stream.flush()
    with os.fdopen(host.memory_file("fork-result"), "r+b") as file:
        parent, (ended, alive) = os.getpid(), os.pipe()
        pid = os.fork()
        if pid == 0:
            _serve(function, parent, file)
        os.close(alive)
        code = None
        try:
            code = _await_exit(pid, ended, seconds)
        finally:
            if code is None:
                _end(pid, ended)
            os.close(ended)
        if code != 0 or not file.seek(0, os.SEEK_END):
            raise NoResult(code)
        file.seek(0)
        counts, result, error, text = pickle.load(file)
    remarks.merge(counts)
    if error is None:
        return result  # type: ignore[no-any-return]
    raise error from (None if isinstance(error, Violation | FarmError) else ForkTraceback(text))


def _await_exit(pid: int, ended: int, seconds: float) -> int | None:
    """Return the exit code, or None after `seconds`. This uses almost no CPU time."""
    poller = select.poll()
    poller.register(ended)
    while seconds > 0:
        began_s = time.monotonic()
        if poller.poll(1000 * _STEP_S):
            time.sleep(0.001)  # the process has closed its files, and is about to end
        found, status = os.waitpid(pid, os.WNOHANG)
        if found:
            return os.waitstatus_to_exitcode(status)
        for listener in waits.listeners:
            listener()
        seconds -= min(time.monotonic() - began_s, waits.LONGEST_STEP_S)
    return None


def _end(pid: int, ended: int) -> None:
    code = None
    with contextlib.suppress(ProcessLookupError, ChildProcessError):
        try:
            os.kill(pid, signal.SIGTERM)
            code = _await_exit(pid, ended, CLEAN_UP_S)
        finally:
            if code is None:
                os.kill(pid, signal.SIGKILL)
                os.waitpid(pid, 0)


def _serve(function: Callable[[], object], parent: int, file: io.BufferedRandom) -> NoReturn:
    code = 1
    try:
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
        if os.getppid() == parent:
            signal.set_wakeup_fd(-1)
            signal.signal(signal.SIGINT, lambda *_: None)  # the parent decides when to stop
            signal.signal(signal.SIGTERM, _terminate)
            waits.listeners.clear()  # they write to the parent's channel
            remarks.drain()
            file.write(_outcome(function))
            file.flush()
            code = 0
            sys.stdout.flush()
    finally:
        os._exit(code)


class _Terminated(BaseException):
    """The fork received SIGTERM."""


def _terminate(*_: object) -> NoReturn:
    signal.signal(signal.SIGTERM, lambda *_: None)
    raise _Terminated


def _outcome(function: Callable[[], object]) -> bytes:
    result = None
    error = None
    text = ""
    try:
        result = function()
    except _Terminated:
        os._exit(128 + signal.SIGTERM)
    except BaseException as raised:  # the parent raises it again
        error = raised
        text = traceback.format_exc()
    counts = remarks.drain()
    data = io.BytesIO()
    try:
        _Pickler(data).dump((counts, result, error, text))
        pickle.loads(data.getvalue())
    except Exception as problem:  # pickling can raise anything
        substitute = RuntimeError(repr(error) if error else f"the result is unusable: {problem}")
        return pickle.dumps((counts, None, substitute, text))
    return data.getvalue()


class _Pickler(pickle.Pickler):
    """A pickler that restores exceptions without their constructors, which take other arguments."""

    def reducer_override(self, value: object) -> Any:
        if isinstance(value, BaseException) and inspect.isfunction(type(value).__init__):
            return _bare_exception, (type(value), value.args), vars(value)
        return NotImplemented


def _bare_exception(kind: type[BaseException], arguments: tuple[object, ...]) -> BaseException:
    error = kind.__new__(kind)
    error.args = arguments
    return error
