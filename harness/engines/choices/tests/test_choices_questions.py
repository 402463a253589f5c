"""The choices engine observes a subject's tests on strings, without changing their results."""

from __future__ import annotations

import ast
import pathlib
import traceback
from typing import Any

import pytest

from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.failures.failure import from_exception
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.workers.instrumentation import string_hooks

EXPRESSIONS = (
    '"b" in text',
    '"b" not in text',
    '"a" in text in ["abc"]',
    "text in None",
    "5 in text",
    'text.startswith("ab")',
    'text.startswith(("x", "ab"), 0)',
    'text.endswith("x")',
    "text.startswith(5)",
    'text.partition("b")',
    'text.split(sep="b")',
    "text.split()",
    'text.index("x")',
    "text.isdigit()",
    "[3, 4].index(4)",
    'text == "abc"',
    "text < 5",
    '"a" < text <= "b"',
    'text.removeprefix("a")',
)


def answer(expression: str, text: str, *, rewritten: bool) -> object:
    """Return the expression's value, or the error that it raises and its location."""
    source = f"result = (\n  {expression})"
    names: dict[str, Any] = {"text": text}
    tree: Any = source
    if rewritten:
        tree = string_hooks.rewritten(source.encode(), "asked.py", wholly=True)
    try:
        exec(compile(tree, "asked.py", "exec"), names)
    except Exception as error:  # an error is a result too
        first = traceback.extract_tb(error.__traceback__)[1]
        return type(error), str(error), first.filename, first.lineno
    return names["result"]


@pytest.mark.parametrize("expression", EXPRESSIONS)
def test_results_are_unchanged(expression: str) -> None:
    """Values, errors and error lines are the same with and without a worker that records them."""
    expected = answer(expression, "abc", rewritten=False)
    assert answer(expression, "abc", rewritten=True) == expected
    string_hooks.answer(*Feedback().answers())
    try:
        assert answer(expression, "abc", rewritten=True) == expected
    finally:
        string_hooks.answer()


@pytest.mark.parametrize(
    ("expression", "text", "wanted"),
    [
        ('":" in text', "ab", ("ab", "ab:")),
        ('text.startswith("%D")', "abc", ("ab", "%D")),
        ('text.startswith(("x", "%D"))', "abc", ("ab", "%D")),
        ('text.endswith("--")', "abc", ("bc", "--")),
        ('text.partition(":")', "", ("", ":")),
        ('text.split(",", 1)', "ab", ("ab", "ab,")),
        ("text.isdecimal()", "", ("", "7")),
        ('text == "abc"', "ab", ("ab", "abc")),
        ("text.encode().isupper()", "a", (b"a", b"A")),
    ],
)
def test_a_value_that_would_match_becomes_an_operand(
    expression: str, text: str, wanted: object
) -> None:
    """A mutation can then insert that value."""
    feedback = Feedback()
    string_hooks.answer(*feedback.answers())
    try:
        exec(
            compile(
                string_hooks.rewritten(expression.encode(), "a.py", wholly=True), "a.py", "exec"
            ),
            {"text": text},
        )
    finally:
        string_hooks.answer()
    assert wanted in feedback.operands


def test_source_that_nests_too_deep_stays_as_it_is() -> None:
    """A generated table that is one long sum still compiles."""
    source = " + ".join(["1"] * 900) + "; 'a' in text"
    tree = string_hooks.rewritten(source.encode(), "deep.py")
    assert ast.dump(tree) == ast.dump(ast.parse(source))


@pytest.mark.parametrize(
    "statement",
    [
        "return text in None",
        "return text.startswith(5)",
        'return text.index("x")',
        'return len(text.split("")) + 1',
        'return None.split(",")',
    ],
)
def test_a_failure_inside_a_hook_is_named_after_the_original_expression(
    statement: str, tmp_path: pathlib.Path
) -> None:
    """A replay runs the original source, and must get the same crash ID."""
    path = tmp_path / "subject.py"
    path.write_text(f"def ask(text):\n    {statement}\n", encoding="utf-8")
    source = path.read_bytes()
    string_hooks.answer(*Feedback().answers())
    try:
        fingerprints = {
            fingerprint(from_exception(raised(tree, path)), ("subject",))
            for tree in (source, string_hooks.rewritten(source, str(path), wholly=True))
        }
    finally:
        string_hooks.answer()
    assert len(fingerprints) == 1, fingerprints


def raised(source: Any, path: pathlib.Path) -> Exception:
    """Return the exception that the module's function raises."""
    names: dict[str, Any] = {"__name__": "subject"}
    exec(compile(source, str(path), "exec"), names)
    try:
        names["ask"]("abc")
    except Exception as error:  # the caller checks the type
        return error
    raise AssertionError("nothing was raised")
