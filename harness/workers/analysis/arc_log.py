"""Logs the lines that coverage.py would lose: those of a fatal input, a server or a suite.

Each new step from one line to the next is written at once. Such a step is an arc of coverage.py,
which uses the negative first line of a function for its entry and its exit.
"""

from __future__ import annotations

import collections
import functools
import inspect
import json
import opcode
import os
import pathlib
import sys
import threading
from collections.abc import Callable, Container
from types import CodeType, FrameType
from typing import Any

_SUSPENDS = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
_YIELDS = (opcode.opmap["YIELD_VALUE"], opcode.opmap["RESUME"])
"""The instructions at which a generator is suspended. Python 3.13 points to the second."""
Tracer = Callable[[FrameType, str, Any], Any]


class Follower:
    """The arcs of one code object. `on_arc` receives the two lines of each new one."""

    def __init__(self, code: CodeType, on_arc: Callable[[int, int], object]) -> None:
        self._code, self._on_arc = code, on_arc
        self._suspends = bool(code.co_flags & _SUSPENDS)
        self._seen: set[tuple[int, int]] = set()

    def is_resumed(self, frame: FrameType) -> bool:
        """Return whether a frame that is being entered continues after `yield` or `await`."""
        return self._suspends and frame.f_lineno != self._code.co_firstlineno

    def follow(self, frame: FrameType) -> Tracer:
        """Return the trace function for a frame that is being entered."""
        seen, outside = self._seen, -self._code.co_firstlineno
        previous = frame.f_lineno if self.is_resumed(frame) else outside

        def on_line(frame: FrameType, event: str, _argument: object) -> Any:
            nonlocal previous
            if event == "line":
                line = frame.f_lineno
            elif event == "return" and self._code.co_code[frame.f_lasti] not in _YIELDS:
                line = outside
            else:
                return frame.f_trace
            if (previous, line) not in seen:
                self._on_arc(previous, line)
                seen.add((previous, line))
            previous = line
            return frame.f_trace  # naming this function would make a cycle for each call

        return on_line


def start(log: pathlib.Path, files: Container[str]) -> None:
    """Log the arcs in `files` from now on, in this thread and in new ones."""
    descriptor = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    followers: dict[int, Follower] = {}
    real_paths: dict[str, str] = {}

    def write(*arc: object) -> None:
        os.write(descriptor, f"{json.dumps(arc)}\n".encode())

    def on_call(frame: FrameType, _event: str, _argument: object) -> Tracer | None:
        code = frame.f_code
        if code.co_filename not in real_paths:
            name = code.co_filename
            real_paths[name] = name if name.startswith("<") else os.path.realpath(name)
        file = real_paths[code.co_filename]
        if file not in files:
            return None
        if id(code) not in followers:
            followers[id(code)] = Follower(code, functools.partial(write, file))
        return followers[id(code)].follow(frame)

    threading.settrace(on_call)
    sys.settrace(on_call)


def read(log: pathlib.Path) -> dict[str, list[tuple[int, int]]]:
    """Return the logged arcs of each file."""
    arcs = collections.defaultdict[str, list[tuple[int, int]]](list)
    for line in log.read_bytes().split(b"\n")[:-1]:  # the last line is empty or incomplete
        file, start, end = json.loads(line)
        arcs[file].append((start, end))
    return arcs
