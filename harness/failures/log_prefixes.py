"""Detects a log's line prefix from the first line of a traceback, and removes it from all lines."""

from __future__ import annotations

import re
from collections.abc import Sequence

MAX_PREFIX = 200
"""The maximum length of a prefix whose contents may vary from line to line, as a timestamp does."""
MAX_LINE = 10_000
"""The maximum number of characters of a line that are examined."""

_COLOUR = re.compile(r"\x1b\[[0-9;]*[mK]")  # sanitizers and Python 3.13 colour their reports
_CHANGING = re.compile(r" *\d+(?:[-:./,T]\d+)+|\d{10,}|^ *\d+(?=\W)")
"""The parts of a log prefix that change from line to line: dates, times and line numbers."""


def writer_pattern(prefix: str) -> str:
    """Return a pattern for the prefixes of the same writer's other lines."""
    return r" *+\d++(?:[-:./,T]\d++)*+".join(map(re.escape, _CHANGING.split(prefix)))


def plain_lines(text: str) -> list[str]:
    """Split a log into lines, and remove colours and non-breaking spaces."""
    plain = _COLOUR.sub("", text).replace("\xa0", " ").replace("\r\n", "\n").replace("\r", "\n")
    return plain.split("\n")


def shape(before: str, following: Sequence[str]) -> str:
    """Return a regular expression for the log's line prefix, generalized from the first line's
    prefix `before`.
    """
    exact = re.escape(before)
    if not before.strip() or len(before) > MAX_PREFIX:
        return exact
    body = before.rstrip()
    kinds = (
        r"\w+" if token[0].isalnum() else r"\s+" if token.isspace() else re.escape(token)
        for token in re.findall(r"\w+|\s+|[^\w\s]", body)
    )
    gap = before[len(body) :]
    pattern = "".join(kinds) + re.escape(gap)
    # If a log message shares the first line, the following lines do not have the same prefix.
    return pattern if all(re.match(pattern, line + gap) for line in following if line) else exact


def stripped(lines: Sequence[str], shape: str) -> list[str]:
    """Return the lines without the prefix that matches `shape`."""
    if not shape:
        return list(lines)
    prefix, blank = re.compile(shape), re.compile(re.sub(r"(?:\\ )+$", "", shape))
    found = ((line, prefix.match(line)) for line in lines)
    return [
        line[match.end() :] if match else "" if blank.fullmatch(line) else line
        for line, match in found
    ]
