"""Finds out whether something that the gate could not test was untested on the base, too."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.revisions.gate import base_commit

MIN_EXECUTIONS: Final = 100
_LIST_BROKEN: Final = (
    "from fuzzfarm.targets.discovery.registry import discover\n"
    "for target in discover().broken:\n"
    "    if target.is_target: print('\\nbroken:', target.name)"
)


class OldGaps:
    """The accounts of the base. A job runs there only if one of its items would stop the gate."""

    def __init__(self, change: Changes, jobs: Sequence[Job], options: Options) -> None:
        self._jobs = {job.name: job for job in jobs}
        self._change, self._options = change, options
        self._accounts: dict[str, list[Item]] = {}

    def has(self, item: Item) -> bool:
        """Return whether the base has this item untested, for the same cause."""
        job = item["job"]
        if job not in self._accounts:
            self._accounts[job] = self._account(job) if self._change.commit else []
        return any(not old["tested"] and _key(old) == _key(item) for old in self._accounts[job])

    def _account(self, job: str) -> list[Item]:
        # The base gets more executions than the gate had, so that it rarely misses an old gap.
        cost = self._jobs[job].usual_engine.capabilities.execution_cost
        executions = max(2 * (self._options.executions or 0) // cost, MIN_EXECUTIONS)
        printed = base_commit.events_of(self._change, job, executions, self._options.seed)
        for line in reversed(printed.splitlines()):
            with contextlib.suppress(ValueError, KeyError, TypeError):  # a target may print, too
                event = json.loads(line)
                if event["event"] == "Accounted":
                    return list(event["items"])
        return []


def _key(item: Item) -> tuple[str, str, str]:
    """Return an item without the end of its reason, where paths and ports differ on the base."""
    return item["kind"], item["name"], item["detail"].partition(": ")[0]


def broken_targets(change: Changes) -> set[str]:
    """Return the names of the targets that the base cannot load."""
    lines = base_commit.run_python(change, _LIST_BROKEN).splitlines() if change.commit else []
    return {line.removeprefix("broken: ") for line in lines if line.startswith("broken: ")}
