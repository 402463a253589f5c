"""Extracts log text from structured files: JSON records, notebooks, XML reports and CSV exports.

The log text is not located by a field's name, but as the field that contains a failure.
"""

from __future__ import annotations

import contextlib
import csv
import io
import json
import re
from collections.abc import Iterator, Sequence
from typing import Any, Final
from xml.etree import ElementTree

Record = dict[str, str]
"""The text of each field, by the field's path."""

_FAILURE: Final = re.compile(
    r"\(most recent call (?:last|first)\)|^E {3,}\S|==\d+== ?(?:ERROR|WARNING): | panicked at "
    r"|goroutine \d+ .{0,60}\]:|:\d+: runtime error: |--- FAIL: |WARNING: (?:ThreadSan|DATA RACE)"
    r"|: Assertion `|terminate called after |has overflowed its stack",
    re.MULTILINE,
)
_SOURCE: Final = re.compile(r"(?i)(?:stream|container|pod|host|unit|service|pid)(?:_?name|_?id)?$")
"""The pattern of the field names that identify which service or process wrote a record."""
_DEEPEST: Final = 12
"""The deepest level of JSON nesting that is searched."""


def unwrapped(text: str) -> str | None:
    """Return the log text inside structured records, or None if no record contains a failure."""
    for reader in (_of_xml, _of_json, _of_csv):
        with contextlib.suppress(ValueError, RecursionError, csv.Error, ElementTree.ParseError):
            if (found := _joined(reader(text.strip()))) is not None:
                return found
    return None


def _joined(records: Sequence[Record]) -> str | None:
    """Find the field with the last failure, and join its text from all records of that writer."""
    for last in reversed(records):
        fields = [field for field, text in last.items() if _FAILURE.search(text)]
        if fields:
            field = max(fields, key=lambda one: len(last[one]))
            writer = {(name, text) for name, text in last.items() if _SOURCE.search(name)}
            mine = (one[field] for one in records if field in one and writer <= one.items())
            return "\n".join(text.removesuffix("\n").removesuffix("\r") for text in mine)
    return None


def _of_xml(text: str) -> list[Record]:
    """Return the failure elements of a JUnit report, or else all XML elements, as records."""
    if not text.startswith("<") or "<!ENTITY" in text:  # custom entities can expand without bound
        return []
    elements = list(ElementTree.fromstring(text).iter())
    failures = [one for one in elements if one.tag in ("failure", "error")]
    return [{one.tag: one.text or ""} for one in failures or elements]


def _of_json(text: str) -> list[Record]:
    """Return the records of a JSON document or of JSON lines.

    Records that precede a plain-text failure are dropped.
    """
    with contextlib.suppress(ValueError):
        return list(_records(json.loads(text)))
    found: list[Record] = []
    for line in text.split("\n"):
        if line.startswith("{"):
            with contextlib.suppress(ValueError):
                found += _records(json.loads(line))
                continue
        if _FAILURE.search(line):
            found.clear()
    return found


def _records(value: Any, depth: int = 0) -> Iterator[Record]:
    """Yield a record for the value and for each object in a list. Nested objects become fields."""
    record: Record = {}
    waiting = [("", value, depth)]
    for path, item, level in waiting:
        match item if level < _DEEPEST else None:
            case {"errorType": str(kind), "errorMessage": str(message), "stackTrace": list(frames)}:
                calls = "".join(map(str, frames))  # the error response of a cloud function
                record[path] = f"Traceback (most recent call last):\n{calls}{kind}: {message}"
            case dict():
                waiting += [(f"{path}.{name}", one, level + 1) for name, one in item.items()]
            case [str(), *_]:
                record[path] = "\n".join(str(line).removesuffix("\n") for line in item)
            case list():
                for one in item:
                    yield from _records(one, level + 1)
            case str() | int():
                record[path] = str(item)
    yield record


def _of_csv(text: str) -> list[Record]:
    """Return the rows of a CSV table, keyed by its header.

    Text counts as CSV only if it has doubled quotes and rows of equal length.
    """
    names = text.partition("\n")[0]
    delimiter = max(",;\t", key=names.count)
    if '""' not in text or (delimiter not in names and 'File ""' not in text):
        return []
    rows = list(filter(None, csv.reader(io.StringIO(text), delimiter=delimiter, strict=True)))
    fields = [f"{number}.{name}" for number, name in enumerate(rows[0])]
    return [dict(zip(fields, row, strict=True)) for row in rows]
