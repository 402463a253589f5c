"""Finds out whether something that the gate could not test was untested on the base, too."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.revisions.gate import base_commit
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import FarmError

MIN_EXECUTIONS: Final = 100
_LIST_BROKEN: Final = (
    "from fuzzfarm.targets.discovery.registry import discover\n"
    "for target in discover().broken:\n"
    "    if target.is_target: print('\\nbroken:', target.name)"
)


class OldGaps:
    """The results of the base. A job runs there only if the gate would otherwise not pass."""

    def __init__(
        self, change: Changes, jobs: Sequence[Job], options: Options, deadline_s: float
    ) -> None:
        self._deadline_s = deadline_s
        self._jobs = {job.name: job for job in jobs}
        self._change, self._options = change, options
        self._events: dict[str, list[dict[str, Any]]] = {}

    def has(self, item: Item) -> bool:
        """Return whether the base has this item untested, for the same cause."""
        items = (old for each in self._of(item["job"], "Accounted") for old in each["items"])
        return any(not old["tested"] and _key(old) == _key(item) for old in items)

    def finds(self, job: str, title: str) -> bool:
        """Return whether a job finds a crash with the error class of this title on the base."""
        errors = {found["title"].partition(" ")[0] for found in self._of(job, "CrashFound")}
        return title.partition(" ")[0] in errors

    def _of(self, job: str, kind: str) -> list[dict[str, Any]]:
        if job not in self._events:
            self._events[job] = self._run(job) if self._change.commit else []
        return [event for event in self._events[job] if event.get("event") == kind]

    @progress.phase("running a job on the base")
    def _run(self, job: str) -> list[dict[str, Any]]:
        # The base gets more executions than the gate had, so that it rarely misses an old gap.
        cost = self._jobs[job].usual_engine.capabilities.execution_cost
        executions = max(2 * (self._options.executions or 0) // cost, MIN_EXECUTIONS)
        try:
            printed = base_commit.events_of(
                self._change, self._jobs[job], executions, self._options.seed, self._deadline_s
            )
        except FarmError:  # a base that cannot run excuses nothing
            return []
        events = []
        for line in printed.splitlines():
            with contextlib.suppress(ValueError, TypeError):  # a target may print, too
                events.append(dict(json.loads(line)))
        return events


def _key(item: Item) -> tuple[str, str, str]:
    """Return an item without the end of its reason, where paths and ports differ on the base."""
    cause = "skip" if item.get("is_skip") else item["detail"].partition(": ")[0]
    return item["kind"], item["name"], cause


def broken_targets(change: Changes) -> set[str]:
    """Return the names of the targets that the base cannot load."""
    lines = base_commit.run_python(change, _LIST_BROKEN).splitlines() if change.commit else []
    return {line.removeprefix("broken: ") for line in lines if line.startswith("broken: ")}
