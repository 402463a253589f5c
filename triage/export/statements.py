"""Splits a module into top-level statements, each with the names that it binds, reads and
imports."""

from __future__ import annotations

import ast
import dataclasses
import sys
from collections.abc import Iterator, Sequence

from fuzzfarm.targets.support.source.imports import origin_of
from fuzzfarm.triage.export import scopes
from fuzzfarm.triage.export.scopes import Read

_HARMLESS = frozenset(
    {"abc", "abstractmethod", "cache", "cached_property", "classmethod", "contextlib"}
    | {"contextmanager", "dataclass", "dataclasses", "enum", "final", "functools", "lru_cache"}
    | {"overload", "override", "property", "runtime_checkable", "staticmethod", "total_ordering"}
    | {"typing", "unique", "wraps"}
)
"""Decorators without side effects.

Any other decorator may register the object that it decorates.
"""
_STANDARD = sys.stdlib_module_names | {"__future__"}

_PROGRAMS = frozenset({"fuzzfarm.targets.support.platform.guardian"})
"""The modules that copied code runs as programs, which need their `__main__` block."""


@dataclasses.dataclass(frozen=True, slots=True)
class Import:
    """One imported name: `attribute` of `module`, or the module itself if `attribute` is None.

    `name` is the local name, and `renamed` is true if the import uses `as`.
    """

    module: str
    attribute: str | None
    name: str
    renamed: bool = False

    @property
    def statement(self) -> str:
        """The statement that imports only this name."""
        if self.attribute is None:
            return f"import {self.module}" + (f" as {self.name}" if self.renamed else "")
        renamed = f" as {self.name}" if self.renamed else ""
        return f"from {self.module} import {self.attribute}{renamed}"


@dataclasses.dataclass(frozen=True, slots=True)
class Inner:
    """A nested import statement, with its first and last line within the piece."""

    imports: tuple[Import, ...]
    first: int
    last: int
    alone: bool
    """Whether the import is the only statement of its block."""


@dataclasses.dataclass(frozen=True, slots=True)
class Piece:
    """One top-level statement, including the comments above it."""

    text: str
    binds: frozenset[str]
    reads: frozenset[Read]
    imported: Import | None = None
    """The import, if the statement is one. An import of several names becomes several pieces."""
    inner: tuple[Inner, ...] = ()
    named: tuple[str, ...] = ()
    """The modules that the statement loads with `import_module("…")`."""
    effect: bool = False
    """Whether the statement has an import-time side effect other than binding names."""
    definition: bool = False
    """Whether the statement defines a function or class, which gets two empty lines around it."""
    gap: bool = False
    """Whether an empty line precedes the statement."""


@dataclasses.dataclass(frozen=True, slots=True)
class Module:
    """The pieces of one module, in order."""

    name: str
    package: bool
    pieces: tuple[Piece, ...]
    future: frozenset[str] = frozenset()
    """Names imported from `__future__`."""


def parse(name: str, source: str, package: bool) -> Module:
    """Split the source of the module `name` into pieces; raise SyntaxError if it is invalid."""
    tree = ast.parse(source)
    lines = source.splitlines()
    future: set[str] = set()
    pieces: list[Piece] = []
    body = tree.body[1:] if ast.get_docstring(tree, clean=False) is not None else tree.body
    parent_package = name if package else name.rpartition(".")[0]
    for at, node in enumerate(body):
        if isinstance(node, ast.ImportFrom) and node.module == "__future__":
            future.update(item.name for item in node.names)
        elif isinstance(node, ast.Import | ast.ImportFrom):
            pieces += (
                Piece(item.statement, frozenset({item.name}), frozenset(), item)
                for item in _imports(node, parent_package)
            )
        elif name in _PROGRAMS or not _is_idle(node):
            following = body[at + 1] if at + 1 < len(body) else None
            end = following if following is not None and _explains(node, following) else node
            pieces.append(_piece(node, end, lines, parent_package))
    return Module(name, package, tuple(pieces), frozenset(future))


def _piece(node: ast.stmt, end: ast.stmt, lines: Sequence[str], parent_package: str) -> Piece:
    decorators: list[ast.expr] = getattr(node, "decorator_list", [])
    begin = first = min([node.lineno, *(item.lineno for item in decorators)]) - 1
    while begin > 0 and lines[begin - 1].startswith("#"):
        begin -= 1
    bound = scopes.binds([node])
    text = "\n".join(lines[begin : end.end_lineno])
    return Piece(
        text=text,
        binds=bound,
        reads=scopes.reads(node),
        inner=tuple(_inner(node, begin + 1, parent_package)),
        named=tuple(_named(node)) if "import_module" in text else (),
        effect=_has_effect(node, decorators, bound),
        definition=isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef),
        gap=begin > 0 and not lines[min(begin, first) - 1].strip(),
    )


def _imports(node: ast.Import | ast.ImportFrom, parent_package: str) -> Iterator[Import]:
    for item in node.names:
        renamed = item.asname is not None
        if isinstance(node, ast.Import):
            yield Import(item.name, None, scopes.bound_by(item), renamed)
            continue
        module = origin_of(node, parent_package, is_package=True)
        yield Import(module, item.name, item.asname or item.name, renamed)


def _inner(node: ast.stmt, first_line: int, parent_package: str) -> Iterator[Inner]:
    for parent in scopes.statements(node):
        for block in ("body", "orelse", "finalbody"):
            statements: object = getattr(parent, block, None)
            if not isinstance(statements, list):
                continue
            for item in statements:
                if isinstance(item, ast.Import | ast.ImportFrom):
                    yield Inner(
                        tuple(_imports(item, parent_package)),
                        item.lineno - first_line,
                        (item.end_lineno or item.lineno) - first_line,
                        len(statements) == 1,
                    )


def _named(node: ast.stmt) -> Iterator[str]:
    for item in ast.walk(node):
        match item:
            case ast.Call(
                func=ast.Attribute(attr="import_module") | ast.Name(id="import_module"),
                args=[ast.Constant(value=str(name)), *_],
            ):
                yield name


def _is_idle(node: ast.stmt) -> bool:
    """Return whether a test never needs the statement.

    That holds for docstrings, `if TYPE_CHECKING` and a `__main__` block.
    """
    match node:
        case ast.Expr(value=ast.Constant()) | ast.Pass():
            return True
        case ast.If(test=ast.Name(id="TYPE_CHECKING") | ast.Attribute(attr="TYPE_CHECKING")):
            return not node.orelse
        case ast.If(test=ast.Compare(left=ast.Name(id="__name__"))):
            return True
    return False


def _explains(node: ast.stmt, next_one: ast.stmt) -> bool:
    """Return whether the next statement is the docstring of this assignment."""
    return isinstance(node, ast.Assign | ast.AnnAssign) and (
        isinstance(next_one, ast.Expr)
        and isinstance(next_one.value, ast.Constant)
        and isinstance(next_one.value.value, str)
    )


def _has_effect(node: ast.stmt, decorators: Sequence[ast.expr], bound: frozenset[str]) -> bool:
    match node:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            return any(_root(item) not in _HARMLESS for item in decorators)
        case ast.Assign(targets=targets):
            return not all(isinstance(item, ast.Name | ast.Tuple | ast.List) for item in targets)
        case ast.AnnAssign(target=target) | ast.AugAssign(target=target):
            return not isinstance(target, ast.Name)
    return not bound


def _root(node: ast.expr) -> str:
    while isinstance(node, ast.Call | ast.Attribute):
        node = node.func if isinstance(node, ast.Call) else node.value
    return node.id if isinstance(node, ast.Name) else ""


def is_standard(module: str) -> bool:
    """Return whether the module belongs to the standard library."""
    return module.partition(".")[0] in _STANDARD
