"""Replays a stored schedule, and turns the verdict of a trial into the errors of its crashes."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.frontends.cluster.outcomes import Operation, Verdict
from fuzzfarm.targets.frontends.cluster.running import can_partition
from fuzzfarm.targets.frontends.cluster.schedules import CUTS, Schedule, read
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.trials import run_trial
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.trial_evidence import Evidence, Moment

MOST_EVENTS: Final = 60
NO_NAMESPACES: Final = "this machine does not allow network namespaces (see `fuzz doctor --all`)"
DEATH: Final = "a node fails"
LOG_CHARACTERS: Final = 45_000
"""The size of all logs of a crash. With the rest of the evidence, it fits a failure's text."""
MOST_NODES_AT_ONCE: Final = 12


def check(data: bytes, settings: ClusterSettings) -> None:
    """Play a schedule once, and raise an exception if the cluster breaks a promise."""
    schedule = read(data)
    if any(step.action in CUTS for step in schedule.steps) and not can_partition():
        raise MissingError(f"the schedule cuts the network, but {NO_NAMESPACES}")
    verdict = run_trial(settings, schedule)
    if found := errors(schedule, verdict):
        raise found.get(schedule.expected) or next(iter(found.values()))
    if verdict.undecided:
        raise MissingError(f"the trial neither passed nor failed, because {verdict.undecided[0]}")


def errors(schedule: Schedule, verdict: Verdict) -> dict[str, Violation]:
    """Return an error with its evidence for each failure of a trial, by `Schedule.expected`."""
    schedule = dataclasses.replace(schedule, expected="")
    found: dict[str, Violation] = {}
    if verdict.death is not None:
        found[DEATH] = verdict.death  # its own report takes most of the failure's text
        collected_evidence(schedule, verdict, (), LOG_CHARACTERS // 4).attach(verdict.death)
    for broken in verdict.broken:
        key = f"{broken.promise}: {broken.summary}"
        if key not in found:
            found[key] = Violation(key, broken.detail)
            facts = collected_evidence(schedule, verdict, broken.operations, LOG_CHARACTERS)
            facts.attach(found[key])
    return found


def trials_at_once(settings: ClusterSettings) -> int:
    """Return how many trials may run at the same time. They mostly wait."""
    if not can_partition():
        return 1  # a node that listens on all addresses would meet that of another trial
    usual = min(len(host.cores()) + 1, MOST_NODES_AT_ONCE // settings.nodes)
    return settings.parallel or max(usual, 1)


def collected_evidence(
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
