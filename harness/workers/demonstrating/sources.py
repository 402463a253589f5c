"""Completes the session and the test of a script with the imports and helpers that each uses."""

from __future__ import annotations

import ast
import sys
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.harness.failures.demonstration import RegressionTest
from fuzzfarm.targets.toolkit.scripts import Script, Step

MOST_SOURCE: Final = 16_000
"""The number of characters beyond which a script is no short form."""
FOLDER: Final = "tmp_path"
NEW_FOLDER: Final = f"{FOLDER} = pathlib.Path(tempfile.mkdtemp()).resolve()"
PYTEST: Final = "import pytest"
_FIXTURES: Final = (FOLDER, "monkeypatch")
_ALWAYS_AVAILABLE: Final = ("import pathlib", "import tempfile", PYTEST)


def session_of(script: Script) -> list[Step]:
    """Return all statements that a user has to paste."""
    steps = [*script.session]
    if FOLDER in _names(step.code for step in steps):
        steps.insert(0, Step(NEW_FOLDER))
    imports, definitions = _needed(script, [step.code for step in steps])
    # One line for the standard modules keeps the report short.
    plain = [line for line in imports if line.startswith("import ") and is_standard(line)]
    if len(plain) > 1:
        joined = "import " + ", ".join(line.removeprefix("import ") for line in plain)
        imports = [joined, *(line for line in imports if line not in plain)]
    return [*map(Step, (*imports, *definitions)), *steps]


def test_of(script: Script) -> RegressionTest:
    """Return the parts of the test. Raise SyntaxError if the script is no Python."""
    body = "\n".join(script.test)
    imports, definitions = _needed(script, [body])
    fixtures = [name for name in _FIXTURES if name in _names([body])]
    return RegressionTest(tuple(imports), tuple(definitions), tuple(fixtures), body)


def is_standard(statement: str) -> bool:
    """Return whether an import statement is for the standard library."""
    return statement.split()[1].partition(".")[0].rstrip(",") in sys.stdlib_module_names


def _needed(script: Script, statements: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the sorted imports and the definitions that some statements use."""
    names = _names(statements)
    definitions: list[str] = []
    while True:  # a definition may use further ones
        remaining = (source for source in script.definitions if source not in definitions)
        added = [source for source in remaining if _binds(source) & names]
        if not added:
            break
        definitions += added
        names |= _names(added)
    imports = {line for line in (*script.imports, *_ALWAYS_AVAILABLE) if _binds(line) & names}
    in_order = [source for source in dict.fromkeys(script.definitions) if source in definitions]
    return sorted(imports, key=_import_order), in_order


def _import_order(statement: str) -> tuple[bool, bool, str]:
    return not is_standard(statement), statement.startswith("from"), statement


def _names(sources: Iterable[str]) -> set[str]:
    nodes = (node for source in sources for node in ast.walk(ast.parse(source)))
    return {node.id for node in nodes if isinstance(node, ast.Name)}


def _binds(source: str) -> set[str]:
    """Return the global names that the top-level statements of a source define."""
    names: set[str] = set()
    for statement in ast.parse(source).body:
        match statement:
            case ast.Import(names=aliases) | ast.ImportFrom(names=aliases):
                names.update(alias.asname or alias.name.partition(".")[0] for alias in aliases)
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                names.add(statement.name)
            case ast.Assign(targets=targets):
                names |= _names(map(ast.unparse, targets))
    return names
