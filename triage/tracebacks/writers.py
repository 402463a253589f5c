"""The lines of one writer in a log that several share, without the marks before them. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.log_prefixes import MAX_PREFIX

_BEGINNING: Final = re.compile(
    r"(?P<group>  \+ Exception Group Traceback \()|Traceback \(most recent call last\):"
    r"|(?<![\w.])[\w.]+ {2,}Traceback \(most recent call last\)$|[╭┌+][─-]+ Traceback \("
    r"|(?<!\w)E {3,}(?:assert |[\w.]+(?::|$))"
)
"""Lines that stand at the left edge of a failure: of Python, IPython, rich and pytest."""
_CHANGING: Final = re.compile(r" *\d+(?:[-:./,T]\d+)+|\d{10,}|^ *\d+(?=\W)")
"""Parts of a mark that differ from line to line: dates, times, numbers of lines."""


def of_last_writer(lines: Sequence[str]) -> list[str] | None:
    """The lines that have the mark of the last failure; None: it has none."""
    for at in reversed(range(len(lines))):
        if found := _beginning(lines[at]):
            break
    else:
        return None
    before = lines[at][: found.start()]
    for line in reversed(lines[:at]):  # the margin of a member of a group is no mark of the log
        if (outer := _beginning(line)) and outer["group"]:
            if re.fullmatch(rf"{_pattern(line[: outer.start()])} {{4,}}\| ", before):
                before = line[: outer.start()]
            break
    if not before or len(before) > MAX_PREFIX:
        return None
    mark = re.compile(rf"{_pattern(before)}|{_pattern(before.rstrip())}$")
    return [line[match.end() :] for line in lines if (match := mark.match(line))]


def _beginning(line: str) -> re.Match[str] | None:
    return (
        _BEGINNING.search(line[: 2 * MAX_PREFIX]) if "Traceback" in line or "E  " in line else None
    )


def _pattern(mark: str) -> str:
    """Pattern of the marks that the same writer puts before its other lines."""
    return r" *+\d++(?:[-:./,T]\d++)*+".join(map(re.escape, _CHANGING.split(mark)))
