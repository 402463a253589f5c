"""Completes the session and the test of a script with the imports and helpers that each uses."""

from __future__ import annotations

import ast
import sys
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.demonstration import RegressionTest
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.scripts import Script, Step, names_in

MOST_SOURCE: Final = 16_000
"""The number of characters beyond which a script is no short form."""
FOLDER: Final = "tmp_path"
NEW_FOLDER: Final = f"{FOLDER} = pathlib.Path(tempfile.mkdtemp()).resolve()"
PYTEST: Final = "import pytest"
_FIXTURES: Final = (FOLDER, "monkeypatch")


def session_of(script: Script) -> list[Step]:
    """Return all statements that a user has to paste."""
    steps = [Step(_simplified(code), outcome) for code, outcome in script.session]
    if FOLDER in names_in(step.code for step in steps):
        steps.insert(0, Step(NEW_FOLDER))
    helpers = [*map(_simplified, _without(script.definitions, script.imports))]
    codes = [step.code for step in steps]
    imports, definitions = _needed(script.imports, helpers, codes)
    # One line for the standard modules keeps the report short.
    plain = [line for line in imports if line.startswith("import ") and is_standard(line)]
    others = [line for line in imports if line not in plain]
    if plain:
        others.insert(0, "import " + ", ".join(line.removeprefix("import ") for line in plain))
    steps = [*map(Step, (*others, *definitions)), *steps]
    codes = scripts.without_aliases([step.code for step in steps])
    return [Step(code, step.outcome) for code, step in zip(codes, steps, strict=True)]


def test_of(script: Script) -> RegressionTest:
    """Return the parts of the test. Raise SyntaxError if the script is no Python."""
    body = "\n".join(script.test)
    imports, definitions = _needed(
        _without(script.imports, script.definitions), script.definitions, [body]
    )
    fixtures = [name for name in _FIXTURES if name in names_in([body])]
    *parts, body = scripts.without_aliases([*imports, *definitions, body])
    count = len(imports)
    return RegressionTest(tuple(parts[:count]), tuple(parts[count:]), tuple(fixtures), body)


def is_standard(statement: str) -> bool:
    """Return whether an import statement is for the standard library."""
    return statement.split()[1].partition(".")[0].rstrip(",") in sys.stdlib_module_names


def _simplified(source: str) -> str:
    """Return code for a session, which need not distinguish a rejection from an accident."""
    return source.replace(f"with {scripts.UNLESS_REJECTED}", "with contextlib.suppress(Exception)")


def _without(statements: Sequence[str], others: Sequence[str]) -> list[str]:
    """Return the statements that define none of the names which the others define."""
    taken = {name for other in others for name in _binds(other)}
    return [statement for statement in statements if not _binds(statement) & taken]


def _needed(
    all_imports: Sequence[str], all_definitions: Sequence[str], statements: Sequence[str]
) -> tuple[list[str], list[str]]:
    """Return the sorted imports and the definitions that some statements use."""
    names = names_in(statements)
    definitions: list[str] = []
    while True:  # a definition may use further ones
        remaining = (source for source in all_definitions if source not in definitions)
        added = [source for source in remaining if _binds(source) & names]
        if not added:
            break
        definitions += added
        names |= names_in(added)
    imports = {line for line in (*all_imports, PYTEST) if _binds(line) & names}
    modules = scripts.standard_modules([*imports, *definitions, *statements])
    imports.update(f"import {module}" for module in modules)
    in_order = [source for source in dict.fromkeys(all_definitions) if source in definitions]
    return sorted(imports, key=_import_order), in_order


def _import_order(statement: str) -> tuple[bool, bool, str]:
    return not is_standard(statement), statement.startswith("from"), statement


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
                names |= names_in(map(ast.unparse, targets))
    return names
