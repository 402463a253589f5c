"""Makes random changes to a sequence of requests."""

from __future__ import annotations

import dataclasses
import random
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.api import slots, steps
from fuzzfarm.targets.frontends.api.planning import values
from fuzzfarm.targets.frontends.api.planning.building import Builder, Steps
from fuzzfarm.targets.frontends.api.steps import Step

LONGEST: Final = 14
"""The length from which a sequence only gets shorter, which leaves room for the reads after it."""


def with_literal(sequence: Steps, index: int, slot: str, value: Any) -> Steps:
    """Return the sequence with a value in a slot of one step, in place of any link."""
    step = slots.with_value(sequence[index], slot, value)
    links = {key: it for key, it in step.links.items() if key != slot}
    return [*sequence[:index], dataclasses.replace(step, links=links), *sequence[index + 1 :]]


class Mutator:
    """The random changes. `users` are the values of `Step.user` that the API has."""

    def __init__(self, builder: Builder, users: Sequence[str], rng: random.Random) -> None:
        self._builder, self._users, self._rng = builder, users, rng
        self._seen: Sequence[Any] = ()
        self._weights = {
            self._change_value: 8.0,
            self._take_value: 3.0,
            self._append: 5.0,
            self._insert: 3.0,
            self._repeat: 1.5,
            self._remove: 1.0,
            self._relink: 2.0,
            self._change_user: 1.0 * (len(users) > 1),
        }

    def mutate(self, sequence: Steps, seen: Sequence[Any]) -> Steps:
        """Return a changed sequence. `seen` are values from the responses to the original."""
        rng, self._seen = self._rng, seen
        changes = rng.choices([*self._weights], [*self._weights.values()], k=rng.choice((1, 2, 3)))
        for change in changes:
            last = len(sequence) - 1
            index = last if rng.random() < 0.4 else rng.randint(0, last)
            sequence = (self._remove if len(sequence) >= LONGEST else change)(sequence, index)
        return sequence

    def _change_value(self, sequence: Steps, index: int) -> Steps:
        step, rng = sequence[index], self._rng
        given = slots.values_of(step)
        free = [
            it for it in given if it != "body." and (it not in step.links or rng.random() < 0.1)
        ]
        if not free:
            earlier = self._change_value if index else self._take_value
            return earlier(sequence, max(index - 1, 0))
        slot = rng.choice(free)
        options = self._builder.examples[step.operation].options.get(slot)
        others = [*self._seen, *(it for one in sequence for it in slots.values_of(one).values())]
        is_option = options and rng.random() < 0.5
        new = rng.choice(options or ()) if is_option else values.mutated(rng, given[slot], others)
        return with_literal(sequence, index, slot, new)

    def _take_value(self, sequence: Steps, index: int) -> Steps:
        """Copy a value from another request for the operation, which may add an optional one."""
        builder, rng, step = self._builder, self._rng, sequence[index]
        is_odd = rng.random() < 0.25
        other = None if is_odd else builder.examples[step.operation].make(1.0)
        other = other or builder.generated(step.operation)
        given = slots.values_of(other) if other else {}
        missing = [it for it in given if it not in slots.values_of(step)]
        choices = missing or [it for it in given if it not in step.links]
        if not choices:
            return sequence
        slot = rng.choice(choices)
        sequence = with_literal(sequence, index, slot, given[slot])
        return self._link(sequence, index, slot, least=2.0) if missing else sequence

    def _append(self, sequence: Steps, _index: int) -> Steps:
        builder, rng = self._builder, self._rng
        related = builder.related(sequence) if rng.random() < 0.9 else ()
        return builder.extended(sequence, builder.ordinary(rng.choice(related or builder.labels)))

    def _insert(self, sequence: Steps, index: int) -> Steps:
        builder, index = self._builder, max(index, 1)
        writes = [it for it in builder.related(sequence) if not Step(it).is_read]
        step = builder.ordinary(self._rng.choice(writes or builder.labels))
        return [*builder.extended(sequence[:index], step), *sequence[index:]]

    def _repeat(self, sequence: Steps, index: int) -> Steps:
        copies = [self._builder.named(sequence[index]) for _ in range(self._rng.choice((1, 1, 4)))]
        at = self._rng.choice((index + 1, len(sequence)))
        return [*sequence[:at], *copies, *sequence[at:]]

    def _remove(self, sequence: Steps, index: int) -> Steps:
        """Remove a step, and those that take their values from it."""
        gone, kept = {sequence[index].name}, sequence[:index]
        for step in sequence[index + 1 :]:
            if gone.isdisjoint(steps.source_of(it)[0] for it in step.links.values()):
                kept.append(step)
            else:
                gone.add(step.name)
        return kept or sequence

    def _relink(self, sequence: Steps, index: int) -> Steps:
        given = [k for k, it in slots.values_of(sequence[index]).items() if type(it) in (str, int)]
        return self._link(sequence, index, self._rng.choice(given), 0.0) if given else sequence

    def _link(self, sequence: Steps, index: int, slot: str, least: float) -> Steps:
        """Give a slot any fitting value of an earlier step."""
        step = sequence[index]
        sources = self._builder.flows.sources(step.operation, slot)
        found = [
            (steps.link_to(one.name, it.expression), it.score**2)
            for one in sequence[:index]
            for it in sources
            if it.operation == one.operation and it.score > least
        ]
        if not found:
            return sequence
        (link,) = self._rng.choices([it for it, _ in found], [weight for _, weight in found])
        step = dataclasses.replace(step, links={**step.links, slot: link})
        return [*sequence[:index], step, *sequence[index + 1 :]]

    def _change_user(self, sequence: Steps, index: int) -> Steps:
        step = dataclasses.replace(sequence[index], user=self._rng.choice(self._users))
        return [*sequence[:index], step, *sequence[index + 1 :]]
