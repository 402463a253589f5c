"""Selects the evidence that a crash keeps of a failed trial."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.frontends.cluster.outcomes import Operation, Verdict
from fuzzfarm.targets.frontends.cluster.schedules import Schedule
from fuzzfarm.targets.toolkit.trial_evidence import Evidence, Moment

MOST_EVENTS: Final = 60


def collected(
    schedule: Schedule, verdict: Verdict, operations: Sequence[Operation], log_characters: int
) -> Evidence:
    """Return the evidence of a trial. The logs share `log_characters`."""
    events = verdict.timeline[-MOST_EVENTS:]
    each = log_characters // max(len(verdict.logs), 1)
    logs = ((name, _end(log, each)) for name, log in verdict.logs.items())
    return Evidence(
        tuple(str(schedule).splitlines()),
        tuple(_moment(it) for it in sorted(operations, key=lambda it: it.began_s)),
        tuple(Moment(it.time_s, " ".join(it.text.split()), tuple(it.nodes)) for it in events),
        tuple((name, log) for name, log in logs if log),
    )


def _end(log: str, characters: int) -> str:
    end = log[-characters:]
    lines = end.splitlines()[end != log :]  # the first line of a cut log is incomplete
    return "\n".join(line for line in lines if line.strip())


def _moment(it: Operation) -> Moment:
    value = "nothing" if it.value is None else repr(it.value)
    what = f"writes {it.key} = {value}" if it.kind == "write" else f"reads {it.key} -> {value}"
    outcome = {"ok": ": acknowledged" * (it.kind == "write"), "unknown": ": outcome unknown"}
    text = f"client {it.client} on {it.node} {what}{outcome.get(it.outcome, ': rejected')}"
    return Moment(it.began_s, text, (it.node,), it.ended_s)
