"""Logs the lines that coverage.py would lose: those of a fatal input, and of a server.

Each new step from one line to the next is written at once. Such a step is an arc of coverage.py,
which uses the negative first line of a function for its entry and its exit.
"""

from __future__ import annotations

import collections
import inspect
import json
import opcode
import os
import pathlib
import sys
import threading
from collections.abc import Callable, Container
from types import FrameType
from typing import Any

_SUSPENDS = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
_YIELD = opcode.opmap["YIELD_VALUE"]
_Tracer = Callable[[FrameType, str, Any], Any]


def start(log: pathlib.Path, files: Container[str]) -> None:
    """Log the arcs in `files` from now on, in this thread and in new ones."""
    descriptor = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    seen: set[tuple[str, int, int]] = set()
    real_paths: dict[str, str] = {}

    def on_call(frame: FrameType, _event: str, _argument: object) -> _Tracer | None:
        code = frame.f_code
        if code.co_filename not in real_paths:
            name = code.co_filename
            real_paths[name] = name if name.startswith("<") else os.path.realpath(name)
        file = real_paths[code.co_filename]
        outside = -code.co_firstlineno
        is_resumed = code.co_flags & _SUSPENDS and frame.f_lineno != code.co_firstlineno
        previous = frame.f_lineno if is_resumed else outside

        def on_line(frame: FrameType, event: str, _argument: object) -> _Tracer:
            nonlocal previous
            if event == "line" or (event == "return" and code.co_code[frame.f_lasti] != _YIELD):
                arc = file, previous, frame.f_lineno if event == "line" else outside
                previous = arc[2]
                if arc not in seen:
                    seen.add(arc)
                    os.write(descriptor, f"{json.dumps(arc)}\n".encode())
            return on_line

        return on_line if file in files else None

    threading.settrace(on_call)
    sys.settrace(on_call)


def read(log: pathlib.Path) -> dict[str, list[tuple[int, int]]]:
    """Return the logged arcs of each file."""
    arcs = collections.defaultdict[str, list[tuple[int, int]]](list)
    for line in log.read_bytes().split(b"\n")[:-1]:  # the last line is empty or incomplete
        file, start, end = json.loads(line)
        arcs[file].append((start, end))
    return arcs
