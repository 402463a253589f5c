"""Reads from a command's output how many reports a fault gets, and where the first one points."""

from __future__ import annotations

import pathlib
import re
from typing import Final, NamedTuple

from fuzzfarm.reports.bench.suites.mutations import Fault
from fuzzfarm.targets.toolkit.source_lines import function_at

_NEW_GROUP: Final = re.compile(r"(?m)^(crash-[0-9a-f]+)  (?:new|regressed)\b")
_LINE: Final = re.compile(r"(?m)^ *(?:raised|changed|suspected|returned|stuck) at (\S+?):(\d+)")


class Shown(NamedTuple):
    """The reports of one fault."""

    groups: int = 0
    in_gate: bool = False
    """Whether the first line that the gate shows is in the faulty function."""
    in_replay: bool = False
    """Whether that also holds for a replay of the crash, which has no list of changed lines."""


def new_groups(output: str) -> list[str]:
    """Return the first crash of each new group in the output of a gate."""
    return _NEW_GROUP.findall(output)


def points_to(fault: Fault, project: pathlib.Path, output: str) -> bool:
    """Return whether the first finding in an output has its first line in the faulty function."""
    first, *_ = re.split(r"(?m)^ *fuzz replay crash-", output)
    found = _LINE.search(first)
    if found is None:
        return False
    shown_file, shown_line = found.groups()
    if shown_file != fault.file:
        return False
    file = str(project / fault.file)
    return function_at(file, int(shown_line)) == function_at(file, fault.line)
