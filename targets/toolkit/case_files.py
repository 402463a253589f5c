"""The layout of a file that holds a generated input as its calls or values.

    test case 1
    open()
    set('a', 'x', 2)
    # search from: AGBBAEEA

The last line has the generator's decisions in base64. A search and the minimizer start from them,
but a replay gets the values of the other lines, whatever the decisions give by then.
"""

from __future__ import annotations

import base64
import binascii
from collections.abc import Iterable
from typing import Final, NamedTuple

_HEADER: Final = "test case 1"
_DECISIONS: Final = "# search from: "


class CaseFile(NamedTuple):
    """The content of such a file."""

    lines: list[str]
    decisions: bytes


def encoded(lines: Iterable[str], decisions: bytes) -> bytes:
    """Return the file with these lines."""
    last = _DECISIONS + base64.b64encode(decisions).decode()
    return "\n".join((_HEADER, *lines, last, "")).encode(errors="backslashreplace")


def decoded(content: bytes) -> CaseFile | None:
    """Return the content of a file, or None if it has another format."""
    if _HEADER.encode() not in content[: 2 * len(_HEADER)]:
        return None
    header, *others = map(str.strip, content.decode("utf-8-sig", "replace").split("\n"))
    if header != _HEADER:
        return None
    decisions = content  # without its last line, the file must still differ from all others
    for line in others:
        if line.startswith(_DECISIONS.rstrip()):
            try:
                decisions = base64.b64decode(line.removeprefix(_DECISIONS.rstrip()))
            except (binascii.Error, ValueError):
                continue
    return CaseFile([line for line in others if line and not line.startswith("#")], decisions)


def decisions_in(content: bytes) -> bytes:
    """Return the bytes with which an engine knows the input in a file of any format."""
    file = decoded(content)
    return content if file is None else file.decisions
