"""The systematic steps that follow when a sequence has reached something new."""

from __future__ import annotations

import collections
import dataclasses
import functools
import random
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.api import slots, steps
from fuzzfarm.targets.frontends.api.planning import values
from fuzzfarm.targets.frontends.api.planning.building import Builder, Steps
from fuzzfarm.targets.frontends.api.planning.mutations import LONGEST, with_literal
from fuzzfarm.targets.frontends.api.planning.runs import Order, Task
from fuzzfarm.targets.frontends.api.steps import Step

MOST_READS: Final = 5
MOST_NEXT: Final = 12
"""The number of operations that are tried after a new sequence."""
MOST_REPLACEMENTS: Final = 60
MOST_SLOTS: Final = 16


class Stages:
    """The stages of one search."""

    def __init__(self, builder: Builder, users: Sequence[str], rng: random.Random) -> None:
        self._builder, self._users, self._rng = builder, users, rng
        self.failures: collections.Counter[str] = collections.Counter()
        """The number of recent failures of each operation, less its successes."""
        self._replaced: set[tuple[str, str, str]] = set()
        self._first_writes: dict[str, Steps] = {}
        """The sequence with which each write has first succeeded."""

    def with_reads(self, sequence: Steps, most: int = MOST_READS) -> Steps:
        """Return the sequence followed by reads that may show what its writes have stored."""
        builder, rng = self._builder, self._rng
        if all(it.is_read for it in sequence):
            return sequence
        related = builder.related(sequence)
        others = [it for it in builder.labels if "{" not in it and rng.random() < 0.3]
        reads = [it for it in dict.fromkeys((*related, *others)) if Step(it).is_read]
        # A read that always fails would hide those after it.
        reads = [it for it in reads if rng.random() * self.failures[it] < 2]
        for label in rng.sample(reads, min(most, len(reads))):
            sequence = builder.extended(sequence, builder.ordinary(label))
        return sequence

    def find_unique(self, sequence: Steps) -> Task:
        """Find the values that the last request, which has just succeeded, must not repeat.

        Then repeat it within one input, where a failure needs no data from other inputs.
        """
        *before, step = sequence
        self._first_writes[step.operation] = sequence
        given = slots.values_of(step)
        free = [k for k, it in given.items() if type(it) in (str, int) and k not in step.links]
        options = self._builder.examples[step.operation].options
        free = [it for it in free if type(given[it]) is int or given[it] not in options.get(it, ())]
        free = sorted(free, key=lambda it: type(given[it]) is int)[:MOST_SLOTS]

        def attempt(chosen: Sequence[str]) -> Order:
            change = functools.partial(_renewed, self._rng, given)
            return Order([*before, functools.reduce(change, chosen, step)], is_trial=True)

        texts = [it for it in free if type(given[it]) is str]
        unique: list[str] = []
        for chosen in ([], *([it] for it in free), *([texts] if texts[1:] else [])):
            if (yield attempt(chosen)).has_succeeded:
                unique = chosen
                break
        for slot in unique if unique[1:] else ():
            if (yield attempt(fewer := [it for it in unique if it != slot])).has_succeeded:
                unique = fewer
        self._builder.unique[step.operation] = unique
        yield Order([*sequence, self._builder.named(step)])

    def vary_users(self, sequence: Steps) -> Task:
        """Send the last request without credentials, and as the second user."""
        *before, step = sequence
        builder = self._builder
        if (
            step.is_read
            and (create := f"POST {step.operation.partition(' ')[2]}") in builder.labels
        ):
            before = builder.extended(before, builder.ordinary(create, 1.0))
        elif steps.SECOND in self._users and (creation := self._creation_of_listed(before, step)):
            *before, step = builder.extended(creation, step)
        for user in self._users[1:]:
            yield Order([*before, dataclasses.replace(step, user=user)])

    def _creation_of_listed(self, before: Steps, step: Step) -> Steps:
        """Return requests that create an object like the one that `step` takes from a list.

        Only an object that the input itself has created has a known owner.
        """
        sources = {steps.source_of(link)[0] for link in step.links.values()}
        for listing in reversed(before):
            create = f"POST {listing.operation.partition(' ')[2]}"
            if listing.is_read and listing.name in sources and create in self._first_writes:
                return self._first_writes[create]
        return []

    def vary_values(self, sequence: Steps) -> Task:
        """Try the edge cases of each value of the last request, including the optional ones."""
        last, step = len(sequence) - 1, sequence[-1]
        examples = self._builder.examples[step.operation]
        whole = examples.make(1.0)
        given = {**(slots.values_of(whole) if whole else {}), **slots.values_of(step)}
        bodies: tuple[Any, ...] = ([], None, "a") if "body." in given else ()
        changes: list[tuple[str, Any]] = [("body.", it) for it in bodies]
        for slot in [it for it in given if it != "body."][: 2 * MOST_SLOTS]:
            options, value = examples.options.get(slot, []), given[slot]
            cases = values.edge_cases(value)
            if slot in step.links or (type(value) is str and value in options):
                cases = [cases[0], *cases[-2:-1]]  # nothing else is likely to get far
            absent = (slots.ABSENT, None) if slot.startswith("body.") else ()
            changes += [(slot, it) for it in (value, *options[:12], *cases, *absent)]
        self._rng.shuffle(changes)
        for slot, value in changes:
            changed = with_literal(sequence, last, slot, value)
            if changed != sequence:
                yield Order(changed if step.is_read else self.with_uses(changed))

    def with_uses(self, sequence: Steps) -> Steps:
        """Return the sequence followed by some of the requests that can use its objects."""
        builder = self._builder
        writes = [it for it in builder.related(sequence[-1:]) if not Step(it).is_read]
        writes = [it for it in writes if it != sequence[-1].operation and it[:6] != "DELETE"]
        for label in self._rng.sample(writes, min(2, len(writes))):
            sequence = builder.extended(sequence, builder.ordinary(label, 0.9))
        return self.with_reads(sequence, 3)

    def go_on(self, sequence: Steps) -> Task:
        """Read after the sequence, repeat its last write, and try each write that can follow.

        That includes deleting an object to which a later request of the sequence refers.
        """
        builder = self._builder
        yield Order(self.with_reads(sequence, 2 * MOST_READS))
        if len(sequence) >= LONGEST:
            return
        yield Order(self.with_reads([*sequence, builder.named(sequence[-1])], 2))
        writes = [it for it in builder.related(sequence) if not Step(it).is_read]
        for label in self._rng.sample(writes, min(MOST_NEXT, len(writes))):
            longer = builder.extended(sequence, builder.ordinary(label, 0.9))
            yield Order(self.with_reads(longer, 3))

    def match_operands(self, sequence: Steps, operands: Sequence[tuple[Any, Any]]) -> Task:
        """Replace each value that the server has compared with the value that it expected."""
        compared, found = values.expected(operands), []
        for index, step in reversed([*enumerate(sequence)]):
            for slot, value in slots.values_of(step).items():
                for new in () if slot in step.links else values.replacements(value, compared):
                    shape = str(new).replace(value, "", 1) if type(value) is str else str(new)
                    if (key := (step.operation, slot, shape)) not in self._replaced:
                        found.append((key, index, slot, new))
        for key, index, slot, new in found[:MOST_REPLACEMENTS]:
            if key not in self._replaced:
                self._replaced.add(key)
                yield Order(with_literal(sequence, index, slot, new))


def _renewed(rng: random.Random, given: dict[str, Any], step: Step, slot: str) -> Step:
    return slots.with_value(step, slot, values.renewed(rng, given[slot]))
