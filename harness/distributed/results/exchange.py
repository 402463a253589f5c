"""Exchanges inputs and crashes between the nodes of a run and the user's state directory."""

from __future__ import annotations

import hashlib
import itertools
import pathlib
import time
from collections.abc import Callable, Collection
from typing import Final

from fuzzfarm.harness.corpora.archive.local_corpus import keep
from fuzzfarm.harness.distributed.messages import NodeError
from fuzzfarm.harness.distributed.results import parcel
from fuzzfarm.harness.distributed.results.crashes import Crashes, RejectedError
from fuzzfarm.harness.distributed.results.inputs import SharedCorpora
from fuzzfarm.harness.distributed.results.node_exchange import NodeExchange
from fuzzfarm.harness.distributed.results.parcel import Parcel
from fuzzfarm.harness.distributed.results.paths import Translator, folders_of
from fuzzfarm.harness.distributed.results.untrusted import printable
from fuzzfarm.harness.planning.planning import Plan

__all__ = ["Hub", "NodeExchange"]

QUOTAS: Final = (1024,) * 4 + (64,) * 12 + (8,)
"""The new inputs that a node may send in one slice, by its position among the current nodes.

The last value holds for all further nodes. Their early finds mostly repeat those of the first ones.
"""
MAX_PROBLEMS: Final = 5
"""The most problems that are returned for one report."""


class Hub:
    """The coordinator's side of the exchange. It is not thread-safe.

    Everything that a node sends is checked, and is stored before `take` returns.
    """

    def __init__(self, plan: Plan, clock: Callable[[], float] = time.monotonic) -> None:
        self.inputs = SharedCorpora(plan, clock)
        self.crashes = Crashes(plan)
        self.blocked = plan.home.run(plan.options.run) / "blocked"
        """The folder of the inputs on which a node's sandbox blocked an operation."""
        self._blocked: set[str] = set()
        self._folders = folders_of(plan.home, pathlib.Path.cwd())
        self._numbers: dict[str, int] = {}
        self._next_number = itertools.count()
        self._quotas: dict[str, int] = {}
        self._translators: dict[str, Translator] = {}
        self._plain = Translator({}, self._folders)

    def number(self, node: str) -> int:
        """Return a node's position in the order of joining. A forgotten node gets a new one."""
        if node not in self._numbers:
            self._numbers[node] = next(self._next_number)
        return self._numbers[node]

    def paths(self, node: str) -> Translator:
        """Return the translation of a node's paths to the user's."""
        return self._translators.get(node, self._plain)

    def take(self, node: str, findings: bytes) -> list[str]:
        """Store the findings of a report, and return a line for each part that was rejected."""
        try:
            received = parcel.unwrap(findings)
        except NodeError as error:
            return [str(error)]
        if received.folders:
            self._translators[node] = Translator(received.folders, self._folders)
        problems = []
        for news in received.crashes[: parcel.MAX_CRASHES]:
            try:
                self.crashes.take(node, news, self.paths(node))
            except (RejectedError, RecursionError) as error:
                problems.append(f"the crash {news.id[:40]} was rejected: {error}")
        if len(received.crashes) > parcel.MAX_CRASHES:
            problems.append(f"it sent more than {parcel.MAX_CRASHES} crashes in one report")
        if received.pack:
            problems += self.inputs.take(self.number(node), received.pack)
        for data in received.blocked:
            if len(self._blocked) < parcel.MAX_BLOCKED:
                self._blocked.add(name := hashlib.sha256(data).hexdigest()[:12])
                keep(self.blocked / name, data)
        return [printable(problem, 300) for problem in problems[:MAX_PROBLEMS]]

    def give(self, node: str, jobs: Collection[str]) -> bytes:
        """Return the next findings that a node lacks for these jobs, newest first.

        Their size is bounded, so a large corpus takes several orders.
        """
        number = self.number(node)
        self.inputs.assign(number, jobs)
        ranked = zip(self._numbers, QUOTAS, strict=False)
        quota = next((it for name, it in ranked if name == node), QUOTAS[-1])
        changed = quota if self._quotas.get(node) != quota else 0
        self._quotas[node] = quota
        crashes = list(self.crashes.give(node, jobs))
        return parcel.wrap(Parcel(self.inputs.give(number), crashes, quota=changed))

    def forget(self, node: str) -> None:
        """Treat a node as gone. If it returns, it receives everything again."""
        if (number := self._numbers.pop(node, None)) is not None:
            self.inputs.assign(number, ())
        self._quotas.pop(node, None)
        for entry in self.crashes.entries.values():
            entry.holders.discard(node)

    def close(self) -> None:
        """Store the last counts, and mark the inputs that are under review as not yet measured."""
        self.crashes.flush()
        self.inputs.close()
