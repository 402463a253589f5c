"""Reads from a module's source what it is for: its imports, its tests and its actions."""

from __future__ import annotations

import ast
import functools
import pathlib
import re
import warnings
from collections.abc import Iterator, Sequence
from collections.abc import Set as AbstractSet
from typing import Final

from fuzzfarm.targets.support.source.imports import origin_of

WEB_FRAMEWORKS: Final = frozenset(
    (
        "apiflask",
        "blacksheep",
        "bottle",
        "connexion",
        "django",
        "falcon",
        "fastapi",
        "flask",
        "flask_openapi3",
        "litestar",
        "pyramid",
        "quart",
        "sanic",
        "starlette",
    )
)
_TEST_FRAMEWORKS: Final = frozenset(("pytest", "unittest", "hypothesis", "nose", "testtools"))
_ARGUMENT_PARSERS: Final = frozenset(
    ("argparse", "click", "docopt", "fire", "getopt", "optparse", "typer", "cleo", "cyclopts")
)
_STARTING_CALLS: Final = frozenset(("main", "parse_args", "serve_forever", "input", "Fuzz"))
_IMPORT: Final = re.compile(
    r"(?m)(?:^|[:;])[ \t]*((?:from [\w. ]+ )?import[ (]"
    r"(?:(?<=\()[^)]*\)| *\([^)]*\)|(?:.*\\\n)*.*))"
)
_IMPORTED: Final = re.compile(r"import\b(?: *\([^)]*\)|(?:.*\\\n)*.*)")
_DOTTED_TEXT: Final = re.compile(r"""["'](\w*(?:\.\w+)+)(?::[\w.]+)?["']""")
_TEST_FUNCTION: Final = re.compile(r"(?m)^\s*(?:async )?def (?:test|assert)\w*\(((?:self)?\))?")
_ALEMBIC_REVISION: Final = re.compile(r"(?m)^down_revision\b.*=")
_DJANGO_MIGRATION: Final = re.compile(r"(?m)^class Migration\(\s*[\w.]*Migration\b")
_MAIN_GUARD: Final = re.compile(r"""(?m)^if .*__name__.*__main__""")


def is_gateway(parameters: Sequence[str]) -> bool:
    """Return whether these are the parameters of a WSGI or ASGI application."""
    names = [name.lstrip("_") for name in parameters]
    is_wsgi = (
        len(names) == 2 and names[0].startswith("env") and names[1].startswith(("start", "resp"))
    )
    return is_wsgi or names == ["scope", "receive", "send"]


class Signs:
    """The source of one module, which is read and parsed only as far as a question needs it."""

    def __init__(self, file: pathlib.Path, module: str) -> None:
        self._file, self._module = file, module

    @functools.cached_property
    def text(self) -> str:
        """The source, or "" if it cannot be read."""
        try:
            return self._file.read_text(encoding="utf-8-sig", errors="replace")
        except OSError:
            return ""

    @functools.cached_property
    def imports(self) -> frozenset[str]:
        """The absolute names that it imports: `from a import b` gives `a` and `a.b`."""
        names: set[str] = set()
        # Parsing only the import statements is ten times as fast as parsing the file.
        for node in (node for text in _IMPORT.findall(self.text) for node in _parsed(text)):
            if isinstance(node, ast.Import):
                names.update(alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom):
                origin = origin_of(node, self._module, is_package=self._file.stem == "__init__")
                names.update((origin, *(f"{origin}.{alias.name}" for alias in node.names)))
        return frozenset(names)

    def may_import(self, words: AbstractSet[str]) -> bool:
        """Return whether an import may have one of these words. This is faster than `imports`."""
        text = self.text
        statements = (
            text[text.rfind("\n", 0, found.start()) + 1 : found.end()]
            for found in _IMPORTED.finditer(text)
        )
        # A relative import also loads the packages around this module.
        names = " ".join((self._module, *statements, *self.lazy_imports))
        return not words.isdisjoint(re.findall(r"\w+", names))

    @property
    def lazy_imports(self) -> Iterator[str]:
        """The module names in its strings, if it imports any module by name."""
        if "import_module" not in self.text and "__import__" not in self.text:
            return
        is_package = self._file.stem == "__init__"
        package = self._module if is_package else self._module.rpartition(".")[0]
        for name in _DOTTED_TEXT.findall(self.text):
            yield package + name if name.startswith(".") else name

    def uses(self, packages: frozenset[str]) -> bool:
        """Return whether it imports from one of these top-level packages."""
        return any(name.partition(".")[0] in packages for name in self.imports)

    @property
    def has_exports(self) -> bool:
        """Whether it declares its public names."""
        return bool(re.search(r"(?m)^__all__\b", self.text))

    @property
    def has_tests(self) -> bool:
        """Whether it defines tests, or assertions and fixtures for them."""
        if self._file.name == "conftest.py" or self.uses(_TEST_FRAMEWORKS):
            return True
        # A statistical test is a function of its samples, and asserts nothing.
        without_parameters = _TEST_FUNCTION.findall(self.text)
        return any(without_parameters) or (bool(without_parameters) and "assert" in self.text)

    @property
    def is_migration(self) -> bool:
        """Whether it is a file that Alembic or Django loads to migrate a database."""
        text = self.text
        if "down_revision" in text and _ALEMBIC_REVISION.search(text):
            return "\ndef upgrade" in text
        if "class Migration(" in text and _DJANGO_MIGRATION.search(text):
            return self.uses(frozenset(("django",)))
        is_environment = ".run_migrations(" in text and "alembic.context" in self.imports
        return is_environment and self.acts_on_import

    @property
    def parses_arguments(self) -> bool:
        """Whether it imports a parser for command lines."""
        return self.uses(_ARGUMENT_PARSERS)

    @property
    def is_entry_point(self) -> bool:
        """Whether it reads a command line, or sets up a web application."""
        reads_arguments = "sys.argv" in self.text or bool(_MAIN_GUARD.search(self.text))
        return reads_arguments or self.parses_arguments or self.uses(WEB_FRAMEWORKS)

    @property
    def acts_on_import(self) -> bool:
        """Whether importing it calls something for the effect alone, as libraries may do too."""
        values = (node.value for node in self._top_level if isinstance(node, ast.Expr))
        return self.starts_on_import or any(isinstance(value, ast.Call) for value in values)

    @property
    def starts_on_import(self) -> bool:
        """Whether importing it starts a program."""
        for node in self._top_level:
            match node:
                case ast.Attribute(value=ast.Name(id="sys"), attr="argv"):
                    return True
                case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name)):
                    if name in _STARTING_CALLS:
                        return True
        return False

    @functools.cached_property
    def _top_level(self) -> list[ast.AST]:
        """The nodes outside of definitions and of `if __name__ == "__main__"`."""
        found: list[ast.AST] = []
        waiting: list[ast.AST] = [*_parsed(self.text)]
        while waiting:
            node = waiting.pop()
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef | ast.Lambda):
                continue
            if not (isinstance(node, ast.If) and "__main__" in ast.unparse(node.test)):
                found.append(node)
                waiting += ast.iter_child_nodes(node)
        return found


def _parsed(text: str) -> list[ast.stmt]:
    try:
        with warnings.catch_warnings(action="ignore"):
            return ast.parse(text).body
    except (SyntaxError, ValueError, RecursionError):
        return []
