"""Extracts one writer's lines from a log that several services share, without their prefix."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.log_prefixes import MAX_PREFIX, writer_pattern

_BEGINNING: Final = re.compile(
    r"(?P<group>  \+ Exception Group Traceback \()|Traceback \(most recent call last\):"
    r"|(?<![\w.])[\w.]+ {2,}Traceback \(most recent call last\)$|[╭┌+][─-]+ Traceback \("
    r"|(?<!\w)E {3,}(?:assert |[\w.]+(?::|$))"
)
"""The pattern of the unindented line that starts a failure in Python, IPython, rich or pytest."""


def of_last_writer(lines: Sequence[str]) -> list[str] | None:
    """Return the lines with the last failure's prefix, without it; None if it has no prefix."""
    for at in reversed(range(len(lines))):
        if found := _beginning(lines[at]):
            break
    else:
        return None
    before = lines[at][: found.start()]
    for line in reversed(lines[:at]):  # a group member's margin is not part of the log prefix
        if (outer := _beginning(line)) and outer["group"]:
            if re.fullmatch(rf"{writer_pattern(line[: outer.start()])} {{4,}}\| ", before):
                before = line[: outer.start()]
            break
    if not before or len(before) > MAX_PREFIX:
        return None
    mark = re.compile(rf"{writer_pattern(before)}|{writer_pattern(before.rstrip())}$")
    return [line[match.end() :] for line in lines if (match := mark.match(line))]


def _beginning(line: str) -> re.Match[str] | None:
    return (
        _BEGINNING.search(line[: 2 * MAX_PREFIX]) if "Traceback" in line or "E  " in line else None
    )
