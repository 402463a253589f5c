"""Finds tracebacks, errors and warnings in an application's log, in all common log formats."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

_COLOURS: Final = re.compile(r"\x1b\[[\d;]*m")
_REQUEST: Final = re.compile(
    r"\b(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) \S+|https?://\S+|\"Mozilla/[^\"]*\""
)
"""The parts of an access log that come from the client and may therefore contain any word."""
_TRACEBACK: Final = "Traceback (most recent call last)"
_LEVELS: Final = "warn|warning|error|crit|critical|fatal|alert|emerg|emergency|severe|panic"
_COMPLAINT: Final = re.compile(
    rf"""
      \b(?:{_LEVELS.upper()})\b                            # ERROR: …, local.ERROR: …, [WARNING] …
    | (?i:\[(?:\w+:)?(?:{_LEVELS})\])                      # [error], [php:warn], [Warning]
    | (?i:\blevel"?\s*[=:]\s*"?(?:{_LEVELS})\b)            # level=error, "level": "warn"
    | "level":\s*[456]0\b                                  # pino: warn, error, fatal
    | (?:^|[\s:(])(?:[\w.\\]+[.\\])?\w*(?:Error|Exception|Warning)(?::|\s*$|\s\[|\ \(Use)
    | \b(?:PHP\ )?(?:Warning|Notice|Deprecated|(?:Fatal|Parse|Recoverable\ fatal)\ error):[ ]
    | ^(?:panic|fatal|error|warning):[ ]
    | \b(?:Uncaught|Unhandled)\b
    | \bSegmentation\ fault\b
    """,
    re.VERBOSE,
)
_HARMLESS: Final = ("This is a development server",)
"""The warnings of development servers, which are appropriate for a local test."""

_SHOWN: Final = re.compile(
    r"\b(?:Warning|Notice|Deprecated|(?:Fatal|Parse) error): .{1,400}? in \S+ on line \d+"
)
"""An error that PHP prints into the page instead of the log, as it does without a php.ini."""


def shown(text: str, quiet: Sequence[str] = ()) -> list[str]:
    """Return the PHP errors in a page's text, except those that contain a string from `quiet`."""
    found = dict.fromkeys(one[0] for one in _SHOWN.finditer(text))
    return [line for line in found if not any(part in line for part in quiet)]


def complaints(log: str, quiet: Sequence[str] = ()) -> list[str]:
    """Return the distinct error and warning lines of a log.

    A traceback is reduced to its final error line. Lines that contain a string from `quiet` are
    left out.
    """
    fine = (*_HARMLESS, *quiet)
    found = (
        entry
        for entry in _entries(_COLOURS.sub("", log).splitlines())
        if not any(text in entry for text in fine)
    )
    return list(dict.fromkeys(found))


def _entries(lines: Sequence[str]) -> Iterator[str]:
    left = iter(lines)
    for line in left:
        if _TRACEBACK in line:
            depth = _depth(line)
            last = next(
                (one for one in left if one.strip() and _depth(one) <= depth), "(truncated)"
            )
            yield f"traceback: {last.strip(' |+')}"
        elif _COMPLAINT.search(_REQUEST.sub("", line)):
            yield line.strip()


def _depth(line: str) -> int:
    """Return the indentation of a line, counting the `|` and `+` of exception groups as
    indentation.
    """
    return len(line) - len(line.lstrip(" |+"))
