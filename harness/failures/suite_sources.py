"""Computes digests of the tests in a source file, which a new name or file does not change."""

from __future__ import annotations

import ast
import collections
import warnings
from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.failures.meaning import digest

_FUNCTIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef)
_IGNORED_FIELDS: Final = frozenset(("ctx", "kind", "annotation", "returns", "type_comment"))


class SuiteSource:
    """A test file. Tests are named as in pytest's IDs, without the file and the parameters.

    The digest of a test covers its body, its classes without their tests, and the definitions and
    imports that these use. It ignores decorators, because stored values replace the strategies.
    """

    def __init__(self, source: bytes | str) -> None:
        self._definitions: dict[str, ast.AST] = {}
        self._imports: dict[str, str] = {}
        self._digests: dict[str, str] = {}
        try:
            with warnings.catch_warnings(action="ignore"):
                self._add(ast.parse(source).body, "")
        except (SyntaxError, ValueError, RecursionError):
            pass  # pytest reports it

    def _add(self, statements: Iterable[ast.AST], prefix: str) -> None:
        for node in statements:
            if isinstance(node, (*_FUNCTIONS, ast.ClassDef)):
                self._definitions[prefix + node.name] = node
                if isinstance(node, ast.ClassDef):
                    self._add(node.body, f"{prefix}{node.name}::")
            elif isinstance(node, ast.Assign | ast.AnnAssign) and node.value:
                for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                    if isinstance(target, ast.Name):
                        self._definitions[prefix + target.id] = node.value
            elif isinstance(node, ast.Import | ast.ImportFrom):
                for alias in node.names:
                    origin = f"{getattr(node, 'module', '')}.{alias.name}"
                    self._imports[alias.asname or alias.name] = origin
            elif isinstance(node, ast.If | ast.Try | ast.With):
                self._add(ast.iter_child_nodes(node), prefix)

    def defined_part(self, test: str) -> str:
        """Return the part of a test's name that this file defines, as a class may inherit it."""
        while test and test not in self._definitions:
            test = test.rpartition("::")[0]
        return test

    def names_with(self, code: str) -> list[str]:
        """Return the definitions that have this digest."""
        return [name for name in self._definitions if self.digest_of(name) == code]

    def attributes_in(self, name: str) -> set[str]:
        """Return some words that each file with the same definition contains."""
        node = self._definitions[name]
        if isinstance(node, ast.ClassDef):
            return set()
        parts = node.body if isinstance(node, _FUNCTIONS) else [node]
        words = set()
        for inner in (inner for part in parts for inner in ast.walk(part)):
            if isinstance(inner, ast.Call) and isinstance(inner.func, ast.Attribute):
                words.add(inner.func.attr)
            elif isinstance(inner, ast.Call) and isinstance(inner.func, ast.Name):
                words.add(self._imports.get(inner.func.id, "").rpartition(".")[2])
        return words

    def digest_of(self, name: str) -> str:
        """Return the digest of a definition."""
        if name not in self._digests:
            scopes = (node for key, node in self._definitions.items() if _encloses(key, name))
            self._digests[name] = self._with_dependencies(scopes)
        return self._digests[name]

    def digest_of_parameters(self, test: str) -> str:
        """Return the digest of a test's `parametrize` decorators, or "" if it has none."""
        marks = [
            decorator
            for key, node in self._definitions.items()
            if _encloses(key, test)
            for decorator in getattr(node, "decorator_list", ())
            if isinstance(decorator, ast.Call) and "parametrize" in ast.unparse(decorator.func)
        ]
        return self._with_dependencies(marks) if marks else ""

    def _with_dependencies(self, nodes: Iterable[ast.AST]) -> str:
        writer = _Writer(self._definitions, self._imports, nodes)
        texts = []
        try:
            while writer.waiting:
                texts.append(writer.write(writer.waiting.popleft()))
        except RecursionError:
            return ""
        return digest("".join(texts))


def _encloses(scope: str, name: str) -> bool:
    return f"{name}::".startswith(f"{scope}::")


class _Writer:
    """A writer of syntax trees, which numbers the file's own names in the order of their use."""

    def __init__(
        self, definitions: dict[str, ast.AST], imports: dict[str, str], roots: Iterable[ast.AST]
    ) -> None:
        self._definitions, self._imports = definitions, imports
        self._numbers: dict[str, int] = {}
        self._variables: set[str] = set()
        self.waiting = collections.deque(roots)
        """The definitions that have been used, but not written."""

    def write(self, node: object) -> str:
        if isinstance(node, list):
            return "".join(map(self.write, node))
        if not isinstance(node, ast.AST):
            return "" if node is None else f"{node!a},"
        if isinstance(node, ast.Name):
            return f"{self._name(node.id)},"
        if isinstance(node, (*_FUNCTIONS, ast.ClassDef)):
            return self._definition(node)
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            return ""  # a docstring
        fields = [value for key, value in ast.iter_fields(node) if key not in _IGNORED_FIELDS]
        return f"{type(node).__name__}({self.write(fields)})"

    def _definition(self, node: ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef) -> str:
        if isinstance(node, ast.ClassDef):
            members = sorted(node.body, key=lambda member: getattr(member, "name", ""))
            shared = [member for member in members if not _is_test(member)]
            # A class that only groups tests adds nothing, so a function may move into one.
            return self.write([*node.bases, *shared])
        self._variables.update(arg.arg for arg in ast.walk(node.args) if isinstance(arg, ast.arg))
        return f"def({self.write(node.body)})"

    def _name(self, name: str) -> str:
        if name not in self._definitions and name not in self._variables:
            return self._imports.get(name, name)
        if name not in self._numbers:
            self._numbers[name] = len(self._numbers)
            if name in self._definitions:  # a parameter of this name is a fixture
                self.waiting.append(self._definitions[name])
        return str(self._numbers[name])


def _is_test(member: ast.AST) -> bool:
    return getattr(member, "name", "").lower().startswith("test")
