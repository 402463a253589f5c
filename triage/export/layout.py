"""Formats copied code, either as one flat module or as a dictionary of module sources."""

from __future__ import annotations

import ast
import builtins
import dataclasses
import functools
import graphlib
from collections.abc import Iterable, Iterator, Sequence

from fuzzfarm.triage.export.closure import Closure
from fuzzfarm.triage.export.scopes import statements
from fuzzfarm.triage.export.statements import Import, Inner, Module, Piece, is_standard

MAX_COLUMNS = 100
_MODULE_NAMES = frozenset({"__name__", "__file__", "__spec__", "__package__", "__doc__", "globals"})


@functools.lru_cache(maxsize=512)  # keyed by identity: crashes of one check share the closure
def flat(closure: Closure, reserved: frozenset[str]) -> tuple[list[Import], str] | None:
    """Return all copied code as one module: its imports, and the remaining source.

    Return None if a name would change its meaning: two modules define it differently, a module is
    used as a value, the name is in `reserved`, or pytest would collect it.
    """
    modules = [module for module in closure.modules if module.pieces]
    order = _order(modules, closure)
    if order is None or not _is_plain(modules, closure):
        return None
    imports = list(dict.fromkeys(_foreign(modules, closure)))
    meanings = [(item.name, item.statement) for item in imports]
    meanings += [(name, module.name) for module in modules for name in _own(module)]
    names = {name for name, _ in meanings}
    taken = {(name, f"import {name}") for name in reserved}
    if len({*meanings}) != len(names) or reserved & {name for name, _ in {*meanings} - taken}:
        return None
    if any(name.startswith(("test", "Test", "pytest_")) for name in names):
        return None
    for module in modules:
        bound = {name for piece in module.pieces for name in piece.binds}
        read = {name for piece in module.pieces for name, _ in piece.reads}
        if read & _MODULE_NAMES or (read - bound) & names & set(dir(builtins)):
            return None
    bodies = [(module.name, _without_imports(module, closure)) for module in order]
    parts = [f"# From {name}{_spacing(pieces)}{_body(pieces)}" for name, pieces in bodies if pieces]
    return imports, "\n\n\n".join(parts)


@functools.lru_cache(maxsize=512)  # crashes of one check share the closure
def embedded(closure: Closure) -> str:
    """Return the source of `SOURCES`, a dictionary from module name to module source."""
    lines = ["SOURCES = {"]
    for module in closure.modules:
        lines.append(f'    "{module.name}": {_string(_source(module))},')
    return "\n".join([*lines, "}"])


def import_lines(imports: Iterable[Import]) -> str:
    """Return sorted import statements, with the standard library first."""
    standard: list[Import] = []
    foreign: list[Import] = []
    for item in set(imports):
        (standard if is_standard(item.module) else foreign).append(item)
    blocks = [_import_block(block) for block in (standard, foreign) if block]
    return "\n\n".join(blocks)


def _import_block(imports: Sequence[Import]) -> str:
    lines = sorted(item.statement for item in imports if item.attribute is None)
    sources = sorted({item.module for item in imports if item.attribute is not None})
    for source in sources:
        names = sorted(
            (
                item.statement.partition(" import ")[2]
                for item in imports
                if item.module == source and item.attribute is not None
            ),
            key=lambda name: (not name.isupper(), not name[0].isupper(), name),
        )
        line = f"from {source} import {', '.join(names)}"
        if len(line) > MAX_COLUMNS:
            line = "\n".join([f"from {source} import (", *(f"    {name}," for name in names), ")"])
        lines.append(line)
    return "\n".join(lines)


# The flat layout


def _own(module: Module) -> Iterator[str]:
    """Yield the names that a module defines, as opposed to those that it imports."""
    for piece in module.pieces:
        if piece.imported is None:
            yield from piece.binds


def _foreign(modules: Sequence[Module], closure: Closure) -> Iterator[Import]:
    for module in modules:
        for piece in module.pieces:
            if piece.imported is not None and not closure.embeds(piece.imported.module):
                yield piece.imported


def _embedded_imports(piece: Piece, closure: Closure) -> Iterator[Import]:
    if piece.imported is not None and closure.embeds(piece.imported.module):
        yield piece.imported
    for inner in piece.inner:
        yield from (item for item in inner.imports if closure.embeds(item.module))


def _is_plain(modules: Sequence[Module], closure: Closure) -> bool:
    """Return whether copied code is only imported as `from module import name`, without `as`."""
    for module in modules:
        if module.future - {"annotations"}:
            return False
        for piece in module.pieces:
            if any(closure.embeds(name) for name in piece.named):
                return False
            if "*" in piece.binds:
                return False
            for item in _embedded_imports(piece, closure):
                if item.attribute == "*" or item.renamed or closure.is_module(item):
                    return False
            for inner in piece.inner:
                if _is_ours(inner, closure) and inner.alone:
                    return False
    return True


def _is_ours(inner: Inner, closure: Closure) -> bool:
    return any(closure.embeds(item.module) for item in inner.imports)


def _order(modules: Sequence[Module], closure: Closure) -> list[Module] | None:
    """Return the modules in dependency order, or None if their imports form a cycle."""
    known = {module.name: module for module in modules}
    sorter: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter()
    for module in modules:
        needed = {
            piece.imported.module
            for piece in module.pieces
            if piece.imported is not None and closure.embeds(piece.imported.module)
        }
        sorter.add(module.name, *sorted(needed))
    try:
        return [known[name] for name in sorter.static_order() if name in known]
    except graphlib.CycleError:
        return None


def _without_imports(module: Module, closure: Closure) -> list[Piece]:
    pieces = []
    for piece in module.pieces:
        if piece.imported is None:
            dropped = [inner for inner in piece.inner if _is_ours(inner, closure)]
            pieces.append(_untested(_dropping(piece, dropped)))
    return pieces


def _dropping(piece: Piece, inners: Sequence[Inner]) -> Piece:
    """Return the piece without these import statements and the empty line after each."""
    lines: list[str | None] = list(piece.text.split("\n"))
    for inner in inners:
        end = inner.last + 1
        if end < len(lines) and not (lines[end] or "").strip():
            end += 1
        lines[inner.first : end] = [None] * (end - inner.first)
    text = "\n".join(line for line in lines if line is not None)
    return dataclasses.replace(piece, text=text, inner=())


def _untested(piece: Piece) -> Piece:
    """Remove the piece's docstrings if they contain doctests, which pytest might run."""
    return _bare(piece) if ">>> " in piece.text else piece


def _body(pieces: Sequence[Piece]) -> str:
    text = ""
    for at, piece in enumerate(pieces):
        if at:
            blank_lines = 2 if pieces[at - 1].definition or piece.definition else int(piece.gap)
            text += "\n" * (1 + blank_lines)
        text += piece.text
    return text


# The layout with modules in strings


def _source(module: Module) -> str:
    imports = [piece.imported for piece in module.pieces if piece.imported is not None]
    rest = [_bare(piece) for piece in module.pieces if piece.imported is None]
    future = [Import("__future__", name, name).statement for name in sorted(module.future)]
    head = "\n\n".join(part for part in ("\n".join(future), import_lines(imports)) if part)
    body = _body(rest)
    if not body:
        return f"{head}\n" if imports else ""
    return f"{head}{_spacing(rest) if head else ''}{body}\n"


def _spacing(pieces: Sequence[Piece]) -> str:
    """Return the line breaks between a heading and the first of these pieces."""
    return "\n\n\n" if pieces[0].definition else "\n\n"


@functools.lru_cache(maxsize=1 << 14)  # targets share most of fuzzfarm's pieces
def _bare(piece: Piece) -> Piece:
    """Return the piece without docstrings, which were written for readers of the original file."""
    return dataclasses.replace(piece, text=_bare_text(piece.text))


def _bare_text(source: str) -> str:
    lines: list[str | None] = list(source.split("\n"))
    for node in statements(ast.parse(source)):
        body: object = getattr(node, "body", None)
        if not isinstance(body, list) or len(body) < 2:
            continue
        for item in body:
            if isinstance(item, ast.Expr) and isinstance(item.value, ast.Constant):
                end = item.end_lineno or item.lineno
                if item is body[0] and end < len(lines) and not (lines[end] or "").strip():
                    end += 1
                lines[item.lineno - 1 : end] = [None] * (end - item.lineno + 1)
    return "\n".join(line for line in lines if line is not None).rstrip()


@functools.lru_cache(maxsize=4096)  # targets share most of the modules
def _string(source: str) -> str:
    """Return a string literal for the source, as a raw multi-line string where possible."""
    if not source:
        return '""'
    for quotes in ('"""', "'''"):
        if source.endswith("\n") and not any(part in source for part in (quotes, "\r", "\0")):
            return f"r{quotes}\n{source}{quotes}"
    return repr(source)
