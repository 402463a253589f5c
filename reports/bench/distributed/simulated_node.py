"""A node that answers orders from a recording, and runs no fuzzer.

Each recorded input stands for one piece of coverage. Every node finds its own variant of it, unless
it has received another node's variant before, in which case it also judges later ones redundant.
After the end of the recording, its last third repeats with new coverage each time. So the nodes
never stop finding inputs, and they all find equivalent ones at the same moment, which is the worst
case for the coordinator.
"""

from __future__ import annotations

import dataclasses
import hashlib
import struct
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.corpora.archive import pack
from fuzzfarm.harness.corpora.archive.pack import CLAIMED_LETTER, PackedInput
from fuzzfarm.harness.distributed.messages import NodeReport, Order
from fuzzfarm.harness.distributed.results import parcel
from fuzzfarm.harness.distributed.results.node_exchange import LAST_QUOTAS
from fuzzfarm.harness.distributed.results.parcel import CrashNews, Parcel
from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.events import Envelope, to_json
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED
from fuzzfarm.reports.bench.distributed.recording import Recording

REPEATED: Final = 1 / 3
"""The share of the recording that is repeated."""
_MARK: Final = struct.Struct(">II")
"""The end of a variant: the number of the repetition, and that of the node."""
_FINAL: Final = (events.JobFinished, events.CrashTold, events.RunFinished)


class SimulatedNode:
    """The node with this number."""

    def __init__(self, recording: Recording, number: int) -> None:
        self._recording, self._number = recording, number
        self._timeline = self._replayed()
        self._next = next(self._timeline)
        self._age_s = 0.0
        self._covered: set[int] = set()
        self._redundant: set[str] = set()
        self._unsent: list[PackedInput] = []
        self._quota = parcel.MAX_INPUTS

    def answer(self, order: Order) -> NodeReport:
        """Return the report for an order, without waiting for its slice to pass."""
        received = parcel.unwrap(order.findings)
        self._quota = received.quota or self._quota
        items = list(self._verdicts(received.pack)) if received.pack else []
        self._age_s += 0.0 if order.is_last else order.slice_s
        lines, crashes = [], []
        while self._next[1].time_s <= self._age_s:
            (repetition, envelope), self._next = self._next, next(self._timeline)
            if isinstance(envelope.event, events.InputKept):
                self._find(envelope.event.sha256, repetition)
            elif isinstance(envelope.event, events.CrashFound):
                crashes.append(self._crash(envelope.event.crash))
            lines.append(to_json(envelope))
        if order.is_last:
            lines += [to_json(it) for it in self._recording.events if isinstance(it.event, _FINAL)]
        count = self._quota * (LAST_QUOTAS if order.is_last else 1)
        items += [self._unsent.pop() for _ in range(min(count, len(self._unsent)))]
        findings = parcel.wrap(Parcel(pack.single(items), crashes))
        return NodeReport(order.number, lines, (), order.is_last, findings)

    def _replayed(self) -> Iterator[tuple[int, Envelope]]:
        """Yield the events for ever, each with the number of its repetition."""
        running = [it for it in self._recording.events if not isinstance(it.event, _FINAL)]
        yield from ((0, envelope) for envelope in running)
        period_s = REPEATED * self._recording.length_s
        tail = [
            envelope
            for envelope in running
            if envelope.time_s > self._recording.length_s - period_s
            and isinstance(envelope.event, events.Progress | events.InputKept)
        ]
        for repetition in range(1, 1 << 16):
            for envelope in tail:
                yield repetition, envelope._replace(time_s=envelope.time_s + repetition * period_s)
        yield 0, running[0]._replace(time_s=float("inf"))

    def _is_new(self, data: bytes) -> bool:
        """Run an input, and return whether it adds coverage on this node."""
        known = len(self._covered)
        self._covered.add(hash(data[: -_MARK.size // 2]))
        return len(self._covered) > known

    def _find(self, name: str, repetition: int) -> None:
        if (item := self._recording.inputs.get(name)) is not None:
            data = (item.data or b"") + _MARK.pack(repetition, self._number)
            if self._is_new(data):
                name = hashlib.sha256(data).hexdigest()
                self._unsent.append(dataclasses.replace(item, name=name, data=data))

    def _verdicts(self, packed: bytes) -> Iterator[PackedInput]:
        for item in pack.items_of(packed, pack.read_index(packed)):
            if item.data is not None and not self._is_new(item.data):
                self._redundant.add(item.name)
            verdict = IDLE if item.name in self._redundant else NEEDED
            asked = [index for index, it in item.verdicts.items() if it == CLAIMED_LETTER]
            if asked:
                yield PackedInput(item.key, item.name, None, 0, dict.fromkeys(asked, verdict))

    def _crash(self, name: str) -> CrashNews:
        crash = self._recording.crashes[name]
        data = crash.data + _MARK.pack(0, self._number)
        crash = dataclasses.replace(crash, example=dataclasses.replace(crash.example, data=data))
        facts = parcel.facts_of(crash, crash.trials.values())
        return CrashNews(name, facts, parcel.files_of(crash))
