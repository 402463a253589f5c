"""Parses the event lines of a node, whose types, sizes and characters cannot be trusted."""

from __future__ import annotations

import functools
import math
import types
import typing
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.runs.events import KINDS, Said, from_json
from fuzzfarm.targets.support.escaping import for_terminal
from fuzzfarm.targets.toolkit.remarks import Rejection

MAX_LINE: Final = 4 << 20
"""The most characters in one event line."""
MAX_TEXT: Final = 4000
"""The most characters that are kept of a text."""
MAX_ITEMS: Final = 10_000
"""The most items that are kept of a list."""
MAX_NUMBER: Final = 1e15

Clean = Callable[[str], str]
_Check = Callable[[Any, Clean], Any]


def printable(text: str, most: int = MAX_TEXT) -> str:
    """Return a text of bounded length in which control characters are escaped."""
    return for_terminal(text if len(text) <= most else f"{text[: most - 1]}…")


def parse(line: str, translate: Clean) -> Said:
    """Return the event in a line, with its texts translated and made printable.

    Raise ValueError if the line is not an event, or if a field has the wrong type or range.
    """
    if len(line) > MAX_LINE:
        raise ValueError("the line is too long")
    try:
        said = from_json(line)
    except RecursionError as error:
        raise ValueError("the line is nested too deeply") from error
    if not isinstance(said.job, str | None):
        raise ValueError("the job is not a name")

    def clean(text: str) -> str:
        return printable(translate(text[: 2 * MAX_TEXT]))

    kind = type(said.event)
    values = (
        check(it, clean) for check, it in zip(_checks(kind.__name__), said.event, strict=True)
    )
    return said._replace(event=kind(*values))


@functools.cache
def _checks(kind: str) -> list[_Check]:
    return [_check_of(hint) for hint in typing.get_type_hints(KINDS[kind]).values()]


def _check_of(hint: Any) -> _Check:
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin in (types.UnionType, typing.Union):
        inner = _check_of(arguments[0])
        return lambda value, clean: None if value is None else inner(value, clean)
    if origin is tuple:
        item = _check_of(arguments[0])
        return lambda value, clean: tuple(item(it, clean) for it in _of(tuple, value)[:MAX_ITEMS])
    checks: dict[Any, _Check] = {
        str: lambda value, clean: clean(_of(str, value)),
        bool: lambda value, _: _of(bool, value),
        int: lambda value, _: _number(_of(int, value)),
        float: lambda value, _: float(_number(value)),
        dict: _rejection,
    }
    return checks[origin or hint]


def _of(kind: type, value: Any) -> Any:
    if type(value) is not kind:
        raise ValueError(f"a field is not of the type {kind.__name__}")
    return value


def _number(value: Any) -> Any:
    if type(value) not in (int, float) or abs(value) > MAX_NUMBER or math.isnan(value):
        raise ValueError("a field is not a number in the allowed range")
    return max(value, 0)


def _rejection(value: Any, clean: Clean) -> dict[str, Any]:
    record = _of(dict, value)
    texts = {name: clean(_of(str, record.get(name))) for name in Rejection._fields}
    return {**texts, "count": _number(_of(int, record.get("count")))}
