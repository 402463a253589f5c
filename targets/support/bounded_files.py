"""Reads the files that users write or supply, within limits on their size and nesting.

Beyond a limit, each function raises `LimitError` before it has spent much time or memory.
"""

from __future__ import annotations

import itertools
import json
import pathlib
import re
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.support.spelling import AMBIGUOUS_NUMBER, ambiguity
from fuzzfarm.targets.support.text_encoding import text_of

SETTINGS_BYTES: Final = 4 << 20
"""The maximum size of a TOML, `.options` or `.env` file."""
DATA_BYTES: Final = 16 << 20
"""The maximum size of a dictionary or a JSON file, and of a line in an event log."""
DEPTH: Final = 100
"""The maximum nesting of tables, objects and arrays."""

_KEY_PART: Final = r"""[ \t]*+(?:[\w-]++|"(?:[^"\\\n]|\\.)*+"|'[^'\n]*+')[ \t]*+\."""
_LONG_KEY: Final = rf"(?m)(?:^[ \t]*+\[{{0,2}}|[{{,])(?:{_KEY_PART}){{{DEPTH}}}"
_NO_BRACKETS: Final = r'"(?:[^"\\]++|\\.)*+"?|[^][{}"]++'


class LimitError(ValueError):
    """A file is too large or too deep. The message does not name the file."""


def _too_deep() -> LimitError:
    return LimitError(f"it is nested more than {DEPTH} levels deep")


def content(path: pathlib.Path, most_bytes: int = SETTINGS_BYTES) -> bytes:
    """Return the bytes of a file. Raise OSError or LimitError."""
    with path.open("rb") as file:
        data = file.read(most_bytes + 1)
    if len(data) > most_bytes:
        raise LimitError(f"it is larger than {most_bytes >> 20} MiB")
    return data


def text(path: pathlib.Path, most_bytes: int = SETTINGS_BYTES) -> str:
    """Return the text of a file. Raise OSError or ValueError."""
    return text_of(content(path, most_bytes))


def toml_file(path: pathlib.Path) -> dict[str, Any]:
    """Return the data of a TOML file. Raise OSError or ValueError."""
    return toml_data(text(path))


def toml_data(document: str) -> dict[str, Any]:
    """Return the data of a TOML document. Raise ValueError."""
    import tomllib

    # The time and the memory that tomllib needs grow with the square of a dotted key's length.
    is_dotted = any(line.count(".") >= DEPTH for line in document.split("\n"))
    if is_dotted and re.search(_LONG_KEY, document):
        raise _too_deep()
    try:
        data = tomllib.loads(document)
    except RecursionError:
        raise _too_deep() from None
    except tomllib.TOMLDecodeError as error:
        if number := re.search(rf"=[ \t]*({AMBIGUOUS_NUMBER})", document):
            raise ValueError(f"{error}; {ambiguity(number[1])}") from None
        raise
    level: list[Any] = [data]
    for _ in range(DEPTH):
        groups = (value.values() if isinstance(value, dict) else value for value in level)
        level = [item for group in groups for item in group if isinstance(item, dict | list)]
    if level:
        raise _too_deep()
    return data


def json_data(document: str) -> Any:
    """Return the data of a JSON document. Raise ValueError."""
    _require_shallow(document)
    return json.loads(document)


def json_lines(path: pathlib.Path) -> Iterator[bytes]:
    """Yield the lines of a file with one JSON value on each. Raise OSError or LimitError."""
    with path.open("rb") as file:
        for number, line in enumerate(iter(lambda: file.readline(DATA_BYTES + 1), b""), 1):
            if len(line) > DATA_BYTES:
                raise LimitError(f"line {number} is longer than {DATA_BYTES >> 20} MiB")
            try:
                _require_shallow(line.decode("latin-1"))
            except LimitError as error:
                raise LimitError(f"line {number}: {error}") from None
            yield line


def _require_shallow(document: str) -> None:
    if document.count("[") + document.count("{") > DEPTH:
        steps = (1 if it in "[{" else -1 for it in re.sub(_NO_BRACKETS, "", document))
        if any(depth > DEPTH for depth in itertools.accumulate(steps)):
            raise _too_deep()
