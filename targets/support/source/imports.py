"""Resolves import statements to the names that they bind and the modules that they refer to."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from typing import NamedTuple


class Imported(NamedTuple):
    """A module, or a name that is imported from a module. The name may be `*`."""

    module: str
    name: str = ""
    is_exported: bool = False
    """Whether the import has the form `from a import b as b`."""

    @property
    def dotted(self) -> str:
        """The full dotted name."""
        return ".".join(filter(None, (self.module, self.name)))


def origin_of(node: ast.ImportFrom, module: str, *, is_package: bool) -> str:
    """Return the absolute name of the module that a `from` statement in `module` imports from.

    >>> origin_of(ast.parse("from ..b import c").body[0], "top.a.inner", is_package=False)
    'top.b'
    """
    parts = [*module.split("."), *(["__init__"] if is_package else [])]
    above = parts[: -node.level] if node.level else []
    return ".".join([*above, *filter(None, [node.module])])


def bound_by(node: ast.AST, module: str, *, is_package: bool) -> Iterator[tuple[str, Imported]]:
    """Yield the names that a node in `module` binds if it is an import, each with its meaning."""
    if isinstance(node, ast.Import):
        for alias in node.names:
            top = alias.name.partition(".")[0]
            yield alias.asname or top, Imported(alias.name if alias.asname else top)
    elif isinstance(node, ast.ImportFrom):
        origin = origin_of(node, module, is_package=is_package)
        for it in node.names:
            yield it.asname or it.name, Imported(origin, it.name, it.asname == it.name)
