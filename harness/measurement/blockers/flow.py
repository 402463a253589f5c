"""The control-flow graph of one function, with a step for each statement.

coverage.py reports missing branches as pairs of lines. This graph adds which outcome of which
condition such a pair is, and which statements lie behind it.
"""

from __future__ import annotations

import ast
import dataclasses
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.measurement.blockers.source import CoveredModule, last_line
from fuzzfarm.targets.support.source.graphs import reachable
from fuzzfarm.targets.support.source.scopes import Function

_JUMPS: Final = (ast.Return, ast.Raise, ast.Break, ast.Continue)
_ENVIRONMENT: Final = re.compile(
    r"\b(TYPE_CHECKING|__debug__|_?(IS_)?(PY_?[23]\w*|PYPY|WINDOWS)|ImportError|ModuleNotFoundError"
    r"|sys\.(version\w*|hexversion|platform|implementation|byteorder)|os\.name|platform\.\w+\()"
    r"(?!\w)|['\"]__main__['\"]"
)
"""The parts of a condition that depend on the interpreter or the platform, and not on an input."""
_NO_BRANCH: Final = re.compile(r"#\s*pragma[:\s]?\s*no\s*branch", re.IGNORECASE)


@dataclasses.dataclass(slots=True, eq=False)
class FlowStep:
    """A simple statement, or the header of a compound statement."""

    line: int
    last_line: int
    kind: str
    expressions: Sequence[ast.AST]
    """The parts of the syntax tree that this step evaluates."""
    ran: bool
    size: int
    """1 if the step is a statement that never ran, and otherwise 0."""
    is_silent: bool = False
    """Whether the step is excluded, or no input can change its outcome."""
    is_excluded: bool = False
    edges: list[tuple[str, FlowStep]] = dataclasses.field(default_factory=list)
    """The next steps, each with the outcome that describes the edge if it was never taken."""

    def link(self, outcome: str, target: FlowStep | None) -> None:
        """Add an edge, unless it leaves the function."""
        if target is not None:
            self.edges.append((outcome, target))


@dataclasses.dataclass(frozen=True, slots=True)
class _Loop:
    """The targets of `continue` and `break`."""

    head: FlowStep | None = None
    end: FlowStep | None = None


def steps_of(function: Function, source: CoveredModule) -> list[FlowStep]:
    """Return the steps of a function, without those of the functions and classes in it."""
    builder = _Builder(source, is_called=source.was_called(function), header=function.lineno)
    builder.block(function.body, None, _Loop())
    return builder.steps


def behind(starts: Iterable[FlowStep]) -> Iterator[FlowStep]:
    """Yield the steps that never ran and that `starts` reach without passing one that ran."""
    found = reachable(starts, lambda step: () if step.ran else [it for _, it in step.edges])
    return (step for step in found if not step.ran)


class _Builder:
    """Builds the graph backwards, so that each step's successor already exists."""

    def __init__(self, source: CoveredModule, *, is_called: bool, header: int) -> None:
        self.steps: list[FlowStep] = []
        self._source, self._coverage = source, source.coverage
        self._is_called, self._header = is_called, header

    def block(
        self, body: Sequence[ast.stmt], after: FlowStep | None, loop: _Loop
    ) -> FlowStep | None:
        """Add the steps of a block, and return the first step that runs when it is entered."""
        for statement in reversed(body):
            after = self._statement(statement, after, loop)
        return after

    def _statement(self, node: ast.stmt, after: FlowStep | None, loop: _Loop) -> FlowStep | None:
        match node:
            case ast.If():
                return self._if(node, after, loop)
            case ast.While() | ast.For() | ast.AsyncFor():
                return self._loop(node, after, loop)
            case ast.Match():
                return self._match(node, after, loop)
            case ast.Try() | ast.TryStar():
                return self._try(node, after, loop)
            case ast.With() | ast.AsyncWith():
                step = self._step(node.lineno, "statement", [it.context_expr for it in node.items])
                step.link("never completed", self.block(node.body, after, loop))
                return step
            case (
                ast.Global()
                | ast.Nonlocal()
                | ast.AnnAssign(value=None)
                | ast.Expr(value=ast.Constant())
            ):
                return after  # these statements have no code
        kind = "assert" if isinstance(node, ast.Assert) else "statement"
        step = self._step(node.lineno, kind, [node])
        if isinstance(node, ast.Break | ast.Continue):
            step.link("", loop.end if isinstance(node, ast.Break) else loop.head)
        elif not isinstance(node, _JUMPS):
            step.link("never true" if kind == "assert" else "never completed", after)
        return step

    def _if(self, node: ast.If, after: FlowStep | None, loop: _Loop) -> FlowStep:
        is_elif = self._source.lines[node.lineno - 1].lstrip().startswith("elif")
        step = self._condition(node.lineno, "elif" if is_elif else "if", node.test)
        body, other = self.block(node.body, after, loop), self.block(node.orelse, after, loop)
        step.link("never true", body)
        step.link("never false", other)
        is_inline = body is not None and body.line == step.line
        if body and other and is_inline and isinstance(node.body[-1], _JUMPS):
            # Lines cannot show whether `if x: return` has returned, but branches can.
            missing = self._coverage.missing_branches
            if any(start == step.line and end != other.line for start, end in missing):
                body.ran, body.size = False, int(step.ran)
        return step

    def _loop(
        self, node: ast.While | ast.For | ast.AsyncFor, after: FlowStep | None, loop: _Loop
    ) -> FlowStep:
        if isinstance(node, ast.While):
            step = self._condition(node.lineno, "while", node.test)
            outcomes = "never true", "never false"
        else:
            step = self._step(node.lineno, "for", [node.iter])
            outcomes = "never entered", "never finished"
        step.link(outcomes[0], self.block(node.body, step, _Loop(step, after)))
        other = self.block(node.orelse, after, loop)
        if not (isinstance(node, ast.While) and isinstance(node.test, ast.Constant)):
            step.link(outcomes[1], other)
        return step

    def _match(self, node: ast.Match, after: FlowStep | None, loop: _Loop) -> FlowStep:
        following = after
        for case in reversed(node.cases):
            line = case.pattern.lineno
            while not self._source.lines[line - 1].lstrip().startswith("case"):
                line -= 1  # the pattern is in parentheses
            step = self._step(line, "case", [case.pattern, *filter(None, [case.guard])])
            step.link("never matched", self.block(case.body, after, loop))
            matches_all = isinstance(case.pattern, ast.MatchAs) and case.pattern.pattern is None
            step.link("always matched", None if matches_all and not case.guard else following)
            following = step
        step = self._step(node.lineno, "statement", [node.subject])
        step.link("never completed", following)
        return step

    def _try(self, node: ast.Try | ast.TryStar, after: FlowStep | None, loop: _Loop) -> FlowStep:
        step = self._step(node.lineno, "try", [])
        step.link("", self.block(node.body, self.block(node.orelse, after, loop), loop))
        # `finally` also runs after a return or an exception, so it is no evidence for what follows.
        step.link("", self.block(node.finalbody, None, _Loop()))
        for handler in node.handlers:
            clause = self._condition(handler.lineno, "except", handler.type)
            # An exception may occur anywhere, so each clause counts as reached with its `try`.
            clause.ran = step.ran
            clause.link("never caught", self.block(handler.body, after, loop))
            step.link("", clause)
        return step

    def _condition(self, line: int, kind: str, test: ast.expr | None) -> FlowStep:
        step = self._step(line, kind, [test] if test else [])
        step.is_silent |= test is not None and _is_fixed(test)
        return step

    def _step(self, line: int, kind: str, expressions: Sequence[ast.AST]) -> FlowStep:
        coverage = self._coverage
        ran = self._is_called and line in coverage.executed
        is_counted = line in coverage.missing or (line == self._header and not ran)
        shares_line = bool(self.steps) and self.steps[-1].line == line
        last = max((line, *map(last_line, expressions)))
        step = FlowStep(line, last, kind, expressions, ran, int(is_counted and not shares_line))
        step.is_excluded = line in coverage.excluded
        step.is_silent = step.is_excluded or bool(_NO_BRANCH.search(self._source.lines[line - 1]))
        self.steps.append(step)
        return step


def _is_fixed(test: ast.expr) -> bool:
    """Return whether a condition is a constant, or tests the environment."""
    return isinstance(test, ast.Constant) or bool(_ENVIRONMENT.search(ast.unparse(test)))
