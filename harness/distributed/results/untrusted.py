"""Parses the event lines of a node, whose types, sizes and characters cannot be trusted."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.events.events import Envelope, from_json
from fuzzfarm.targets.support.escaping import for_terminal

MAX_LINE: Final = 4 << 20
"""The most characters in one event line."""
MAX_TEXT: Final = 4000
"""The most characters that are kept of a text."""
MAX_ITEMS: Final = 10_000
"""The most items that are kept of a list."""
MAX_NUMBER: Final = 1e15

Clean = Callable[[str], str]


def printable(text: str, most: int = MAX_TEXT) -> str:
    """Return a text of bounded length in which control characters are escaped."""
    return for_terminal(text if len(text) <= most else f"{text[: most - 1]}…")


def parse(line: str, translate: Clean) -> Envelope:
    """Return the event in a line, with its texts translated and made printable.

    Raise ValueError if the line is not an event, or if a field has the wrong type or range.
    """
    if len(line) > MAX_LINE:
        raise ValueError("the line is too long")
    try:
        envelope = from_json(line)
    except RecursionError as error:
        raise ValueError("the line is nested too deeply") from error

    def clean(text: str) -> str:
        return printable(translate(text[: 2 * MAX_TEXT]))

    return envelope._replace(
        event=type(envelope.event)(*(_bounded(it, clean) for it in envelope.event))
    )


def _bounded(value: Any, clean: Clean) -> Any:
    """Return a field, whose type has been checked, within the limits for its size."""
    match value:
        case enum.Enum():
            return value
        case str():
            return clean(value)
        case tuple():
            return tuple(_bounded(item, clean) for item in value[:MAX_ITEMS])
        case dict():
            return {name: _bounded(item, clean) for name, item in value.items()}
        case bool() | None:
            return value
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        return dataclasses.replace(value, **_bounded(fields, clean))
    if abs(value) > MAX_NUMBER:
        raise ValueError("a field is not a number in the allowed range")
    return max(value, 0)
