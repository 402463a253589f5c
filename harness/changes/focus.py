"""The changed lines as a worker knows them, and the tracer that finds those which an input runs."""

from __future__ import annotations

import collections
import json
import os
import pathlib
import sys
from collections.abc import Callable, Sequence
from types import CodeType, FrameType
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.support.unpatched import unpatched

FAR: Final = 99
"""The distance of an execution that comes nowhere near changed code."""
NEAR, CHANGED = 8.0, 16.0
"""The weights for entering a changed function, and for running a changed line."""


class Point(NamedTuple):
    """A statement that is changed, or that uses a changed constant, default or data file."""

    file: str
    line: int
    end: int
    scope: str


class Focus(NamedTuple):
    """The parts of a change that steer a search."""

    points: Sequence[Point]
    near: Sequence[tuple[str, str, int]]
    """The file and the name of functions, with the number of calls between them and a point."""
    texts: Sequence[str]
    numbers: Sequence[float]
    """The constants that the change adds or removes."""

    def write(self, path: pathlib.Path) -> None:
        """Write the file for `read`."""
        path.write_text(json.dumps(self), encoding="utf-8")


def read(path: str) -> Focus:
    """Read the file that `Focus.write` has written."""
    points, *others = json.loads(pathlib.Path(path).read_bytes())
    return Focus([Point(*it) for it in points], *others)


def lines_by_function(points: Sequence[Point]) -> dict[tuple[str, str], dict[int, list[int]]]:
    """Return the indexes of the points on each line, by the file and the name of their function."""
    functions: dict[tuple[str, str], dict[int, list[int]]] = {}
    for index, point in enumerate(points):
        lines = functions.setdefault((point.file, point.scope), {})
        for line in range(point.line, point.end + 1):
            lines.setdefault(line, []).append(index)
    return functions


def scope_of(code: CodeType) -> str:
    """Return the name of a function as `Point.scope` spells it."""
    return code.co_qualname.replace(".<locals>", "")


class RealPaths(dict[str, str]):
    """The path of each source file as `Point.file` spells it."""

    @unpatched
    def __missing__(self, file: str) -> str:
        return self.setdefault(file, os.path.realpath(file))


class Trace(NamedTuple):
    """The indexes of the points that an execution has run, and its least distance from any."""

    points: frozenset[int]
    distance: int
    positions: frozenset[int] = frozenset()
    """The values of `Tracer.position` at those points."""

    @property
    def weight(self) -> float:
        """The factor by which a search favours the input."""
        return (
            CHANGED if self.points else 1.0 if self.distance == FAR else NEAR / (1 + self.distance)
        )


def with_share(weights: Sequence[float], nearness: Sequence[float]) -> Sequence[float]:
    """Return the weights of inputs, so that those which run changed lines have at least half."""
    changed = sum(it for it, near in zip(weights, nearness, strict=True) if near >= CHANGED)
    if not 0 < changed < (others := sum(weights) - changed):
        return weights
    pairs = zip(weights, nearness, strict=True)
    return [it * others / changed if near >= CHANGED else it for it, near in pairs]


class Tracer:
    """A tracer of single executions. Only the functions with points report their lines."""

    def __init__(self, focus: Focus) -> None:
        self._lines = lines_by_function(focus.points)
        self._near: dict[str, dict[str, int]] = collections.defaultdict(dict)
        self._real = RealPaths()
        self.position: Callable[[], int] = int
        """A function that returns the part of the input that is running, such as a step."""
        for file, scope, distance in focus.near:
            self._near[file][scope] = distance

    def distance(self, code: Any) -> int:
        """Return the number of calls between a code object and changed code, or `FAR`."""
        near = self._near.get(self._real[code.co_filename])
        return near.get(scope_of(code), FAR) if near else FAR

    def trace(self, execute: Callable[[], object]) -> Trace:
        """Call a function, and return what it has run."""
        points, positions = set[int](), set[int]()
        least = FAR

        def called(frame: FrameType, _event: str, _argument: object) -> Any:
            nonlocal least
            least = min(least, distance := self.distance(frame.f_code))
            if distance:
                return None
            lines = self._lines[self._real[frame.f_code.co_filename], scope_of(frame.f_code)]

            def stepped(frame: FrameType, event: str, _argument: object) -> Any:
                if event == "line" and frame.f_lineno in lines:
                    points.update(lines[frame.f_lineno])
                    positions.add(self.position())
                return stepped

            return stepped

        before = sys.gettrace()
        sys.settrace(called)
        try:
            execute()
        finally:
            sys.settrace(before)
        return Trace(frozenset(points), least, frozenset(positions))
