"""Changes one value of a TOML text with tomlkit, which keeps the comments and the layout."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping, Sequence
from typing import Any, Final

import tomlkit
from tomlkit.exceptions import TOMLKitError
from tomlkit.items import AoT, Array, InlineTable, String, Table

_COLUMNS: Final = 100
_INTRODUCED_HEADER: Final = re.compile(r"(?m)^(\n?(?:#.*\n)+)(\[.*)")
_PARKED_COMMENTS: Final = re.compile(r"(?m)^(.*) #above:([0-9a-f]+)$")


def written(value: object) -> str:
    """Return a value as TOML on one line.

    >>> written({"code": "m:f", "allow": ["A"]})
    '{ code = "m:f", allow = ["A"] }'
    """
    if isinstance(value, Mapping):
        pairs = (f"{tomlkit.key(key).as_string()} = {written(it)}" for key, it in value.items())
        return f"{{ {', '.join(pairs)} }}"
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(written, value))}]"
    return str(tomlkit.item(value).as_string())


def with_value(text: str, path: Sequence[str], value: object, *, wraps: bool = False) -> str:
    """Return a text in which the keys of a path lead to a value.

    Tables and lists are extended in place. With `wraps`, even a short value gets several lines.
    Raise ValueError if tomlkit cannot edit the text without changing other values or comments.
    """
    intended = tomllib.loads(text)
    table = intended
    for key in path[:-1]:
        table = table.setdefault(key, {})
    table[path[-1]] = value
    # tomlkit would insert new keys between a header and the comments that introduce it.
    parked = _INTRODUCED_HEADER.sub(lambda it: f"{it[2]} #above:{it[1].encode().hex()}", text)
    if parked and not parked.endswith("\n"):
        parked += "\n"
    try:
        document = tomlkit.parse(parked)
        is_long = wraps or len(f"{path[-1]} = {written(value)}") > _COLUMNS
        _put(document, path, value, is_inline=False, is_long=is_long, text=text)
        result = tomlkit.dumps(document)
    except TOMLKitError as error:
        raise ValueError(str(error)) from error
    result = _PARKED_COMMENTS.sub(lambda it: bytes.fromhex(it[2]).decode() + it[1], result)
    if _comparable(tomllib.loads(result)) != _comparable(intended):
        raise ValueError("the edit would change other settings")
    if result.count("#") < text.count("#"):
        raise ValueError("the edit would remove a comment")
    return result


def _put(
    table: Any, path: Sequence[str], value: object, *, is_inline: bool, is_long: bool, text: str
) -> None:
    key, *rest = path
    is_inline = is_inline or isinstance(table, InlineTable)
    is_long = is_long and not is_inline
    if key not in table:
        item = _on_several_lines(value) if is_long else _on_one_line(value)
        for name in reversed(rest):
            parent = tomlkit.inline_table() if is_inline else tomlkit.table()
            parent[name] = item
            item = parent
        table[key] = item
    elif rest:
        _put(table[key], rest, value, is_inline=is_inline, is_long=is_long, text=text)
    elif is_long and _may_move(key, table[key], text):
        table[key] = _on_several_lines(value)
    else:
        _update(table, key, value)


def _may_move(key: str, old: object, text: str) -> bool:
    """Return whether a value has a plain line in the text, without a comment on or above it."""
    if not isinstance(old, String | InlineTable | Array) or "#" in old.as_string():
        return False
    line = re.escape(f"{key} = {old.as_string()}")
    return re.search(rf"(?m)^[^#\n]*\n{line}$", text) is not None


def _update(parent: Any, key: str | int, value: object) -> None:
    old = parent[key]
    if old == value:
        return
    if isinstance(value, list) and isinstance(old, Table | InlineTable):
        parent[key] = (
            AoT([old]) if isinstance(old, Table) else tomlkit.array(f"[{old.as_string()}]")
        )
        old = parent[key]
    if isinstance(old, dict) and isinstance(value, dict) and old.keys() <= value.keys():
        for name, item in value.items():
            _put(old, [name], item, is_inline=True, is_long=False, text="")
    elif isinstance(old, list) and isinstance(value, list) and len(old) <= len(value):
        for index, item in enumerate(value[: len(old)]):
            _update(old, index, item)
        for item in value[len(old) :]:
            old.append(_on_several_lines(item) if isinstance(old, AoT) else _on_one_line(item))
    else:
        parent[key] = _on_one_line(value)


def _on_one_line(value: object) -> Any:
    return tomlkit.value(written(value))


def _on_several_lines(value: object) -> Any:
    if isinstance(value, list):
        return tomlkit.array(written(value)).multiline(True)
    if not isinstance(value, dict):
        return _on_one_line(value)
    table = tomlkit.table()
    table.update({name: _on_one_line(item) for name, item in value.items()})
    return table


def _comparable(value: object) -> object:
    """Return data in a form in which `nan` equals itself, and `true` does not equal 1."""
    if isinstance(value, dict):
        return {key: _comparable(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_comparable(item) for item in value]
    return repr(value)
