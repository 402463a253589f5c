"""Inserts lines and imports into a module's source, and leaves all other bytes alone."""

from __future__ import annotations

import ast
import builtins
import codecs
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
    mark = codecs.BOM_UTF8 if source.startswith(codecs.BOM_UTF8) else b""
    encoding = _encoding(source).removesuffix("-sig")
    # Decoding and encoding a line may change its bytes, as in Windows-932.
    lines = source.removeprefix(mark).splitlines(keepends=True)
    newline = lines[0].removeprefix(lines[0].rstrip(b"\r\n")) or b"\n"
    if len(lines) in inserted and not lines[-1].endswith((b"\r", b"\n")):
        lines[-1] += newline
    for index in sorted(inserted, reverse=True):
        added = "".join(f"{text}\n" for text in inserted[index])
        lines.insert(index, added.encode(encoding, "backslashreplace").replace(b"\n", newline))
    return mark + b"".join(lines)


def first_line(node: ast.stmt) -> int:
    """Return the number of the line in which a statement begins, including its decorators."""
    if isinstance(node, Function | ast.ClassDef) and node.decorator_list:
        return node.decorator_list[0].lineno
    return node.lineno


def _encoding(source: bytes) -> str:
    return tokenize.detect_encoding(iter(source.splitlines(keepends=True)).__next__)[0]


class Names(ast.NodeTransformer):
    """The names by which a module can refer to other modules' members before a given line."""

    def __init__(self, tree: ast.Module, line: int, module: str) -> None:
        self._module = module
        self._imported: dict[str, str] = {}
        self._modules: Sequence[str] = ()
        self._taken: set[str] = set()
        self.needed: set[str] = set()
        """The import statements to add."""
        self.end = first_line(tree.body[0]) - 1
        """The line after which they belong. A comment with the encoding has to stay at the top."""
        if ast.get_docstring(tree):
            self.end = tree.body[0].end_lineno or 0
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
