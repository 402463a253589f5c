"""Reads the facts about an atheris harness from its source code, without running it."""

from __future__ import annotations

import ast
import collections
import dataclasses
import functools
import pathlib
import re
import warnings
from typing import Final

from fuzzfarm.targets.support.errors import FarmError, one_line

MOST_BYTES: Final = 1 << 20
"""The size above which a file is assumed to hold data rather than a harness."""
_NO_ENTRIES: Final = ("Consume", "Pick", "range", "append", "BytesIO", "StringIO")
_SERVERS: Final = frozenset(("bind", "create_server", "serve_forever", "make_server"))
_FLAG: Final = re.compile(r"-([a-z_]+)=([^\s%{]+)")
"""A flag with its value, and not a template for one."""


@dataclasses.dataclass(frozen=True, slots=True)
class Source:
    """The facts about one Python file."""

    imports: tuple[str, ...]
    """The imported modules, starting with the one that the file most likely tests."""
    names: frozenset[str]
    """The names, attributes and keywords that the code uses."""
    flags: tuple[tuple[str, str], ...]
    """The libFuzzer flags that occur as string literals, each with its value."""
    entry: str
    """The name of the first function that receives a provided value, or "" if none is evident."""
    is_exclusive: bool
    """Whether the code opens a port or names a file in /tmp, which two processes cannot share."""
    calls_at_top: bool
    """Whether the file does something when it is run, other than to define and to import."""


@functools.cache
def read(path: pathlib.Path) -> Source:
    """Return the facts about a file. Raise FarmError if it is not valid Python."""
    tree = parse(path)
    uses = collections.Counter[str]()
    flags, has_fixed_file = [], False
    for node in ast.walk(tree):
        if isinstance(node, ast.Name | ast.Attribute):
            uses[node.id if isinstance(node, ast.Name) else node.attr] += 1
        elif isinstance(node, ast.keyword) and node.arg:
            uses[node.arg] += 1
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            flags += [(it[1], it[2]) for it in [_FLAG.fullmatch(node.value)] if it]
            uses["custom_mutator"] += node.value == "custom_mutator"  # a key of `**options`
            has_fixed_file |= node.value.startswith(("/tmp/", "/var/tmp/", "/dev/shm/"))
    marked = {name for block in _instrumented_blocks(tree) for name, _ in _imports(block)}
    counts = collections.Counter[str]()
    for name, bound in _imports(tree):
        counts[name] += uses[bound]
    imports = sorted(counts, key=lambda name: (name not in marked, -counts[name]))
    return Source(
        imports=tuple(imports),
        names=frozenset(+uses),
        flags=tuple(flags),
        entry=_entry(tree),
        is_exclusive=has_fixed_file or not _SERVERS.isdisjoint(uses),
        calls_at_top=any(map(_calls, tree.body)),
    )


def parse(path: pathlib.Path) -> ast.Module:
    """Return the syntax tree of a file. Raise FarmError if it cannot be read or parsed."""
    try:
        with warnings.catch_warnings(action="ignore"):  # such as for invalid escape sequences
            return ast.parse(path.read_bytes(), str(path))
    except OSError as error:
        raise FarmError(
            f"{path} cannot be read: {error.strerror}: name an existing file"
        ) from error
    except (SyntaxError, ValueError, RecursionError) as error:
        raise FarmError(f"{path} is not valid Python: {one_line(error)}: fix the file") from error


def helpers_of(path: pathlib.Path) -> list[pathlib.Path]:
    """Return the modules in the file's own folder that it imports, directly or through others."""
    found = [path]
    for file in found:  # it grows by the modules that are found
        for name in read(file).imports:
            other = path.with_name(f"{name.partition('.')[0]}.py")
            if other not in found and other.is_file() and _is_valid(other):
                found.append(other)
    return found[1:]


def is_harness(path: pathlib.Path) -> bool:
    """Return whether running a file starts atheris, maybe through a module in its own folder.

    Raise FarmError if the file mentions atheris but is not valid Python.
    """
    try:
        if not path.is_file() or path.stat().st_size > MOST_BYTES:
            return False
        content = path.read_bytes()
    except OSError:
        return False
    if b"atheris" in content and b"Setup" in content and b"\0" not in content[:1024]:
        source = read(path)
        if _starts_atheris(source):
            return source.calls_at_top
    # Parsing every file of a large project would delay each run, so the name must hint at it.
    if path.suffix != ".py" or "fuzz" not in f"{path.parent.name}/{path.name}".lower():
        return False
    if not _is_valid(path) or not read(path).calls_at_top:
        return False
    return any(_starts_atheris(read(helper)) for helper in helpers_of(path))


def _starts_atheris(source: Source) -> bool:
    uses_atheris = any(name.startswith("atheris") for name in source.imports)
    return uses_atheris and {"Setup", "Fuzz"} <= source.names


def _is_valid(path: pathlib.Path) -> bool:
    try:
        read(path)
    except FarmError:
        return False
    return True


def _calls(statement: ast.stmt) -> bool:
    """Return whether a statement at the top level calls something for its effect."""
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return False
    if isinstance(statement, ast.Expr | ast.Raise):
        return any(isinstance(node, ast.Call) for node in ast.walk(statement))
    inner = (*getattr(statement, "body", ()), *getattr(statement, "orelse", ()))
    return any(map(_calls, inner))


def _entry(tree: ast.Module) -> str:
    calls = [node for node in ast.walk(tree) if isinstance(node, ast.Call) and node.args]
    for call in sorted(calls, key=lambda node: node.lineno):
        name = getattr(call.func, "id", getattr(call.func, "attr", ""))
        if "Consume" in ast.unparse(call.args[0]) and not name.startswith(_NO_ENTRIES):
            return name
    return ""


def _instrumented_blocks(tree: ast.Module) -> list[ast.With]:
    blocks = (node for node in ast.walk(tree) if isinstance(node, ast.With))
    return [it for it in blocks if "instrument_imports" in ast.unparse(it.items[0].context_expr)]


def _imports(tree: ast.AST) -> list[tuple[str, str]]:
    """Return each module that is imported below a node, with the name that the import binds."""
    found = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            found += [(it.name, it.asname or it.name.partition(".")[0]) for it in node.names]
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            found += [(node.module, it.asname or it.name) for it in node.names]
    return found
