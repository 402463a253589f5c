"""Finds the line that ends a traceback among the lines that other programs wrote to the log."""

from __future__ import annotations

import builtins
import re
from collections.abc import Sequence

MAX_FOREIGN = 10
"""The most lines of other programs between a traceback's last frame and its exception."""

ERROR = re.compile(r"(?P<type>[^\W\d]\w*(?:\.(?:[^\W\d]\w*|<locals>))*)(?::(?: (?P<message>.*))?)?")
_CERTAIN = re.compile(r".+(?:Error|Exception|Interrupt|Exit|Group|\.error|\.timeout)")
_CLASS = re.compile(
    r"(?:.+\.)?_*[A-Z]\w*[a-z]\w*[A-Z]\w*|.+\.(?:_*[A-Z]\w*|\w*(?:error|exception))"
)
_FOREIGN = re.compile(
    r"(?:javax?|org|com|System)\..*|\w*Sanitizer|Info|Debug|Trace|Notice|Note|Hint|Warn|Fatal"
    r"|Critical|Done|Killed|Terminated|Ready|Started|Stopped|Status|Progress|[A-Z][a-z]{3,}ing"
)
_RAISED = re.compile(r"raise (?:\w+\.)*([A-Z]\w*)(?:\(|$| from )")


def error_index(lines: Sequence[str], source: str) -> int | None:
    """Return the index of the exception's line, or None if the traceback is cut off.

    `lines` follow the last frame, and `source` is that frame's source line.
    """
    doubtful: list[int] = []
    for at, line in enumerate(lines[: MAX_FOREIGN + 1]):
        found = ERROR.fullmatch(line)
        if found is None:
            continue
        name = found["type"]
        if is_exception(name, source):
            return at
        if _is_possible(name, source):
            doubtful.append(at)
    return next(iter(doubtful), None)


def is_exception(name: str, source: str = "") -> bool:
    """Return whether a name is very likely that of an exception class."""
    last = name.rpartition(".")[2]
    if re.search(rf"\braise (?:\w+\.)*{re.escape(last)}\b", source):
        return True
    if _FOREIGN.fullmatch(name):
        return False
    known = getattr(builtins, name, None)
    is_builtin = isinstance(known, type) and issubclass(known, BaseException)
    return is_builtin or bool(_CERTAIN.fullmatch(name) or _CLASS.fullmatch(name))


def _is_possible(name: str, source: str) -> bool:
    """Return whether a name such as `Failed` may be an exception, although it does not look so."""
    if _FOREIGN.fullmatch(name) or _RAISED.match(source):
        return False
    is_word = re.fullmatch(r"[A-Z_]+|[a-z_][a-z_\d]*", name)  # a log level or a program's name
    return not is_word or name == "error"
