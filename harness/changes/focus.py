"""The changed lines as a worker knows them, and the tracer that finds those which an input runs."""

from __future__ import annotations

import collections
import json
import os
import pathlib
import sys
import traceback
from collections.abc import Callable, Sequence
from types import CodeType, FrameType
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.support.unpatched import unpatched

FAR: Final = 99
"""The distance of an execution that comes nowhere near changed code."""
NEAR, CHANGED = 8.0, 16.0
"""The weights for entering a changed function, and for running a changed line."""

Function = tuple[str, str]
"""The file and the scope of a function."""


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
    outermost: Sequence[Function] = ()
    """The changed functions that no other code mentions, so that only users can call them."""

    def write(self, path: pathlib.Path) -> None:
        """Write the file for `read`."""
        path.write_text(json.dumps(self), encoding="utf-8")


def read(path: str) -> Focus:
    """Read the file that `Focus.write` has written."""
    points, *others = json.loads(pathlib.Path(path).read_bytes())
    return Focus([Point(*it) for it in points], *others)


def lines_by_function(points: Sequence[Point]) -> dict[Function, dict[int, list[int]]]:
    """Return the indexes of the points on each line, by the file and the name of their function."""
    functions: dict[Function, dict[int, list[int]]] = {}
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
    functions: tuple[Function, ...] = ()
    """The functions of those points."""
    entered: tuple[Function, ...] = ()
    """The functions with any points that it has entered."""

    @property
    def weight(self) -> float:
        """The factor by which a search favours the input."""
        return (
            CHANGED if self.points else 1.0 if self.distance == FAR else NEAR / (1 + self.distance)
        )


def with_share(weights: Sequence[float], reached: Sequence[Sequence[Function]]) -> Sequence[float]:
    """Return the weights of inputs, given the functions whose changed lines each of them runs.

    Those functions get equal shares, which are at least half of the whole together.
    """
    totals: dict[Function, float] = collections.defaultdict(float)
    inputs = [*zip(weights, reached, strict=True)]
    for weight, functions in inputs:
        for function in functions if weight else ():
            totals[function] += weight
    if not totals:
        return weights
    others = sum(weight for weight, functions in inputs if not functions)
    share = max(others, sum(weights) - others) / len(totals)
    return [
        sum(share * weight / totals[key] for key in functions) if functions and weight else weight
        for weight, functions in inputs
    ]


class Tracer:
    """A tracer of single executions. Only the functions with points report their lines."""

    def __init__(self, focus: Focus) -> None:
        self._points = focus.points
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

    def function_of(self, code: CodeType) -> Function:
        """Return the file and the scope of a code object."""
        return self._real[code.co_filename], scope_of(code)

    def is_from_change(self, error: BaseException) -> bool:
        """Return whether a changed statement has raised an error, or has made the call that did."""
        return any(
            line in self._lines.get(self.function_of(frame.f_code), ())
            for frame, line in traceback.walk_tb(error.__traceback__)
        )

    def trace(self, execute: Callable[[], object]) -> Trace:
        """Call a function, and return what it has run."""
        points, positions = set[int](), set[int]()
        entered, least = set[Function](), FAR

        def called(frame: FrameType, _event: str, _argument: object) -> Any:
            nonlocal least
            least = min(least, distance := self.distance(frame.f_code))
            if distance:
                return None
            entered.add(function := self.function_of(frame.f_code))
            lines = self._lines[function]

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
        functions = sorted({(self._points[at].file, self._points[at].scope) for at in points})
        return Trace(
            frozenset(points), least, frozenset(positions), tuple(functions), tuple(sorted(entered))
        )
