"""Computes a digest of the test that an input runs, and of the values that it gives to the test."""

from __future__ import annotations

import ast
import dataclasses
import functools
import pathlib
import sys
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.failures.meaning import Meaning, Value, digest
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.targets.frontends.pytest.stored import test_of
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

PART_DIGITS: Final = 4
"""The digits for the test, and for each step and draw. Each is compared with only one other."""


class CheckDigests:
    """The digests of the check, the harness or the tests of one loaded job."""

    def __init__(self, loaded: Loaded) -> None:
        self._loaded = loaded
        self._shared = "".join(sorted(map(_code_in, {*_checking_files(loaded)})))

    def of(self, data: bytes) -> str:
        """Return the digest of the code that judges an input."""
        code = self._shared
        suite = self._loaded.suite
        if suite is not None:
            test = test_of(data) or ""
            if test in suite.tests:
                item = suite.item(test)
                code += _code_in(str(item.path), item.name.partition("[")[0])
        return digest(code)[:PART_DIGITS]


def digest_of_values(meaning: Meaning | None) -> str:
    """Return a digest that grows with each step and draw. Plain bytes have an empty one."""
    return "".join(digest(part)[:PART_DIGITS] for part in _steps_and_draws(meaning or Meaning()))


def _steps_and_draws(meaning: Meaning) -> Iterator[str]:
    for step in meaning.steps:
        # A parameter that keeps its default has no text, so a new option changes nothing.
        given = [value for value in step.arguments if _text_of(value)]
        yield repr((step.rule, sorted((value.name, _text_of(value)) for value in given)))
        yield from map(_text_of, step.draws)


def _text_of(value: Value) -> str:
    if value.source and not value.is_guess:
        return value.source + value.form
    return value.state


def _checking_files(loaded: Loaded) -> Iterator[str]:
    """Yield the files of the check, of a harness, and of the helpers of tests."""
    settings = CommonSettings.of_subject(loaded.subject)
    if settings.path:
        yield settings.path
    fields = (getattr(loaded.check, field.name) for field in dataclasses.fields(loaded.check))
    references = [text for text in (*fields, loaded.subject.adapter) if isinstance(text, str)]
    named = {text.partition(":")[0] for text in references if ":" in text}
    modules = named.difference(loaded.own).union(settings.scaffolding)
    for name, module in [*sys.modules.items()]:
        file = getattr(module, "__dict__", {}).get("__file__") or ""
        if file.endswith(".py") and (name in modules or _is_helper_of_tests(name, file)):
            yield file


def _is_helper_of_tests(module: str, file: str) -> bool:
    if ownership.current is None or ownership.INSTALLED_FILE.search(file):
        return False
    if pathlib.Path(file).name == "conftest.py":
        return True
    return ownership.current.is_test(module, file) and not ownership.TEST_FILE.search(file)


@functools.cache
def _code_in(file: str, test: str = "") -> str:
    """Return a digest of a file's code, without the tests other than `test` if one is given.

    The commit that brings a bug often adds a test and an import to the file too.
    """
    try:
        tree = ast.parse(pathlib.Path(file).read_bytes())
    except (OSError, SyntaxError, ValueError):  # a module may come from an archive
        return ""
    for node in ast.walk(tree):
        if test and isinstance(node, ast.Module | ast.ClassDef):
            node.body = [statement for statement in node.body if _may_affect(statement, test)]
    return digest(ast.dump(tree))


def _may_affect(statement: ast.stmt, test: str) -> bool:
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
        return statement.name == test or not statement.name.startswith("test")
    return not isinstance(statement, ast.Import | ast.ImportFrom)
