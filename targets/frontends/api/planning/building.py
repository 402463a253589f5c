"""Builds sequences in which each request gets the objects that it needs from earlier ones."""

from __future__ import annotations

import collections
import dataclasses
import functools
import itertools
import random
import re
import string
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.api import slots, steps
from fuzzfarm.targets.frontends.api.generating import Generator
from fuzzfarm.targets.frontends.api.planning import values
from fuzzfarm.targets.frontends.api.planning.examples import Examples
from fuzzfarm.targets.frontends.api.planning.flows import SURE, Flows, Source
from fuzzfarm.targets.frontends.api.responses import Exchange
from fuzzfarm.targets.frontends.api.steps import Step
from fuzzfarm.targets.frontends.api.subjects import Api
from fuzzfarm.targets.support.libraries import schemathesis_internals

Steps = list[Step]
BATCH: Final = 12
"""The number of requests that Schemathesis generates for an operation at a time."""
_KEPT: Final = 6
"""The number of successful requests that are kept for each operation."""
_MAX_DEPTH: Final = 5
_MOST_USED: Final = 200_000
_SMALL: Final = re.compile(r"[1-9]\d{0,4}")


class Builder:
    """The facts about an API's operations, and the sequences that are built from them."""

    def __init__(self, api: Api, rng: random.Random) -> None:
        self.labels = [*api.operations.by_label]
        self.flows = Flows(api.operations)
        self.successes: dict[str, Steps] = collections.defaultdict(list)
        """Some requests of each operation that have succeeded."""
        self.unique: dict[str, list[str]] = {}
        """The slots in which an operation accepts each value only once."""
        self.examples = {
            label: Examples(label, api.document, schemathesis_internals.definition_of(it), rng)
            for label, it in api.operations.by_label.items()
        }
        self._rng, self._generator = rng, Generator(api)
        self._samples: dict[str, Steps] = collections.defaultdict(list)
        self._used: set[tuple[str, Any]] = set()
        self._names = map(str, itertools.count())
        self.slots_of = functools.cache(self._slots_of)

    def learn(self, sequence: Sequence[Step], history: Sequence[Exchange], *, is_new: bool) -> None:
        """Record the successful exchanges of an execution."""
        operations = {it.name: it.operation for it in sequence}
        if len(self._used) > _MOST_USED:
            self._used.clear()
        for step, exchange in zip(sequence, history, strict=False):
            label = step.operation
            if not exchange.is_success:
                continue
            if not step.is_read:
                given = slots.values_of(exchange.step).items()
                self._used.update((slot, it) for slot, it in given if type(it) in (str, int))
            kept = self.successes[label]
            if is_new or not kept:
                self.flows.learn(exchange)
                if not kept or (len(kept) < _KEPT and step is sequence[-1]):
                    kept.append(dataclasses.replace(step, user=""))
                for slot, link in step.links.items():
                    name, expression = steps.source_of(link)
                    if slot.startswith("path.") and name in operations:
                        self.flows.confirm(label, slot, operations[name], expression)

    def generated(self, label: str) -> Step | None:
        """Return a valid or an invalid request from Schemathesis, or None if it has none."""
        if not self._samples[label]:
            self._samples[label] = self._generator.samples(label, BATCH, self._rng.getrandbits(32))
        return self._samples[label].pop() if self._samples[label] else None

    def ordinary(self, label: str, known: float = 0.7) -> Step | None:
        """Return a request that is likely to succeed. With probability `known`, one that has."""
        rng, kept = self._rng, self.successes[label]
        if kept and rng.random() < known:
            return kept[0] if rng.random() < 0.5 else rng.choice(kept)
        return self.examples[label].make(rng.choice((0.0, 0.5, 1.0))) or self.generated(label)

    def named(self, step: Step) -> Step:
        """Return the step with a name that no other step has."""
        return dataclasses.replace(step, name=next(self._names))

    def _unless_named(self, step: Step) -> Step:
        return step if step.name else self.named(step)

    def extended(self, sequence: Steps, step: Step | None, needing: Sequence[str] = ()) -> Steps:
        """Return a sequence that ends with the step, after any further requests that it needs.

        `needing` are the operations that wait for this one.
        """
        if step is None:
            return sequence
        free = [k for k, it in slots.values_of(step).items() if type(it) not in (dict, list)]
        sequence, links = self._linked(sequence, step, free, needing)
        return [*sequence, self.named(dataclasses.replace(step, links=links))]

    def anchored(self, sequence: Sequence[Step]) -> Steps:
        """Return the sequence with a link for each small number that stands for an object.

        Another input may have created that object, and a fresh server would lack it.
        """
        found: Steps = []
        for step in map(self._unless_named, tidy(sequence)):
            loose = [
                slot
                for slot, value in slots.values_of(step).items()
                if slot not in step.links and _SMALL.fullmatch(str(value)[:9])
                if any(it.score >= SURE for it in self.flows.sources(step.operation, slot)[:1])
            ]
            found, links = self._linked(found, step, loose, ())
            found.append(dataclasses.replace(step, links=step.links | links) if links else step)
        return found

    def _linked(
        self, sequence: Steps, step: Step, free: Sequence[str], needing: Sequence[str]
    ) -> tuple[Steps, dict[str, str]]:
        """Return the sequence with the requests that these slots need, and their links."""
        links: dict[str, str] = {}
        needing = (*needing, step.operation)
        for slot in free:
            source = self._source(step, slot, sequence, needing)
            if source is None:
                continue
            names = [it.name for it in sequence if it.operation == source.operation]
            # The items of a list usually differ.
            is_taken = bool(names) and steps.link_to(names[-1], source.expression) in links.values()
            if not names or (is_taken and self._rng.random() < 0.7):
                before = len(sequence)
                sequence = self.extended(sequence, self.ordinary(source.operation, 0.85), needing)
                names = [it.name for it in sequence[before:][-1:]]
            if names:
                name = names[-1] if self._rng.random() < 0.8 else self._rng.choice(names)
                links[slot] = steps.link_to(name, source.expression)
        return sequence, links

    def _source(
        self, step: Step, slot: str, sequence: Steps, needing: Sequence[str]
    ) -> Source | None:
        """Choose where a slot gets its value. A request of the sequence beats a further one."""
        present, rng = {it.operation for it in sequence}, self._rng
        is_path = slot.startswith("path.")
        least = 0.0 if is_path and not self.successes[step.operation] else SURE
        may_add = len(needing) < _MAX_DEPTH and len(sequence) < steps.MOST // 2
        ranked = [
            (it.score + 1.5 * (it.operation in present) + rng.expovariate(2.5), it)
            for it in self.flows.sources(step.operation, slot)[:12]
            if it.score >= least or (slot in step.links and it.score > 1)
            if it.operation in present or (may_add and it.operation not in needing)
        ]
        return max(ranked)[1] if ranked else None

    def _slots_of(self, label: str) -> list[str]:
        example = self.examples[label].make(1.0) or self.generated(label)
        return [*slots.values_of(example)] if example else []

    def related(self, sequence: Sequence[Step]) -> list[str]:
        """Return the operations that can use a value of the sequence, or that share its paths."""
        present = {it.operation for it in sequence}
        roots = {_root(it.operation) for it in sequence if not it.is_read}
        return [
            label
            for label in self.labels
            if _root(label) in roots
            or any(
                it.operation in present and it.score >= SURE
                for slot in self.slots_of(label)
                for it in self.flows.sources(label, slot)[:3]
            )
        ]

    def fresh(self, sequence: Sequence[Step]) -> Steps:
        """Return the sequence with new values for those that are unique and that the server has.

        The server keeps its data, so the requests would otherwise be rejected as duplicates. Equal
        values stay equal, so that a repeated create still is one.
        """
        new: dict[Any, Any] = {}
        for step in sequence:
            unique = self.unique.get(step.operation)
            given = slots.values_of(step) if unique else {}
            for slot in unique or ():
                value = given.get(slot)
                if type(value) in (str, int) and slot not in step.links and value not in new:
                    renewals = (values.renewed(self._rng, value) for _ in range(5))
                    unused = (it for it in (value, *renewals) if (slot, it) not in self._used)
                    new[value] = next(unused, value)
        new = {old: it for old, it in new.items() if it != old}
        return [self._with(new, step) for step in sequence] if new else [*sequence]

    def _with(self, new: dict[Any, Any], step: Step) -> Step:
        unique = self.unique.get(step.operation, ())
        for slot, value in slots.values_of(step).items():
            is_same = type(value) is str or (type(value) is int and slot in unique)
            if is_same and value in new:
                step = slots.with_value(step, slot, new[value])
        return step


def _root(label: str) -> str:
    """Return the path of the collection that an operation belongs to."""
    return label.partition(" ")[2].partition("{")[0].rstrip("/")


def tidy(sequence: Sequence[Step]) -> Steps:
    """Return the steps with short names where a link needs one, and without links to nothing."""
    sequence = sequence[: steps.MOST]
    wanted = {steps.source_of(link)[0] for it in sequence for link in it.links.values()}
    letters = iter(string.ascii_letters)
    names: dict[str, str] = {}
    found = []
    for step in sequence:
        sources = {slot: steps.source_of(link) for slot, link in step.links.items()}
        links = {
            slot: steps.link_to(names[name], expression) if name else expression
            for slot, (name, expression) in sources.items()
            if not name or name in names
        }
        name = ""
        if step.name and step.name in wanted:
            name = names[step.name] = next(letters)
        found.append(dataclasses.replace(step, links=links, name=name))
    return found
