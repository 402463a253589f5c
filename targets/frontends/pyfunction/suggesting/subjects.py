"""Finds the functions and classes that a built-in target could take as its subject.

The source is only read, so the clues are its constants, its calls and its parameters. A run then
recognizes the shape by calling the code.
"""

from __future__ import annotations

import ast
import dataclasses
import functools
import os
import pathlib
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.frontends.pyfunction.seeds.files import text_in
from fuzzfarm.targets.frontends.pyfunction.suggesting.packages import Source
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.source import locating

_Function = ast.FunctionDef | ast.AsyncFunctionDef
_Definition = _Function | ast.ClassDef
_MAY_FIT: Final = re.compile(
    r"\\r\\n|asm|(?i:sql|packet|stmt|cron)|realpath|normpath|resolve\("
    r"|def (?:delete|tick|remove|cancel|next)"
)
_WRITES_FRAMES: Final = re.compile(r"(?i)encode|serial|dump|write|format|pack(?!et)|build|send")


class Fit(NamedTuple):
    """A callable that may be the subject of a target."""

    target: str
    code: str


@dataclasses.dataclass(frozen=True, slots=True)
class _Clues:
    """The facts about one definition, and all that it uses in its module."""

    name: str
    parameters: int
    """The number of required parameters. That of `feed` counts for a class."""
    constants: frozenset[object]
    words: str
    """The names in the code, in lower case."""
    own_words: str
    """The definition's name, its parameters and its docstring, in lower case."""
    methods: frozenset[str] = frozenset()
    result: str = ""
    """The type hint of a function's result."""

    def has_method(self, pattern: str) -> bool:
        """Return whether the name of a method begins with a match of this pattern."""
        return any(re.match(pattern, name) for name in self.methods)

    def has(self, text: str) -> bool:
        """Return whether a string or bytes constant contains this text."""
        texts = (it.decode("latin-1") if isinstance(it, bytes) else it for it in self.constants)
        return any(isinstance(it, str) and text in it for it in texts)


def _is_resp(clues: _Clues) -> bool:
    has_types = all({sign, sign.encode(), ord(sign)} & clues.constants for sign in "$*")
    return clues.parameters == 1 and has_types and (clues.has("\r\n") or "readline" in clues.words)


def _is_sql(clues: _Clues) -> bool:
    is_named = re.search("normali|digest|fingerprint|obfuscat|redact", clues.name.lower())
    is_of_sql = re.search("sql|query|statement", clues.own_words)
    # A hash of the digest hides what it reveals.
    is_only_hash = "hashlib" in clues.words and clues.result in ("", "str", "bytes", "int")
    return clues.parameters == 1 and bool(is_named and is_of_sql) and not is_only_hash


def _is_path(clues: _Clues) -> bool:
    has_root = re.search("root|base|dir|folder", clues.own_words)
    confines = re.search("relative_to|commonpath|startswith|parents", clues.words)
    resolves = re.search(r"realpath|normpath|abspath|\bresolve\b", clues.words)
    return clues.parameters == 2 and bool(has_root and confines and resolves)


def _is_mysql(clues: _Clues) -> bool:
    is_little_endian = "little" in clues.constants or clues.has("<I") or 16 in clues.constants
    is_parser = is_little_endian and re.search("packet|stmt|statement.id", clues.name.lower())
    is_classifier = re.search(
        "classif|is_read|is_write|route|primary|replica", clues.name.lower()
    ) and (clues.has("SELECT") or clues.has("select"))
    return clues.parameters == 1 and bool(is_parser or is_classifier)


def _is_wasm(clues: _Clues) -> bool:
    return clues.parameters == 1 and (clues.has("\0asm") or 0x6D736100 in clues.constants)


def _is_kv(clues: _Clues) -> bool:
    has_methods = {"get", "delete"} <= clues.methods and {"set", "put"} & clues.methods
    # A client of a server has these methods too, but reads no clock.
    reads_clock = re.search(r"\b(?:monotonic|time|now|clock)\b", clues.words)
    return bool(has_methods and reads_clock) and not _is_gossip(clues)


def _is_gossip(clues: _Clues) -> bool:
    return "tick" in clues.methods and clues.has_method("receive|handle(_message)?$|on_message")


def _is_scheduler(clues: _Clues) -> bool:
    if not clues.methods:
        is_next_time = clues.parameters == 2 and "next" in clues.name.lower()
        return is_next_time and clues.has("*") and "weekday" in clues.words
    has_jobs = clues.has_method("add|register|schedule") and clues.has_method("remove|cancel")
    runs_jobs = clues.has_method(".*(due|pending)|tick")
    return has_jobs and runs_jobs and (clues.has("*") or "cron" in clues.words)


_TARGETS: Final[dict[str, Callable[[_Clues], bool]]] = {
    "resp": _is_resp,
    "sql": _is_sql,
    "path": _is_path,
    "mysql": _is_mysql,
    "wasm": _is_wasm,
    "kv": _is_kv,
    "gossip": _is_gossip,
    "scheduler": _is_scheduler,
}


def fits(sources: Sequence[Source]) -> list[Fit]:
    """Return the callables of some packages that look like the subject of a built-in target."""
    found = []
    for module, file in _modules(sources):
        text = text_in(file)
        try:
            tree = ast.parse(text) if _MAY_FIT.search(text) else None
        except (SyntaxError, ValueError, RecursionError):
            continue
        for clues in _definitions(tree) if tree else ():
            targets = (target for target, is_fit in _TARGETS.items() if is_fit(clues))
            found += [Fit(target, _code(module, file, clues.name)) for target in targets]
    return sorted(found, key=lambda fit: list(_TARGETS).index(fit.target))


def unsaved(found: Sequence[Fit]) -> list[Fit]:
    """Return the callables that are not yet a default subject of any target."""
    entries = (entry for group in default_subjects.entries().values() for entry in group)
    known = {_module_and_name(entry.subject) for entry in entries}
    return [fit for fit in found if _module_and_name(fit.code) not in known]


def _module_and_name(code: str) -> str:
    return user_code.split_options(default_subjects.importable(code, pathlib.Path.cwd()))[0]


def _code(module: str, file: pathlib.Path, name: str) -> str:
    """Return `MODULE:NAME`, or `FILE.py:NAME` if a run would not find the module."""
    if locating.find(module, locating.search_folders()) is None:
        return f"{os.path.relpath(file)}:{name}"
    return f"{module}:{name}"


def _modules(sources: Sequence[Source]) -> Iterator[tuple[str, pathlib.Path]]:
    for source in sources:
        for file in sorted(source.top.rglob("*.py")) if source.top.is_dir() else [source.top]:
            parts = file.relative_to(source.top.parent).with_suffix("").parts
            module = ".".join(parts).removesuffix(".__init__")
            is_test = any(part.startswith("test") for part in parts[1:])
            if f"{module}.".startswith(f"{source.module}.") and not is_test:
                yield module, file


def _definitions(tree: ast.Module) -> Iterator[_Clues]:
    statements: dict[str, ast.stmt] = {}
    for node in tree.body:
        if isinstance(node, _Definition):
            statements[node.name] = node
        elif isinstance(node, ast.Assign | ast.AnnAssign):
            names = (it for it in ast.walk(node) if isinstance(it, ast.Name))
            statements |= {it.id: node for it in names if isinstance(it.ctx, ast.Store)}
    walk = functools.cache(lambda statement: [*ast.walk(statement)])
    for name, node in statements.items():
        if not isinstance(node, _Definition) or name.startswith("_") or _WRITES_FRAMES.search(name):
            continue
        nodes = list(_reached(node, statements, walk))
        methods = {it.name: it for it in node.body if isinstance(it, _Function)}
        function = methods.get("feed") if isinstance(node, ast.ClassDef) else node
        arguments = []
        required = 0
        if function is not None:
            arguments = [*function.args.posonlyargs, *function.args.args]
            if function is not node:
                arguments = arguments[1:]  # without `self`
            required = len(arguments) - len(function.args.defaults)
        words = (getattr(it, "id", "") or getattr(it, "attr", "") for it in nodes)
        own_words = (name, *(it.arg for it in arguments), ast.get_docstring(node) or "")
        yield _Clues(
            name,
            required,
            frozenset(it.value for it in nodes if isinstance(it, ast.Constant)),
            " ".join(words).lower(),
            " ".join(own_words).lower(),
            frozenset(methods if isinstance(node, ast.ClassDef) else ()),
            ast.unparse(function.returns) if function and function.returns else "",
        )


def _reached(
    start: ast.stmt, statements: dict[str, ast.stmt], walk: Callable[[ast.stmt], list[ast.AST]]
) -> Iterator[ast.AST]:
    """Yield the nodes of a statement, and of the module's statements that it refers to."""
    pending = [start]
    for statement in pending:
        for node in walk(statement):
            yield node
            used = statements.get(node.id) if isinstance(node, ast.Name) else None
            if used is not None and used not in pending:
                pending.append(used)
