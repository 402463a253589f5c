"""When a failure of the working tree is one of the base that has only moved."""

from __future__ import annotations

import pytest

from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.revisions.gate.tests.test_old_crashes import append
from fuzzfarm.harness.revisions.gate.working_tree import WorkingTree

FIRST = "def first(row):\n    return row[0]\n"
SECOND = "def second(cells):\n    return cells[0]\n"


@pytest.mark.parametrize(
    ("before", "after", "is_moved"),
    [
        ({"a": FIRST}, {"a": FIRST.replace("first", "head")}, True),
        ({"a": FIRST}, {"b": FIRST}, True),
        ({"a": FIRST}, {"b": SECOND}, True),
        ({"a": FIRST}, {"b": FIRST, "a": FIRST}, False),
        ({"a": FIRST}, {"a": SECOND + FIRST}, False),
        ({"a": FIRST, "b": SECOND}, {"b": SECOND}, False),
        ({"a": FIRST}, {"b": FIRST.replace("row[0]", "row.cells[7]")}, False),
    ],
    ids=["renamed", "moved", "both", "copied", "added before", "uncovered", "another statement"],
)
def test_only_the_same_statement_counts_as_moved(tmp_path, before, after, is_moved):
    """Each side fails in the second line of its first module."""
    failures = []
    for side, modules in (("after", after), ("before", before)):
        for module, text in modules.items():
            append(tmp_path / side / f"{module}.py", text)
        module, text = next(iter(modules.items()))
        _, function, _, statement = text.split()[:4]
        file = str(tmp_path / side / f"{module}.py")
        frame = Frame(module, function.split("(")[0], 2, file, statement, f"return {statement}")
        failures.append(Failure("exception", "IndexError", frames=(frame,)))
    top = tmp_path / "after"
    tree = WorkingTree(top, top, frozenset(top.iterdir()))
    assert tree.is_moved(*failures, ("a", "b"), tmp_path / "before") == is_moved


@pytest.mark.parametrize(("expression", "is_moved"), [("row[0]", True), ("row.cells[7]", False)])
def test_an_unchanged_line_must_fail_in_the_same_expression(tmp_path, expression, is_moved):
    line = "return row[0] + row.cells[7]"
    failures = []
    for side, failing in (("after", expression), ("before", "row[0]")):
        file = tmp_path / side / "a.py"
        append(file, f"def {side}(row):\n    {line}\n")
        frame = Frame("a", side, 2, str(file), failing, line)
        failures.append(Failure("exception", "IndexError", frames=(frame,)))
    top = tmp_path / "after"
    tree = WorkingTree(top, top, frozenset(top.iterdir()))
    assert tree.is_moved(*failures, ("a",), tmp_path / "before") == is_moved
