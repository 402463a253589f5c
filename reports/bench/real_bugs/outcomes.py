"""Decides from the output of a gate or a run whether it has found a particular bug."""

from __future__ import annotations

import enum
import re
from typing import Final

from fuzzfarm.harness.output.fitting import USUAL_COLUMNS

_CRASH: Final = re.compile(r"^(crash-[0-9a-f]+)\b(.*)\n(?:[ \t].*\n)*", re.MULTILINE)


class Outcome(enum.StrEnum):
    """The result of one step for one entry."""

    CONFIRMED = "confirmed"
    FAILED = "failed for this bug"
    OTHER = "failed for another reason"
    SHOWN = "shown"
    CRASH = "crash"
    DIFFERS = "differs"
    MISSED = "missed"
    GREEN = "green"
    RED = "red"
    NOT_TESTED = "not tested"
    TIMED_OUT = "timed out"


def crashes(symptom: str, output: str) -> list[str]:
    """Return the IDs of the new crashes whose text shows the symptom."""
    new = (block for block in _CRASH.finditer(output) if re.match(r" +new\b", block[2]))
    return [block[1] for block in new if _shows(symptom, block[0])]


def of_gate(symptom: str, exit_code: int | None, output: str) -> Outcome:
    """Return the outcome of a gate on an undone fix. A stopped gate has no exit code."""
    if exit_code not in (0, 1):
        return of_upgrade(exit_code)
    if exit_code == 1 and crashes(symptom, output):
        return Outcome.FAILED
    if _shows(symptom, _CRASH.sub("", output)):
        return Outcome.SHOWN
    return Outcome.OTHER if exit_code else Outcome.MISSED


def of_run(symptom: str, exit_code: int | None, output: str, unfixed: list[str]) -> Outcome:
    """Return the outcome of a run. The fixed release also has the crashes in `unfixed`."""
    if set(crashes(symptom, output)) - set(unfixed):
        return Outcome.CRASH
    if exit_code not in (0, 1):
        return of_upgrade(exit_code)
    return Outcome.DIFFERS if _shows(symptom, _CRASH.sub("", output)) else Outcome.MISSED


def of_upgrade(exit_code: int | None) -> Outcome:
    """Return the outcome of a gate on an upgrade."""
    known = {0: Outcome.GREEN, 1: Outcome.RED, None: Outcome.TIMED_OUT}
    return known.get(exit_code, Outcome.NOT_TESTED)


def _shows(symptom: str, text: str) -> bool:
    """Return whether the symptom matches the text, as it is or with its wrapped lines joined."""
    joined, previous = [""], ""
    for line in text.splitlines():
        is_full = len(f"{previous} {line.lstrip().partition(' ')[0]}") > USUAL_COLUMNS
        if is_full and _indent(line) > _indent(joined[-1]):
            joined[-1] += f" {line.lstrip()}"
        else:
            joined.append(line)
        previous = line
    return any(re.search(symptom, each) for each in (text, "\n".join(joined)))


def _indent(line: str) -> int:
    return len(line) - len(line.lstrip())
