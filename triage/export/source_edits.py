"""Inserts lines and imports into a module's source, and writes the change as a diff."""

from __future__ import annotations

import ast
import builtins
import difflib
import io
import tokenize
from collections.abc import Mapping, Sequence

from fuzzfarm.harness.failures.meaning import Value

Function = ast.FunctionDef | ast.AsyncFunctionDef


def lines_of(source: bytes) -> list[str]:
    """Return the lines of a module with their own line breaks."""
    return io.StringIO(source.decode(_encoding(source)), newline="").readlines()


def with_insertions(source: bytes, inserted: Mapping[int, Sequence[str]]) -> bytes:
    """Return a module with new texts after the lines of these numbers."""
    lines = lines_of(source)
    newline = "\r\n" if lines[0].endswith("\r\n") else "\n"
    if len(lines) in inserted and not lines[-1].endswith("\n"):
        lines[-1] += newline
    for index in sorted(inserted, reverse=True):
        lines[index:index] = [f"{text}\n".replace("\n", newline) for text in inserted[index]]
    return "".join(lines).encode(_encoding(source), "backslashreplace")


def _encoding(source: bytes) -> str:
    return tokenize.detect_encoding(io.BytesIO(source).readline)[0]


def difference(name: bytes, old: bytes, new: bytes) -> bytes:
    """Return the unified diff of one file."""
    before, after = (io.BytesIO(content).readlines() for content in (old, new))
    lines = difflib.diff_bytes(difflib.unified_diff, before, after, b"a/" + name, b"b/" + name)
    unfinished = b"\n\\ No newline at end of file\n"
    return b"".join(line if line.endswith(b"\n") else line + unfinished for line in lines)


class Names(ast.NodeTransformer):
    """The names by which a module can refer to other modules' members before a given line."""

    def __init__(self, tree: ast.Module, line: int, module: str) -> None:
        self._module = module
        self._imported: dict[str, str] = {}
        self._modules: Sequence[str] = ()
        self._taken: set[str] = set()
        self.needed: set[str] = set()
        """The import statements to add."""
        self.end = (tree.body[0].end_lineno or 0) if ast.get_docstring(tree) else 0
        """The line after which they belong."""
        for node in tree.body:
            if isinstance(node, Function | ast.ClassDef):
                self._taken.add(node.name)
                continue
            for part in ast.walk(node):
                if isinstance(part, ast.Name):
                    self._taken.add(part.id)
                elif isinstance(part, ast.alias):
                    self._taken.add(part.asname or part.name)
            if isinstance(node, ast.Import | ast.ImportFrom) and node.lineno < line:
                self.end = node.end_lineno or 0
                prefix = "" if isinstance(node, ast.Import) else f"{'.' * node.level}{node.module}."
                self._imported |= {prefix + it.name: it.asname or it.name for it in node.names}

    def of(self, module: str, name: str) -> str:
        """Return an expression for a member of a module, and note any import that it needs."""
        path = f"{module}.{name}"
        if module == self._module:
            return name
        if path not in self._imported and module in self._imported:
            return f"{self._imported[module]}.{name}"
        if path not in self._imported:
            alias = path.replace(".", "_") if name in self._taken or name in dir(builtins) else name
            self.needed.add(f"from {module} import {name}{'' if alias == name else f' as {alias}'}")
            self._imported[path] = alias
            self._taken.add(alias)
        return self._imported[path]

    def of_module(self, module: str) -> str:
        """Return the name of a top-level module, and note any import that it needs."""
        if module not in self._imported:
            self.needed.add(f"import {module}")
            self._imported[module] = module
        return self._imported[module]

    def localized(self, value: Value) -> str:
        """Return the source of a value with the module's own names."""
        self._modules = value.modules
        return ast.unparse(self.visit(ast.parse(value.source, mode="eval")))

    def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
        """Replace a qualified name with the module's own name for it."""
        if (module := ast.unparse(node.value)) in self._modules:
            return ast.Name(self.of(module, node.attr))
        return self.generic_visit(node)
