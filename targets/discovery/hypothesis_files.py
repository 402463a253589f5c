"""Finds the files that may have Hypothesis tests, without importing them.

Only pytest knows for certain. This survey decides which files it has to collect, if any.
"""

from __future__ import annotations

import ast
import collections
import functools
import os
import pathlib
import re
import warnings
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.foreign_folders import own_files
from fuzzfarm.targets.support.inventory.roles import is_collected
from fuzzfarm.targets.support.source.imports import origin_of

MOST_BYTES: Final = 1 << 20
"""The size above which a file is assumed to hold data rather than tests."""
CONFTEST: Final = "conftest.py"
_IMPORT: Final = re.compile(
    rb"\bfrom +hypothesis\b[\w.]* +import|\bimport +(?:[\w. ]+, *)*hypothesis\b"
    rb"|import(?:orskip|_module)\(\s*.hypothesis\b"
)
_PROPERTY: Final = re.compile(
    rb"[@.=] ?given\b|\bgiven(?:\(| as )|RuleBasedStateMachine|_as_test\("
)
_IMPORT_TEXT: Final = re.compile(rb"from +[\w.]+(?= +import)|import *\([^)]*|import (?:\\\r?\n|.)*")
_HIDES_TESTS: Final = re.compile(rb"importorskip|pytestmark|allow_module_level|SkipTest|__test__")
_USUAL_DECORATORS: Final = frozenset(("given", "settings", "example", "seed", "parametrize"))


class Survey:
    """The Python files below a folder."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.sources = {path: content_of(path) for path in own_files(folder, ".py")}
        self._importing = {path for path, text in self.sources.items() if _imports_hypothesis(text)}
        self._imports = functools.cache(lambda path: set(_imports(path, self.sources[path])))

    @functools.cached_property
    def reaching(self) -> set[pathlib.Path]:
        """The files that define a property, or import one that does, directly or not."""
        if not self._importing:
            return set()
        waiting = [path for path, text in self.sources.items() if _defines_property(text)]
        found = set(waiting)
        while waiting:
            importers = [*self._importers(waiting.pop(), found)]
            found.update(importers)
            waiting += importers
        return found | set(filter(is_collected, self._importing))

    @property
    def likely(self) -> set[pathlib.Path]:
        """The best guess without pytest: the files of `reaching` that are named like tests."""
        return set(filter(is_collected, self.reaching))

    @functools.cached_property
    def candidates(self) -> set[pathlib.Path]:
        """All files that can have a Hypothesis test, also through a fixture."""
        folders = {path.parent for path in self.reaching if path.name == CONFTEST}
        served = (path for path in self.sources if folders and not folders.isdisjoint(path.parents))
        return self.reaching.union(served)

    def has_evident_test(self, path: pathlib.Path) -> bool:
        """Return whether pytest, with its default settings, runs a Hypothesis test of a file."""
        source = self.sources[path]
        if not is_collected(path) or path not in self._importing or _HIDES_TESTS.search(source):
            return False
        return any(map(_is_evident_test, _parsed(source).body))

    @functools.cached_property
    def _by_word(self) -> dict[bytes, set[pathlib.Path]]:
        """The files that may import a module, by the last part of that module's name."""
        files = collections.defaultdict(set)
        for path, source in self.sources.items():
            # A relative import need not name the packages around its file.
            for word in (*_imported_words(path, source), *map(os.fsencode, path.absolute().parts)):
                files[word].add(path)
        return files

    def _importers(
        self, imported: pathlib.Path, known: set[pathlib.Path]
    ) -> Iterator[pathlib.Path]:
        is_package = imported.stem == "__init__"
        module = _dotted(imported.parent if is_package else imported.with_suffix(""))
        word = os.fsencode(module.rpartition(".")[2])
        # Parsing every file would take seconds in a large project.
        for path in self._by_word.get(word, set()) - known:
            # Any folder may be on the module search path.
            if any(f".{module}".endswith(f".{name}") for name in self._imports(path)):
                yield path


def tests_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the files below a folder that are likely to have Hypothesis tests."""
    return sorted(Survey(folder).likely)


def has_tests(folder: pathlib.Path) -> bool:
    """Return whether any file below a folder is likely to have Hypothesis tests."""
    return any(map(is_test, own_files(folder, ".py"))) or bool(tests_in(folder))


def is_test(path: pathlib.Path) -> bool:
    """Return whether pytest collects a file by its name, and the file imports Hypothesis."""
    return is_collected(path) and _imports_hypothesis(content_of(path))


def content_of(path: pathlib.Path) -> bytes:
    """Return the content of a file, or nothing if it is absent, unreadable or too large."""
    try:
        return path.read_bytes() if path.is_file() and path.stat().st_size <= MOST_BYTES else b""
    except OSError:
        return b""


def _imports_hypothesis(source: bytes) -> bool:
    return b"hypothesis" in source and bool(_IMPORT.search(source))


def _defines_property(source: bytes) -> bool:
    has_word = any(word in source for word in (b"given", b"StateMachine", b"_as_test"))
    return has_word and bool(_PROPERTY.search(source))


def _parsed(source: bytes) -> ast.Module:
    try:
        with warnings.catch_warnings(action="ignore"):  # such as those about escape sequences
            return ast.parse(source)
    except (SyntaxError, ValueError, RecursionError):  # pytest reports it
        return ast.Module([], [])


def _dotted(path: pathlib.Path) -> str:
    return ".".join(path.absolute().parts[1:])


def _imported_words(path: pathlib.Path, source: bytes) -> set[bytes]:
    """Return all words that can be part of a name in `_imports`, without parsing the file."""
    text = source if path.name == CONFTEST else b" ".join(_IMPORT_TEXT.findall(source))
    return set(re.findall(rb"[\w\x80-\xff]+", text))


def _imports(path: pathlib.Path, source: bytes) -> Iterator[str]:
    """Yield the dotted names that a file imports. Relative ones begin with the file's folders."""
    for node in ast.walk(_parsed(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            origin = origin_of(node, _dotted(path.with_suffix("")), is_package=False)
            yield origin
            yield from (f"{origin}.{alias.name}" for alias in node.names)
        elif isinstance(node, ast.Constant) and path.name == CONFTEST:
            yield str(node.value)  # `pytest_plugins` names modules in strings


def _is_evident_test(node: ast.stmt) -> bool:
    match node:
        case ast.FunctionDef(name=name, decorator_list=decorators):
            texts = (ast.unparse(decorator).partition("(")[0] for decorator in decorators)
            names = {text.rpartition(".")[2] for text in texts}
            return name.startswith("test") and "given" in names and names <= _USUAL_DECORATORS
        case ast.ClassDef(name=name, decorator_list=[], bases=[]):
            return name.startswith("Test") and any(map(_is_evident_test, node.body))
        case ast.Assign(value=ast.Attribute(attr="TestCase", value=ast.Name(id=owner))):
            return owner != "unittest"
    return False
