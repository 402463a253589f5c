"""Lists the branches and rejections that properties miss, with other inputs that reach them."""

from __future__ import annotations

import ast
import collections
import pathlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.measurement.blockers.conditions import MAX_CODE
from fuzzfarm.harness.measurement.blockers.results import Missed, MissedBranch, Origin, Rejection
from fuzzfarm.harness.measurement.blockers.source import is_copy, last_line, short_path
from fuzzfarm.harness.measurement.blockers.symbols import MeasuredScope
from fuzzfarm.targets.support.libraries import coverage_internals
from fuzzfarm.targets.support.secrets.publishing import published

_NO_REJECTIONS: Final = frozenset(
    ("AssertionError", "NotImplementedError", "StopIteration", "StopAsyncIteration", "ImportError")
)
Arc = tuple[int, int]


class InputReach(NamedTuple):
    """An input, and the file and lines of each arc that no earlier input of its process took."""

    origin: Origin
    input: str
    arcs: Sequence[tuple[str, int, int]]


class CoverageComparison:
    """The coverage of the properties, compared with that of other inputs."""

    def __init__(self, modules: Sequence[MeasuredScope], reaches: Sequence[InputReach]) -> None:
        """Keep for each branch the earliest input in `reaches`."""
        self._modules = modules
        self._inputs: dict[MeasuredScope, dict[Arc, InputReach]] = {
            module: {} for module in modules
        }
        self._of_tests: dict[MeasuredScope, set[Arc]] = {module: set() for module in modules}
        by_file = collections.defaultdict[str, list[tuple[Arc, InputReach]]](list)
        for reach in reaches:
            for file, start, end in reach.arcs:
                by_file[file].append(((start, end), reach))
        for file, arcs in by_file.items():
            if module := self._module_at(pathlib.Path(file).resolve()):
                self._add(module, arcs)

    def _module_at(self, file: pathlib.Path) -> MeasuredScope | None:
        """Return the measured module of a file. The properties may use an installed copy."""
        same = [module for module in self._modules if module.file == file]
        copies = same or [module for module in self._modules if is_copy(module.file, file)]
        return copies[0] if copies else None

    def _add(self, module: MeasuredScope, arcs: Iterable[tuple[Arc, InputReach]]) -> None:
        translate = coverage_internals.arc_translator(str(module.file))
        for observed, reach in arcs:
            for arc in translate([observed]):  # to the first lines of statements
                self._inputs[module].setdefault(arc, reach)
                if reach.origin is Origin.TEST:
                    self._of_tests[module].add(arc)

    def branches_of_tests(self) -> tuple[int, int]:
        """Return how many of the ordinary tests' branches a property takes, and their total."""
        shared = missing = 0
        for module, arcs in self._of_tests.items():
            shared += len(arcs & module.source.coverage.executed_branches)
            missing += len(arcs & module.source.coverage.missing_branches)
        return shared, shared + missing

    def missed(self) -> tuple[Missed, ...]:
        """Return the inputs with the branches that no property takes.

        An input comes first if it goes another way at a condition which a property reaches, because
        that shows a strategy that is too narrow.
        """
        branches = collections.defaultdict[tuple[Origin, str], list[MissedBranch]](list)
        for module, inputs in self._inputs.items():
            for arc, reach in inputs.items():
                if arc in module.source.coverage.missing_branches:
                    branches[reach.origin, reach.input].append(_branch(module, *arc))
        found = [
            Missed(origin, text, tuple(sorted(own, key=lambda branch: not branch.is_near)))
            for (origin, text), own in branches.items()
        ]
        return tuple(sorted(found, key=_importance))

    def rejections(self) -> tuple[Rejection, ...]:
        """Return the `raise` statements that never ran, first those in functions that did."""
        found: list[tuple[bool, Rejection]] = []
        for module in self._modules:
            inputs = {end: reach for (_, end), reach in reversed(self._inputs[module].items())}
            for function, statement in _untriggered(module):
                rejection = _rejection(function, statement, inputs.get(statement.lineno))
                found.append((function.was_called, rejection))
        found.sort(
            key=lambda entry: (not entry[0], not entry[1].input, entry[1].path, entry[1].line)
        )
        return tuple(rejection for _, rejection in found)


def _importance(missed: Missed) -> tuple[bool, bool, int, str]:
    is_generated = missed.origin is Origin.PACKAGE_RUN  # its input need not be a valid use
    return is_generated, not missed.branches[0].is_near, -len(missed.branches), missed.input


def function_at(module: MeasuredScope, line: int) -> MeasuredScope:
    """Return the innermost function around a line, or else the module."""
    around = [
        scope
        for scope in module.walk()
        if scope.is_function and first_line(scope) <= line <= last_line(scope.node)
    ]
    return max(around, key=first_line, default=module)


def first_line(scope: MeasuredScope) -> int:
    """Return the line of `def` or `class`, or 1 for a module."""
    return int(getattr(scope.node, "lineno", 1))


def _branch(module: MeasuredScope, line: int, to_line: int) -> MissedBranch:
    function, coverage = function_at(module, line), module.source.coverage
    end = next((step.last_line for step in function.steps if step.line == line), line)
    return MissedBranch(
        file=short_path(coverage.path),
        path=coverage.path,
        line=line,
        to_line=max(to_line, 0),
        function=function.name,
        code=published(module.source.text(line, end))[:MAX_CODE],
        is_near=line in coverage.executed,
    )


def _untriggered(module: MeasuredScope) -> Iterator[tuple[MeasuredScope, ast.Raise]]:
    """Yield the statements that would raise an error on purpose, each with its function."""
    missing = module.source.coverage.missing
    for node in ast.walk(module.source.tree):
        if isinstance(node, ast.Raise) and node.exc and node.lineno in missing:
            error = node.exc.func if isinstance(node.exc, ast.Call) else node.exc
            function = function_at(module, node.lineno)
            if function.is_function and ast.unparse(error) not in _NO_REJECTIONS:
                yield function, node


def _rejection(
    function: MeasuredScope, statement: ast.Raise, reach: InputReach | None
) -> Rejection:
    path = function.source.coverage.path
    return Rejection(
        file=short_path(path),
        path=path,
        line=statement.lineno,
        function=function.name,
        code=published(ast.unparse(statement))[:MAX_CODE],
        origin=reach.origin if reach else None,
        input=reach.input if reach else "",
    )
