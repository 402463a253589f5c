"""Checks that an edited tomlkit document is written as valid TOML with the edited value."""

from __future__ import annotations

import copy
import pickle
import re
import zlib
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.formats.flat import Parts, brief, difference, flat
from fuzzfarm.targets.formats.implementation import refusal
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

Path = tuple[Any, ...]
Edit = Callable[[Any, Any], None]
"""Edits the container that holds a key. It works on tomlkit documents and on plain dictionaries."""
MAX_EDITS: Final = 5
"""The number of edits tried per document. Each edit parses the document again."""
ABSENT: Final = (KeyError, IndexError)
_LINE_END: Final = re.compile(r"\r+\n")


def _remove(container: Any, key: Any) -> None:
    del container[key]


def _replace(container: Any, key: Any) -> None:
    container[key] = "changed"


def _replace_by_table(container: Any, key: Any) -> None:
    container[key] = {"x": 1, "y": {"z": "w"}}


def _replace_by_array(container: Any, key: Any) -> None:
    container[key] = [1, 2, {"a": 3}]


def _fresh(container: list[Any]) -> Any:
    """Return a new item that suits the container. An array of tables accepts only tables."""
    return {"n": 1} if container and isinstance(container[0], dict) else 9


def _add(container: Any, _key: Any) -> None:
    if isinstance(container, list):
        container.append(_fresh(container))
    else:
        container["added"] = 7


def _add_table(container: Any, _key: Any) -> None:
    if isinstance(container, list):
        container.insert(0, _fresh(container))
    else:
        container["added table"] = {"k": [1, 2]}


def _again(container: Any, key: Any) -> None:
    """Delete the item and insert a new item at the same key or index."""
    fresh = _fresh(container) if isinstance(container, list) else 5
    del container[key]
    if isinstance(container, list):
        container.insert(key, fresh)
    else:
        container[key] = fresh


def _pop_and_update(container: Any, key: Any) -> None:
    container.pop(key)
    if isinstance(container, dict):
        container.update({"new": "é\n", "b": 1})


def _set_default(container: Any, _key: Any) -> None:
    if isinstance(container, dict):
        container.setdefault("a", {"b": 1})
        container.setdefault("default", [])
    else:
        container.extend([_fresh(container)])


def _move(container: Any, key: Any) -> None:
    """Remove the item and append it again. In a table it gets a new key."""
    item = container.pop(key)
    if isinstance(container, list):
        container.append(item)
    else:
        container["moved"] = item


def _put_copy(container: Any, key: Any) -> None:
    """Replace the item with a deep copy, which must be written like the original."""
    container[key] = copy.deepcopy(container[key])


def _same_again(container: Any, key: Any) -> None:
    container[key] = container[key]


def _clear(container: Any, key: Any) -> None:
    """Clear the item and add a new entry to it. For a scalar, add to its container instead."""
    held = container[key]
    if isinstance(held, list):
        fresh = _fresh(held)
        held.clear()
        held.append(fresh)
    elif isinstance(held, dict):
        held.clear()
        _add(held, key)
    else:
        _add(container, key)


def _replace_by_tables(container: Any, key: Any) -> None:
    container[key] = [{"a": 1}, {"b": {"c": [True, 1.5, "é\\\n"]}}]


def _grow(container: Any, key: Any) -> None:
    """Add several entries to the item and delete one. Replace a scalar instead."""
    held = container[key]
    if isinstance(held, list):
        for _ in range(3):
            held.append(_fresh(held))
        held.insert(1, _fresh(held))
        del held[0]
    elif isinstance(held, dict):
        for number in range(3):
            held[f"key {number}"] = {"x.y": number} if number else number
        del held["key 0"]
    else:
        container[key] = -1


def _reverse(container: Any, key: Any) -> None:
    held = container[key]
    if isinstance(held, list):
        held.reverse()
    else:
        _same_again(container, key)


def _cut(container: Any, key: Any) -> None:
    held = container[key]
    if isinstance(held, list):
        fresh = _fresh(held)
        del held[0:2]
        held.append(fresh)
    elif isinstance(held, dict):
        held.pop(next(iter(held), ""), None)
    else:
        container[key] = 1.5


EDITS: Final[tuple[Edit, ...]] = (
    _remove, _replace, _replace_by_table, _replace_by_array, _add, _add_table, _again,
    _pop_and_update, _set_default, _move, _put_copy, _same_again, _clear, _replace_by_tables,
    _grow, _reverse, _cut,
)  # fmt: skip


def check(
    text: str, parse: Callable[[str], Any], read: Callable[[str], Any], errors: tuple[Any, ...]
) -> None:
    """Raise Violation if an edited document is invalid TOML or has the wrong value.

    `parse` returns an editable document with an `as_string` method. `read` is a second parser,
    which rejects input by raising one of `errors`.
    """
    value = read(text)
    paths = list(_paths(value, ()))
    if not paths:
        return
    start = zlib.crc32(text.encode())
    everything = len(paths) * len(EDITS)
    for turn in range(min(MAX_EDITS, everything)):
        chosen = (start + turn * 7) % everything
        path, edit = paths[chosen // len(EDITS)], EDITS[chosen % len(EDITS)]
        model = copy.deepcopy(value)
        try:
            edit(_holder(model, path), path[-1])
        except ABSENT:
            continue
        document = parse(text)
        holder = _holder(document, path)
        if type(holder).__name__ == "AoT" and edit in _NO_TABLES:
            continue
        where = _described(holder, path[-1])
        require_same_copy(document)
        note("edit and key path", (edit.__name__.strip("_"), path))
        edit(holder, path[-1])
        _require(document, model, f"{edit.__name__.strip('_')} {where}", (read, errors))


_NO_TABLES: Final = (_replace, _replace_by_array, _replace_by_tables)
"""The edits that replace an item with something other than a table."""


def require_same_copy(document: Any) -> None:
    """Raise Violation if a copied or pickled document is not written like the original."""
    written = document.as_string()
    for how, copied in (
        ("copy", copy.copy(document)),
        ("deepcopy", copy.deepcopy(document)),
        ("pickle", pickle.loads(pickle.dumps(document))),
    ):
        if copied.as_string() != written:
            raise Violation(
                f"roundtrip: tomlkit writes a copy differently from the original ({how})",
                key=f"roundtrip: tomlkit writes a copy otherwise ({how})",
                expected=written,
                actual=copied.as_string(),
            )


def _require(document: Any, model: Any, name: str, reader: tuple[Any, tuple[Any, ...]]) -> None:
    read, errors = reader
    written = document.as_string()
    try:
        back = read(written)
    except errors as error:
        raise Violation(
            f"roundtrip: tomlkit writes invalid TOML after an edit ({name}): {refusal(error)}",
            f"{brief(written)}: {error}",
            key=f"roundtrip: tomlkit writes no TOML after an edit ({name}): {refusal(error)}",
        ) from None
    found = difference(_normal(back), _normal(model))
    if found is not None:
        raise Violation(
            f"roundtrip: tomlkit writes the wrong value after an edit ({name}): {found[0]}",
            f"{found[1]}; the output is {brief(written)}",
            key=f"roundtrip: tomlkit writes something else than was edited ({name}): {found[0]}",
        )
    if len(document) != len(list(document)) or any(key not in document for key in document):
        raise Violation(
            f"roundtrip: tomlkit's len, iteration and `in` disagree after an edit ({name})",
            f"the keys are {list(document)[:9]}",
            key=f"roundtrip: tomlkit has keys that it has not ({name})",
        )
    if not hasattr(document, "unwrap"):  # releases before 0.11
        return
    held = difference(_normal(document.unwrap()), _normal(model))
    if held is not None:
        raise Violation(
            f"roundtrip: tomlkit's unwrap() is wrong after an edit ({name}): {held[0]}",
            f"{held[1]}; the output is {brief(written)}",
            key=f"roundtrip: tomlkit holds something else than was edited ({name}): {held[0]}",
        )


def _normal(value: Any) -> object:
    return flat(in_order(value), line_ends)


def line_ends(value: object) -> Parts | None:
    """Normalize line endings in a string, as TOML allows and tomllib does.

    An escaped CR may precede a line ending. The string does not show which of the two a parser
    dropped, so every CR before an LF is removed.
    """
    if isinstance(value, str) and "\r\n" in value:
        return ("text", _LINE_END.sub("\n", value)), ()
    return None


def _described(holder: Any, key: Any) -> str:
    """Describe the classes of an item and its container, and the style of its key."""
    item = holder[key]
    style = " of a super table" if callable(getattr(item, "is_super_table", None)) else ""
    if style and not item.is_super_table():
        style = ""
    name = getattr(item, "display_name", None)
    dotted = " dotted" if isinstance(name, str) and "." in name else ""
    kind = type(item).__name__ if isinstance(item, dict | list) else "value"
    return f"of {kind}{style}{dotted} in {type(holder).__name__}"


def in_order(value: Any) -> Any:
    """Sort keys and drop empty tables, because edits may move tables and remove empty tables."""
    if isinstance(value, dict):
        held = {str(key): in_order(value[key]) for key in sorted(value)}
        return {key: item for key, item in held.items() if item != {}}
    if isinstance(value, list):
        return [in_order(item) for item in value]
    return value


def _paths(value: Any, path: Path) -> Iterator[Path]:
    items: list[tuple[Any, Any]] = []
    if isinstance(value, dict):
        items = list(value.items())
    elif isinstance(value, list):
        items = list(enumerate(value))
    for key, held in items:
        yield (*path, key)
        if len(path) < 5:
            yield from _paths(held, (*path, key))


def _holder(value: Any, path: Path) -> Any:
    for key in path[:-1]:
        value = value[key]
    return value
