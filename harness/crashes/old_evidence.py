"""Migrates the crashes of clusters whose evidence was stored only as text."""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.toolkit.trial_evidence import Evidence, Moment

_SCHEDULE: Final = "Fault schedule:"
_EVENT: Final = re.compile(r" *(-?\d+\.\d+) s  (.*?)(?:  \[([^]]*)\])?")
_OPERATION: Final = re.compile(r" *(\d+\.\d+) to +(\d+\.\d+) s  (client \S+ on (\S+) .*)")


def with_evidence(failure: Failure) -> Failure:
    """Return the failure with the evidence at the end of its text, if there is any."""
    _, heading, rest = failure.text.rpartition(f"\n{_SCHEDULE}\n  seed ")
    if not heading or failure.evidence is not None:
        return failure
    parts: dict[str, list[str]] = {}
    lines: list[str] = []
    for line in (heading + rest).strip().split("\n"):
        if line.startswith("  "):
            lines.append(line[2:])
        else:
            lines = parts.setdefault(line.removesuffix(":"), [])
    operations = map(_OPERATION.fullmatch, parts.get("Operations that contradict each other", ()))
    events = map(_EVENT.fullmatch, parts.get("Timeline", ()))
    logs = (it for it in parts if it.startswith("Log of "))
    evidence = Evidence(
        tuple(parts[_SCHEDULE[:-1]]),
        tuple(Moment(float(it[1]), it[3], (it[4],), float(it[2])) for it in operations if it),
        tuple(Moment(float(it[1]), it[2], tuple((it[3] or "").split())) for it in events if it),
        tuple((it.removeprefix("Log of "), "\n".join(parts[it])) for it in logs),
    )
    return dataclasses.replace(failure, evidence=evidence)
