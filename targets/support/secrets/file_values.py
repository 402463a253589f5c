"""Lists the values in a file of settings or data, as a program that reads it would get them."""

from __future__ import annotations

import ast
import contextlib
import itertools
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.support.secrets import credential_fields, secret_spellings
from fuzzfarm.targets.support.source import trees
from fuzzfarm.targets.support.text_encoding import any_text, text_of

MOST_VALUES: Final = 50_000
MOST_ROWS: Final = 2000
"""The number of rows that are read of each table."""
MOST_PARSED_BYTES: Final = 1 << 20
SQLITE: Final = b"SQLite format 3\0"
_QUOTED: Final = (
    r"""(?:\b([\w.-]{1,80})["']?\s*[:=]\s*)?(["'])((?:\\.|[^\\\n])*?)(?:\2|\\?$)(\s*:)?"""
)
_LINE: Final = r"(?m)^[ \t]*(?:export |- )?(?:([\w.-]+)[ \t]*(?:=|:(?=\s))[ \t]*)?(.*)"


class Value(NamedTuple):
    """A text, with the name of its variable, key or column if it has one."""

    name: str
    text: str
    is_in_code: bool = False
    """Whether it is a constant of a module that defines functions, such as a generated parser."""


def of(file_name: str, data: bytes) -> list[Value]:
    r"""Return the values in the content of a file. Bytes become text as Latin-1.

    >>> of("local.py", b"LOGIN = {'user': 'a' 'b\\x21'}")
    [Value(name='user', text='ab!', is_in_code=False)]
    """
    text = text_of(data[:MOST_PARSED_BYTES], "replace")
    if data.startswith(SQLITE):
        values = _in_database(data)
    elif file_name.endswith(".py") and (tree := trees.parsed(text)):
        values = _in_module(tree)
    else:
        values = _in_text(text)
        if "\N{REPLACEMENT CHARACTER}" in text or "\0" in text:
            whole = Value("", data[:MOST_PARSED_BYTES].decode("latin-1"))
            strings = _in_text(re.sub(r"[^ -~]+", "\n", text))
            values = itertools.chain([whole], strings, _in_text(any_text(data[:MOST_PARSED_BYTES])))
    return list(dict.fromkeys(itertools.islice(values, MOST_VALUES)))


def _in_text(text: str) -> Iterator[Value]:
    yield from (Value(field.name, field.value) for field in credential_fields.find(text))
    for name, _, value, colon in re.findall(_QUOTED, text, re.MULTILINE):
        if not colon:
            yield from (Value(name, reading) for reading in secret_spellings.readings(value))
    yield from (Value(*pair) for pair in re.findall(r"<([\w:.-]+)[^<>]*>([^<>\n]+)</", text))
    for name, rest in re.findall(_LINE, text):
        line = re.sub(r"\s[#;].*", "", rest).strip()
        if not line.startswith(('"', "'", "{", "[", "<", "# ")):
            yield Value(name, line)
            if len(cells := re.split(r"[,;\t]", line)) > 1:
                yield from (Value("", cell.strip()) for cell in cells)
            if not name and len(words := line.split()) > 1:  # as in `.netrc`
                pairs = itertools.pairwise(words)
                yield from (Value(*pair) for pair in pairs if not pair[1].isalpha())


def _in_module(tree: ast.AST) -> Iterator[Value]:
    is_code = any(
        isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) for node in ast.walk(tree)
    )
    waiting: list[tuple[str, ast.AST]] = [("", tree)]
    for name, node in waiting:
        match node:
            case ast.Constant(value=str() | bytes() | int() as value):
                yield Value(name, _as_text(value), is_code)
            case ast.Assign(targets=[ast.Name(id=target), *_]) | ast.keyword(arg=str(target)):
                waiting.append((target, node.value))
            case ast.AnnAssign(target=ast.Name(id=target), value=ast.expr() as assigned):
                waiting.append((target, assigned))
            case ast.Dict():
                keys = (str(getattr(key, "value", "")) for key in node.keys)
                waiting += zip(keys, node.values, strict=True)
            case ast.Expr(value=ast.Constant()):  # a docstring
                continue
            case _:
                waiting += (("", child) for child in ast.iter_child_nodes(node))


def _in_database(data: bytes) -> Iterator[Value]:
    """Yield the cells of a copy in memory. Opening the file itself could lock or change it."""
    import sqlite3

    with contextlib.closing(sqlite3.Connection(":memory:")) as copy:
        copy.text_factory = lambda cell: cell.decode(errors="replace")
        try:
            # These two bytes switch off the write-ahead log, which a copy in memory cannot have.
            copy.deserialize(data[:18] + b"\1\1" + data[20:])
            tables = copy.execute("select name from sqlite_master where type = 'table'").fetchall()
        except (sqlite3.Error, AttributeError):  # it is cut short, or SQLite is too old
            yield from of("", data[len(SQLITE) :])
            return
        for (table,) in tables:
            with contextlib.suppress(sqlite3.Error):  # a virtual table may need an extension
                rows = copy.execute('select * from "{}"'.format(table.replace('"', '""')))
                for row in rows.fetchmany(MOST_ROWS):
                    for column, cell in zip(rows.description, row, strict=True):
                        yield Value(column[0], _as_text(cell))


def _as_text(value: object) -> str:
    if isinstance(value, int) and value.bit_length() > 4096:  # Python limits decimal digits
        return hex(value)
    return value.decode("latin-1") if isinstance(value, bytes) else str(value)
