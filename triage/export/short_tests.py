"""Writes the test of a built-in target's finding: the calls and one assertion."""

from __future__ import annotations

import pathlib
import sys
import textwrap
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.demonstration import RegressionTest
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.user_code import portable
from fuzzfarm.targets.toolkit.kinds import Subject
from fuzzfarm.targets.toolkit.scripts import UNLESS_REJECTED
from fuzzfarm.triage.export import function_calls
from fuzzfarm.triage.export.literals import in_docstring

_TOOLS: Final = ("pytest", "freezegun")
_WIDTH: Final = 92
_NOT_INSTALLED: Final = "  # the code is not installed, so run pytest in the project's root"


def source_of(crash: Crash, test: RegressionTest, subject: Subject, name: str) -> str:
    """Return the test file. `name` is the name of its function."""
    set_up = _set_up(subject)
    imports = list(test.imports)
    if set_up and "import sys" not in set_up:
        imports.append("import sys")
    standard = sorted({line for line in imports if _is_standard(line)}, key=_import_order)
    tools = [line for line in imports if _package_in(line) in _TOOLS]
    others = [line for line in imports if not _is_standard(line) and line not in tools]
    title = in_docstring(textwrap.shorten(crash.title, _WIDTH, placeholder=" …"))
    top = [f'"""{title}"""', "\n".join(standard), "\n".join(tools), set_up, "\n".join(others)]
    body = textwrap.indent("\n".join([*_reason(crash), test.body]), "    ")
    function = f"def {name}({', '.join(test.fixtures)}):\n{body}"
    # The helper for rejections is the same in every test, so the reader gets the calls first.
    helpers = [source for source in test.definitions if f"def {UNLESS_REJECTED}" in source]
    definitions = [source for source in test.definitions if source not in helpers]
    return "\n\n\n".join(["\n\n".join(filter(None, top)), *definitions, function, *helpers]) + "\n"


def _reason(crash: Crash) -> Iterator[str]:
    """Yield the broken rule as a comment."""
    demonstration = crash.example.failure.demonstration
    if demonstration is not None and demonstration.reason:
        yield from (f"# {line}" for line in textwrap.wrap(f"{demonstration.reason}.", _WIDTH))


def _set_up(subject: Subject) -> str:
    """Return the statements that precede the import of the code under test."""
    if subject.described is None:
        return ""
    settings = FunctionSettings.of_subject(subject)
    if settings.django:
        return "\n\n".join(filter(None, function_calls.set_up_code(subject.described, settings)))
    return _search_path(subject.described.folders)


def _search_path(folders: Iterable[str]) -> str:
    names = [f'"{portable(pathlib.Path(folder))}"' for folder in folders]
    if not names:
        return ""
    return f"sys.path[:0] = [{', '.join(names)}]{_NOT_INSTALLED}"


def _package_in(statement: str) -> str:
    """Return the top-level package of an import statement."""
    _keyword, module, *_ = statement.split()
    return module.partition(".")[0]


def _is_standard(statement: str) -> bool:
    return _package_in(statement) in sys.stdlib_module_names


def _import_order(statement: str) -> tuple[bool, str]:
    return statement.startswith("from "), statement
