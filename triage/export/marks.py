"""Writes a patch that marks the failing tests of crashes with `xfail`.

A mark has no `raises`, because Hypothesis may raise a group, and is not strict, because plain
pytest may miss the bug. Its reason names the crashes, and the farm tolerates only those.
"""

from __future__ import annotations

import ast
import collections
import pathlib
import re
import textwrap
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.renamed_tests import current_name
from fuzzfarm.harness.failures.meaning import meaning_of
from fuzzfarm.targets.frontends.pytest import node_ids
from fuzzfarm.targets.toolkit import front_ends, input_sequences
from fuzzfarm.triage.export.diffs import difference
from fuzzfarm.triage.export.examples import call
from fuzzfarm.triage.export.source_edits import (
    Function,
    Names,
    first_line,
    lines_of,
    with_insertions,
)

STOPS_PYTEST: Final = ("hang", "death", "memory")
"""The kinds of crash whose tests plain pytest must not run."""
_MACHINE_TEST: Final = "runTest"


class Mark(NamedTuple):
    """The mark for one failing test of a crash."""

    test: str
    """pytest's ID of the test."""
    crash: str
    runs: bool
    """Whether plain pytest may run the test."""


def marks_of(crash: Crash) -> list[Mark]:
    """Return a mark for each failing test of a crash; none unless it is from a pytest suite."""
    inputs = (crash.data, *(sample.input for sample in crash.other_cases))
    owning_test = front_ends.named(crash.target).owning_test
    named = ((owning_test(input_sequences.split(data)[-1]), meaning_of(data)) for data in inputs)
    tests = dict.fromkeys(current_name(test, meaning) for test, meaning in named if test)
    return [Mark(test, crash.id, crash.kind not in STOPS_PYTEST) for test in tests]


def obstacle(mark: Mark, root: pathlib.Path) -> str:
    """Return why a test cannot be marked in the project at `root`, or else ""."""
    file = node_ids.file_of_test(mark.test)
    if file is None or not file.resolve().is_relative_to(root):
        return f"the file of {mark.test} is not in this project"
    try:
        tree = ast.parse(file.read_bytes())
    except (SyntaxError, ValueError) as error:
        return f"{file.name} is invalid ({error})"
    if _definition(tree, mark.test) is None:
        return f"{mark.test} is gone, inherited or generated"
    return ""


def patch(marks: Sequence[Mark], root: pathlib.Path) -> bytes:
    """Return a patch for `git apply` at `root`. It is empty if the tests have all the marks."""
    by_file = collections.defaultdict(list)
    for mark in marks:
        if file := node_ids.file_of_test(mark.test):
            by_file[file.resolve()].append(mark)
    parts = []
    for file, of_file in sorted(by_file.items()):
        old = file.read_bytes()
        parts.append(difference(bytes(file.relative_to(root)), old, with_marks(old, of_file)))
    return b"".join(parts)


def with_marks(source: bytes, marks: Sequence[Mark]) -> bytes:
    """Return a module with the marks that it lacks, and with the import that they need."""
    tree, lines = ast.parse(source), lines_of(source)
    missing: dict[ast.stmt, list[Mark]] = collections.defaultdict(list)
    for mark in marks:
        node = _definition(tree, mark.test)
        assert node is not None, "`obstacle` has found the definition"
        if not any(mark.crash in text for text in _existing_marks(tree, node, mark.test)):
            missing[node].append(mark)
    if not missing:
        return source
    names = Names(tree, min(map(first_line, missing)), "")
    xfail = f"{names.of_module('pytest')}.mark.xfail"
    inserted: dict[int, list[str]] = collections.defaultdict(list)
    for node, of_node in missing.items():
        if isinstance(node, Function | ast.ClassDef):
            # pytest obeys the mark that is nearest to the definition, so `run=False` goes there.
            after, text = node.lineno - 1, call(f"@{xfail}", _arguments(of_node))
        else:
            name = _names_in(of_node[0].test)[0]
            after = node.end_lineno or node.lineno
            text = f"{call(xfail, _arguments(of_node))}({name})"
        inserted[after].append(textwrap.indent(text, lines[node.lineno - 1][: node.col_offset]))
    inserted[names.end][:0] = sorted(names.needed)
    return with_insertions(source, inserted)


def _arguments(marks: Sequence[Mark]) -> list[str]:
    crashes = ", ".join(sorted({mark.crash for mark in marks}))
    arguments = [f'reason="open bug: {crashes}"', "strict=False"]
    if not all(mark.runs for mark in marks):
        arguments.append("run=False")
    return arguments


def _names_in(test: str) -> list[str]:
    """Return the classes and the function in the ID of a test."""
    return test.partition("::")[2].partition("[")[0].split("::")


def _definition(tree: ast.Module, test: str) -> ast.stmt | None:
    """Return the function of a test, or the class or the assignment of a machine's `TestCase`."""
    *classes, function = _names_in(test)
    scope: ast.Module | ast.stmt | None = tree
    for name in classes:
        scope = _member(scope, name)
    found = _member(scope, function)
    if isinstance(found, Function):
        return found
    is_machine = function == _MACHINE_TEST and len(classes) == 1
    return scope if is_machine and isinstance(scope, ast.stmt) else None


def _member(scope: ast.Module | ast.stmt | None, name: str) -> ast.stmt | None:
    """Return the last statement of a module or class that defines a name."""
    if not isinstance(scope, ast.Module | ast.ClassDef):
        return None
    for node in reversed([*_statements(scope)]):
        if isinstance(node, Function | ast.ClassDef) and node.name == name:
            return node
        if isinstance(node, ast.Assign) and name in map(ast.unparse, node.targets):
            return node
        if isinstance(node, ast.AnnAssign) and name == ast.unparse(node.target):
            return node
    return None


def _statements(scope: ast.AST) -> Iterator[ast.stmt]:
    """Yield the statements of a scope, including those in `if`, `try` and `with` blocks."""
    for node in ast.iter_child_nodes(scope):
        if isinstance(node, ast.stmt):
            yield node
            if not isinstance(node, Function | ast.ClassDef):
                yield from _statements(node)


def _existing_marks(tree: ast.Module, node: ast.stmt, test: str) -> list[str]:
    if isinstance(node, Function | ast.ClassDef):
        texts = [ast.unparse(decorator) for decorator in node.decorator_list]
    else:
        calls = (ast.unparse(other) for other in _statements(tree) if isinstance(other, ast.Expr))
        texts = [text for text in calls if text.endswith(f"({_names_in(test)[0]})")]
    return [text for text in texts if re.search(r"\bxfail\(", text)]
