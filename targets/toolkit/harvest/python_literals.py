"""Extracts the texts and bytes that Python code and documentation pass to a function."""

from __future__ import annotations

import ast
import collections
import contextlib
import enum
import re
import textwrap
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.secrets.secret_detector import is_secret_identifier
from fuzzfarm.targets.support.source.trees import last_name, parsed

MOST_BYTES: Final = 4096
"""The size of the largest seed."""
_DEPTH: Final = 6
"""The number of names, wrappers and operators that are followed to reach a literal."""
_WRAPPERS: Final = frozenset(
    ("StringIO", "BytesIO", "bytes", "bytearray", "memoryview", "str", "b", "u")
)
_METHODS: Final = frozenset(("encode", "decode", "strip", "lstrip", "rstrip", "format", "replace"))
_DOCTEST: Final = re.compile(r"(?m)^[ \t]*>>> (.*(?:\n[ \t]*\.\.\.(?: .*)?$)*)")
_FENCED: Final = re.compile(r"(?ms)^[ \t]*```+[ \t]*(\w*)[^\n]*\n(.*?)^[ \t]*```")
_INDENTED: Final = re.compile(
    r"(?m)(?::: ?(\w*)|:)\n\n(([ \t]+)\S.*(?:\n+\3.*)*)",
)
_SETTERS: Final = ("setdefault", "setenv", "putenv", "getenv")
_QUOTED: Final = re.compile(r"""``([^`\n]+)``|(?<![\w:`])([`"'])([^`"'\n]+)\2(?!\w)""")
_SHELLS: Final = frozenset(("sh", "bash", "shell", "console", "zsh", "pycon", "image", "toctree"))
_COMMAND: Final = re.compile(r"\s*(?:\$ |>>> |:\w+:|(?:pip3?|python3?|uv|git|conda|tox|sudo) )")


class Rank(enum.IntEnum):
    """The likelihood that a value is an input of the function, best first."""

    ARGUMENT = 0
    """A value that is passed to the function."""
    NEARBY = 1
    """A value in a test that calls the function, or in the function's docstring."""
    FILE = 2
    """The content of a data file."""
    OTHER = 3
    """Any other value in tests or examples."""


Found = Iterator[tuple[Rank, str | bytes]]
_Values = dict[str, list[ast.expr]]
"""The expressions that are assigned to each name."""


def in_code(tree: ast.Module, qualname: str) -> Found:
    """Yield the literals in tests or examples. `qualname` is `FUNCTION` or `CLASS.METHOD`."""
    owner, _, function = qualname.rpartition(".")
    names = {function}
    scopes: list[list[ast.AST]] = [[]]
    pending: list[ast.AST] = list(tree.body)
    for node in pending:
        if isinstance(node, ast.ClassDef):
            pending += node.body
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            scopes.append(list(_nodes(node)))
        elif isinstance(node, ast.ImportFrom):
            names.update(it.asname for it in node.names if it.name == function and it.asname)
        else:
            scopes[0] += _nodes(node)
    shared = _assigned(scopes[0], {})
    for nodes in scopes:
        calls = [it for it in nodes if isinstance(it, ast.Call) and last_name(it.func) in names]
        calls = [call for call in calls if not owner or _may_be_on(call, owner)]
        values = _assigned(nodes, shared) if calls else {}
        for call in calls:
            arguments = (*call.args, *(it.value for it in call.keywords if not call.args))
            texts = (list(_texts(argument, values, _DEPTH)) for argument in arguments)
            yield from ((Rank.ARGUMENT, text) for text in next(filter(None, texts), ()))
        for node in nodes:
            if isinstance(node, ast.Constant) and isinstance(node.value, str | bytes):
                yield Rank.NEARBY if calls else Rank.OTHER, node.value


def _may_be_on(call: ast.Call, owner: str) -> bool:
    """Return whether a method is called on this class, or on something that is no other class."""
    receiver = last_name(call.func.value) if isinstance(call.func, ast.Attribute) else ""
    return receiver == owner or receiver == receiver.lower()


def in_prose(text: str, qualname: str) -> Found:
    """Yield the literals in the doctests and code blocks of a docstring, README or manual page."""
    examples = [re.sub(r"\n[ \t]*\.\.\. ?", "\n", it) for it in _DOCTEST.findall(text)]
    for is_python, block in _blocks(text):
        if is_python:
            examples.append(block)
        else:
            yield Rank.OTHER, block
    body = [node for tree in map(parsed, examples) if tree for node in tree.body]
    for rank, value in in_code(ast.Module(body, []), qualname):
        yield Rank.OTHER if rank is Rank.NEARBY else rank, value


def code_blocks(text: str) -> list[str]:
    """Return the blocks of Python code in a docstring, README or manual page."""
    return [block for is_python, block in _blocks(text) if is_python]


def _blocks(text: str) -> Iterator[tuple[bool, str]]:
    """Yield each block that is no shell command, with whether it is Python."""
    for language, indented in (*_FENCED.findall(text), *(it[:2] for it in _INDENTED.findall(text))):
        block = textwrap.dedent(indented)
        if language not in _SHELLS and not _COMMAND.match(block):
            is_call = not language and "(" in block and parsed(block) is not None
            yield language.startswith("py") or is_call, block


def in_docstrings(tree: ast.Module, qualname: str) -> Found:
    """Yield the examples in the docstrings of a module."""
    pending: list[ast.AST] = [tree]
    for node in pending:
        if not isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            continue
        pending += node.body
        text = ast.get_docstring(node) or ""
        if ">>>" in text or ":\n\n" in text or "```" in text:
            yield from in_prose(text, qualname)
        if getattr(node, "name", "") == qualname.rpartition(".")[2]:
            quoted = (it[0] or it[2] for it in _QUOTED.findall(text))
            yield from ((Rank.NEARBY, it) for it in quoted if not it.isidentifier())


def _nodes(root: ast.AST) -> Iterator[ast.AST]:
    """Yield the nodes below `root`, except for docstrings and values named like a secret."""
    pending = [root]
    while pending:
        node = pending.pop()
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            continue
        if is_secret_identifier(_label(node)):
            continue
        yield node
        if isinstance(node, ast.Dict):
            for key, value in zip(node.keys, node.values, strict=True):
                name = key.value if isinstance(key, ast.Constant) else None
                if not (isinstance(name, str) and is_secret_identifier(name)):
                    pending += [key, value] if key else [value]
        elif not isinstance(node, ast.Constant | ast.Name):
            pending += ast.iter_child_nodes(node)


def _label(node: ast.AST) -> str:
    """Return the name of the variable, item or parameter to which a node gives a value."""
    if isinstance(node, ast.keyword):
        return node.arg or ""
    if isinstance(node, ast.Call) and last_name(node.func) in _SETTERS and node.args[1:]:
        return str(node.args[0].value) if isinstance(node.args[0], ast.Constant) else ""
    if not isinstance(node, ast.Assign | ast.AnnAssign):
        return ""
    target = node.targets[0] if isinstance(node, ast.Assign) else node.target
    if isinstance(target, ast.Subscript) and isinstance(target.slice, ast.Constant):
        return str(target.slice.value)
    return last_name(target)


def _assigned(nodes: list[ast.AST], outer: _Values) -> _Values:
    """Return the values of names from assignments, loops and `parametrize` tables."""
    values: _Values = collections.defaultdict(list)
    for node in nodes:
        if isinstance(node, ast.Assign | ast.AnnAssign) and node.value and _label(node):
            values[_label(node)].append(node.value)
    known = outer | values
    for names, table in filter(None, map(_table, nodes)):
        for row in _items(table, known):
            is_param = isinstance(row, ast.Call) and last_name(row.func) == "param"
            cells = _items(row, known) if len(names) > 1 or is_param else [row]
            for name, cell in zip(names, cells, strict=False):
                values[name].append(cell)
    return outer | values


def _table(node: ast.AST) -> tuple[list[str], ast.expr] | None:
    """Return the variables and the rows of a loop or of a `parametrize` decorator."""
    if isinstance(node, ast.For | ast.comprehension):
        return [last_name(it) for it in _items(node.target, {}) or [node.target]], node.iter
    if isinstance(node, ast.Call) and last_name(node.func) == "parametrize" and node.args[1:]:
        given = _items(node.args[0], {}) or node.args[:1]
        text = ",".join(str(it.value) for it in given if isinstance(it, ast.Constant))
        return re.findall(r"\w+", text), node.args[1]
    return None


def _items(node: ast.expr, values: _Values) -> list[ast.expr]:
    """Return the elements of a literal collection, which may be given by its name."""
    node = values.get(last_name(node), [node])[0]
    if isinstance(node, ast.List | ast.Tuple | ast.Set):
        return node.elts
    if isinstance(node, ast.Dict):
        return [key for key in node.keys if key]
    if not isinstance(node, ast.Call):
        return []
    if isinstance(node.func, ast.Attribute) and node.func.attr == "items":
        table = values.get(last_name(node.func.value), [node.func.value])[0]
        pairs = zip(table.keys, table.values, strict=True) if isinstance(table, ast.Dict) else ()
        return [ast.Tuple([key, value]) for key, value in pairs if key]
    return node.args


def _texts(node: ast.expr, values: _Values, depth: int) -> Iterator[str | bytes]:
    """Yield the texts or bytes to which an expression may evaluate."""
    if isinstance(node, ast.Constant):
        yield from [node.value] if isinstance(node.value, str | bytes) else []
    elif depth == 0:
        return
    elif isinstance(node, ast.BinOp):
        yield from _combined(node, values, depth - 1)
    elif isinstance(node, ast.Call):
        yield from _converted(node, values, depth - 1)
    elif (name := last_name(node)) in values:
        others = {key: it for key, it in values.items() if key != name}  # as in `x = x + "a"`
        for value in values[name]:
            yield from _texts(value, others, depth - 1)


def _combined(node: ast.BinOp, values: _Values, depth: int) -> Iterator[str | bytes]:
    left = next(_texts(node.left, values, depth), None)
    if left is None:
        return
    count = node.right.value if isinstance(node.right, ast.Constant) else None
    if isinstance(node.op, ast.Mult) and isinstance(count, int):
        yield from [left * max(count, 0)] if len(left or " ") * count <= MOST_BYTES else []
    elif isinstance(node.op, ast.Add):
        yield as_bytes(left) + as_bytes(next(_texts(node.right, values, depth), ""))
    else:
        yield left


def _converted(call: ast.Call, values: _Values, depth: int) -> Iterator[str | bytes]:
    name = last_name(call.func)
    if isinstance(call.func, ast.Attribute) and name in _METHODS:
        yield from _texts(call.func.value, values, depth)
    for text in _texts(call.args[0], values, depth) if call.args else ():
        if name in _WRAPPERS:
            yield text
        elif name in ("dedent", "cleandoc") and isinstance(text, str):
            yield textwrap.dedent(text)
        elif name in ("fromhex", "unhexlify", "a2b_hex"):
            with contextlib.suppress(ValueError):
                yield bytes.fromhex(as_bytes(text).decode())


def as_bytes(value: str | bytes) -> bytes:
    """Return a value as a seed. Text is encoded as UTF-8, including lone surrogates."""
    return value.encode("utf-8", "surrogatepass") if isinstance(value, str) else value
