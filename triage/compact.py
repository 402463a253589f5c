"""Describes a crash for a program with little room, such as a coding agent."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.harness.crashes.cause_groups.groups import Group
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.finding import Finding
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.crash_description import failing_cases
from fuzzfarm.harness.output.group_description import most_suspicious
from fuzzfarm.harness.output.presentation import layout, presenting
from fuzzfarm.triage.text import replay_command

MAX_BYTES: Final = 2000
"""The size that the JSON text of a finding stays below."""
_LIMITS: Final = ((400, 20), (200, 12), (120, 8), (80, 5), (50, 3), (30, 2), (12, 1), (4, 1))
"""The most characters of a text and the most items of a list, from generous to tight."""


def record(crash: Crash, group: Group, state: str, home: pathlib.Path | None) -> dict[str, Any]:
    """Return a finding without its stack and its empty fields, cut to fit into `MAX_BYTES`."""
    whole = {
        "id": crash.id,
        "group": group.simplest.id,
        "state": state,
        "kind": crash.kind,
        "replay": replay_command(crash, home),
    }
    fields = {name: value for name, value in _description(crash, group).items() if value}
    for characters, items in _LIMITS:
        shown = {name: _cut(value, characters, items) for name, value in fields.items()}
        result = whole | shown | ({} if shown == fields else {"is_cut": True})
        if len(json.dumps(result)) < MAX_BYTES:
            break
    return result


def _description(crash: Crash, group: Group) -> dict[str, str | list[str]]:
    finding, *further = presenting.all_examples(crash)
    demonstration = crash.example.failure.demonstration
    adapter = demonstration.adapter if demonstration else ""
    general = {
        "title": finding.title,
        "doubt": crash.doubt,
        "evidence": crash.grounds.evidence,
        "where": layout.where(finding),
        "suspect": _suspect(finding, None if adapter else group),
        "adapter": adapter,
    }
    cases = failing_cases(crash)
    if not cases:
        return {
            **general,
            "input": layout.reproducer_lines(finding),
            "observed": layout.observed(finding),
            "expected": finding.expected,
            "because": finding.reason,
        }
    return {
        **general,
        "test": finding.reproducer.test,
        "promise": finding.reproducer.promise,
        "arguments": [*cases[0]["arguments"]],
        "steps": [*cases[0]["steps"]],
        "observed": [*finding.observed],
        "suspects": [*finding.suspects],
        "also": [*map(layout.one_line, further)],
    }


def _suspect(finding: Finding, group: Group | None) -> str:
    """Return the line of the code under test that a finding points to, or else ""."""
    if locations := layout.source_locations(finding):
        return layout.where(dataclasses.replace(finding, location=locations[-1]))
    if listed := [line.strip() for line in finding.suspects if line.startswith(" ")]:
        return listed[0]
    # For an exception, the group would only repeat the line of the check.
    return most_suspicious(group) if group and finding.kind == "oracle" else ""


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
    return [_cut_line(line, characters) for line in value]


def _cut_line(line: str, characters: int) -> str:
    if isinstance(line, fitting.Whole) and len(line) > characters:
        return "…"  # a part of a command would mislead
    return fitting.without_middle(line, characters)
