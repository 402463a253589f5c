"""Describes a crash for a program with little room, such as a coding agent."""

from __future__ import annotations

import json
import pathlib
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.fingerprint import blamed
from fuzzfarm.harness.failures.frames import OURS
from fuzzfarm.harness.output import failing_cases, fitting
from fuzzfarm.harness.output.wording import short_path
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage import finding
from fuzzfarm.triage.text import replay_command

MAX_BYTES: Final = 2000
"""The size that the JSON text of a finding stays below."""
_LIMITS: Final = ((400, 20), (200, 12), (120, 8), (80, 5), (50, 3), (30, 2), (12, 1), (4, 1))
"""The most characters of a text and the most items of a list, from generous to tight."""


def record(crash: Crash, group: str, state: str, home: pathlib.Path | None) -> dict[str, Any]:
    """Return a finding without its stack and its empty fields, cut to fit into `MAX_BYTES`."""
    whole = {
        "id": crash.id,
        "group": group,
        "state": state,
        "kind": crash.kind,
        "replay": replay_command(crash, home),
    }
    fields = {name: value for name, value in _description(crash).items() if value}
    for characters, items in _LIMITS:
        shown = {name: _cut(value, characters, items) for name, value in fields.items()}
        result = whole | shown | ({} if shown == fields else {"is_cut": True})
        if len(json.dumps(result)) < MAX_BYTES:
            break
    return result


def _description(crash: Crash) -> dict[str, str | list[str]]:
    failure = crash.example.failure
    general = {
        "title": crash.title,
        "doubt": crash.doubt,
        "evidence": crash.grounds.evidence,
        "where": _location(crash),
    }
    cases = failing_cases.of_crash(crash)
    if not cases:
        return {
            **general,
            "input": [published(line) for line in finding.sent(crash)],
            "observed": [*finding.observed(failure)],
        }
    case = cases[0]
    return {
        **general,
        "test": case["test"],
        "promise": case["promise"],
        "arguments": [*case["arguments"]],
        "steps": [*case["steps"]],
        "observed": [*case["observed"]],
        "suspects": [*case["suspects"]],
        "also": [failing_cases.one_line(other) for other in cases[1:]],
    }


def _location(crash: Crash) -> str:
    """Return the failing line of the code under test or of its test, if there is one."""
    frame = blamed(crash.example.failure, crash.example.own)
    if frame is None or not frame.file or frame.module.startswith(OURS):
        return ""
    place = f"{short_path(frame.file)}:{frame.line}"
    code = frame.source or frame.statement
    return published(f"{place}: {code}" if code else place)


def _cut(value: str | Sequence[str], characters: int, items: int) -> str | list[str]:
    if isinstance(value, str):
        return fitting.without_middle(value, characters)
    if len(value) > items + 1:
        last = items // 2
        value = [
            *value[: items - last],
            f"… {len(value) - items} more",
            *value[len(value) - last :],
        ]
    return [fitting.without_middle(line, characters) for line in value]
