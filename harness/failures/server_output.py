"""Extracts the cause of a server's crash from its log, without the details that vary between
crashes.
"""

from __future__ import annotations

import re

from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure

MAX_LINES = 200
"""The number of lines at the end of a log that are searched for a fatal message, which stack traces
may follow.
"""
NEAR = 5
"""The number of lines at the end of a log in which an ordinary error may be the cause."""
MAX_WORDS = 160
"""The maximum number of characters of the line that identifies a crash."""

_DEADLY = re.compile(
    r"\b(?:panic(?:ked)?|fatal|abort(?:ed|ing)?|assert(?:ion)?|crash(?:ed)?|sigsegv|segfault"
    r"|segmentation fault|terminate called|out of memory|oom|sanitizer|unhandled|uncaught)\b",
    re.IGNORECASE,
)
_WRONG = re.compile(r"error|exception|failed|failure|cannot|could not", re.IGNORECASE)
_LEVEL = r"(?:trace|debug|info|notice|warn(?:ing)?|err(?:or)?|crit(?:ical)?|fatal|severe|[DIWEF])\b"
_MONTH = r"(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec|Mon|Tue|Wed|Thu|Fri|Sat|Sun)\w*"
_MARK = re.compile(
    rf"(?:\[[^\]]*\]|\d[\w:.,+/-]*|{_MONTH}|{_LEVEL}(?=[\s:\]|-]+\S)|[#*|>-])[\s:,|-]*",
    re.IGNORECASE,
)
"""A pattern for one field of a log line's prefix: a time, process, thread or level."""
_VALUES = (
    re.compile(r"\"[^\"]*\"|'[^']*'|`[^'`]*['`]"),
    re.compile(r"0x[0-9a-fA-F]+|\b[0-9a-fA-F]{8,}\b"),
    re.compile(r"(?:[A-Za-z]:)?(?:[\w.-]*[/\\])+[\w.-]+"),
    re.compile(r"(?<![A-Za-z_])[-+]?\d+(?:[.,:]\d+)*"),
)


def of(log: str, *, only_fatal: bool = False) -> str:
    """Return the log line that best explains a server's crash, without its prefix and its values.

    With `only_fatal`, return an empty string unless a line speaks of a crash.

    >>> of("7:M 22 Nov 2026 04:00:00.123 # crashed by signal: 11, at '0x7f'\\nbye\\n")
    'crashed by signal: _, at _'
    """
    lines = [line.strip() for line in log[-4 * MAX_TEXT :].splitlines()]
    recent = [line for line in lines if line][-MAX_LINES:]
    deadly = [line for line in recent if _DEADLY.search(line)]
    wrong = [line for line in recent[-NEAR:] if _WRONG.search(line)]
    ordinary = [] if only_fatal else wrong or recent
    line = (deadly or ordinary or [""])[-1][: 4 * MAX_WORDS]
    while (mark := _MARK.match(line)) and mark.end() < len(line):
        line = line[mark.end() :]
    for values in _VALUES:
        line = values.sub("_", line)
    return " ".join(line.split())[:MAX_WORDS].rstrip(" :;,")


def death(cause: str, log: str) -> Failure:
    """Return the failure of a server from its exit cause (`SIGSEGV`, `exit 3`) and its log."""
    return Failure("death", cause, message=of(log), text=log[-MAX_TEXT:])
