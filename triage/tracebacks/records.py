"""Logs that are data: the text in JSON records, notebooks, XML reports and CSV exports. Pure.

No name of a field is known here: the text is in the field in which a failure shows.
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
"""Path of each field → its text."""

_FAILURE: Final = re.compile(r"\(most recent call (?:last|first)\)|^E {3,}\S", re.MULTILINE)
_SOURCE: Final = re.compile(r"(?i)(?:stream|container|pod|host|unit|service|pid)(?:_?name|_?id)?$")
"""Names of fields that tell the writers of one log apart."""
_DEEPEST: Final = 12
"""Levels of JSON that are looked into."""


def unwrapped(text: str) -> str | None:
    """The text that the records of a log hold; None: it has no records with a failure in them."""
    for reader in (_of_xml, _of_json, _of_csv):
        with contextlib.suppress(ValueError, RecursionError, csv.Error, ElementTree.ParseError):
            if (found := _joined(reader(text.strip()))) is not None:
                return found
    return None


def _joined(records: Sequence[Record]) -> str | None:
    """The field that shows the last failure, of all records of that writer."""
    for last in reversed(records):
        fields = [field for field, text in last.items() if _FAILURE.search(text)]
        if fields:
            field = max(fields, key=lambda one: len(last[one]))
            writer = {(name, text) for name, text in last.items() if _SOURCE.search(name)}
            mine = (one[field] for one in records if field in one and writer <= one.items())
            return "\n".join(text.removesuffix("\n").removesuffix("\r") for text in mine)
    return None


def _of_xml(text: str) -> list[Record]:
    """The failures of a JUnit report, or else all elements."""
    if not text.startswith("<") or "<!ENTITY" in text:  # its own entities may grow without bound
        return []
    elements = list(ElementTree.fromstring(text).iter())
    failures = [one for one in elements if one.tag in ("failure", "error")]
    return [{one.tag: one.text or ""} for one in failures or elements]


def _of_json(text: str) -> list[Record]:
    """Records of one document, or of one a line; none if a failure follows them as plain text."""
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
    """A record for each object that is not the value of a field: those belong to their parent."""
    record: Record = {}
    waiting = [("", value, depth)]
    for path, item, level in waiting:
        match item if level < _DEEPEST else None:
            case {"errorType": str(kind), "errorMessage": str(said), "stackTrace": list(frames)}:
                calls = "".join(map(str, frames))  # the answer of a cloud function
                record[path] = f"Traceback (most recent call last):\n{calls}{kind}: {said}"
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
    """Rows by the names in the first one. A table has quotes doubled, and equally long rows."""
    names = text.partition("\n")[0]
    delimiter = max(",;\t", key=names.count)
    if '""' not in text or (delimiter not in names and 'File ""' not in text):
        return []
    rows = list(filter(None, csv.reader(io.StringIO(text), delimiter=delimiter, strict=True)))
    fields = [f"{number}.{name}" for number, name in enumerate(rows[0])]
    return [dict(zip(fields, row, strict=True)) for row in rows]
