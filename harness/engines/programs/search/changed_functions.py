"""A strategy that gives each new or changed function the same effort, whatever the corpus holds."""

from __future__ import annotations

import collections
import dataclasses
import random
import re
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.changes.focus import FAR, Function, Trace
from fuzzfarm.harness.engines.byte_mutation.loop import EXECUTION_S, Search
from fuzzfarm.harness.engines.byte_mutation.nearness import Nearness, code_of
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, KnownProgram
from fuzzfarm.harness.engines.programs.model.sites import ValueSite
from fuzzfarm.harness.engines.programs.search.fields import fields_of
from fuzzfarm.harness.engines.programs.search.mutations import Mutations
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALLBACK,
    REF,
    SUBCLASS,
    Program,
    Value,
    dumps,
    tag_of,
    within,
)
from fuzzfarm.targets.support.effort import clock

MOST_VALUES: Final = 200
"""The number of values that are kept for each name and type."""
TURN: Final = 4
"""The number of programs that one function gets in a row."""
_NUMBER: Final = re.compile(rb"[0-9]+")
_SEPARATOR: Final = re.compile(rb"[\s,;]+")


@dataclasses.dataclass(slots=True)
class _Share:
    """The ways to one changed function, and the effort that it has had."""

    direct: list[KnownCallable] = dataclasses.field(default_factory=list)
    """The targets that are this function, or that define it."""
    entries: list[Entry] = dataclasses.field(default_factory=list)
    """The kept programs that run its changed statements."""
    entering: list[Entry] = dataclasses.field(default_factory=list)
    """The kept programs that enter it without running those."""
    spent_s: float = 0.0


class ChangedFunctions:
    """The state of the strategy. `samples` has the types of the results of each kept program."""

    def __init__(
        self,
        search: Search,
        nearness: Nearness,
        knowledge: Knowledge,
        mutations: Mutations,
        samples: Mapping[bytes, KnownProgram],
    ) -> None:
        self._search, self._rng, self._knowledge = search, search.rng, knowledge
        self._mutations, self._samples = mutations, samples
        self.related = RelatedValues(knowledge, search.rng)
        self.shares: dict[Function, _Share] = {
            (point.file, point.scope): _Share() for point in nearness.focus.points
        }
        self._callers = [
            known for known in knowledge.targets if nearness.is_near(known.member.function)
        ]
        self._near: list[Entry] = []
        """The kept programs that enter a caller of changed code."""
        targets: dict[Function, list[KnownCallable]] = {}
        for known in knowledge.targets:
            if code := code_of(known.member.function):
                targets.setdefault(nearness.tracer.function_of(code), []).append(known)
        for (file, scope), share in self.shares.items():
            outer = scope.rpartition(".")[0]
            share.direct = targets.get((file, scope)) or targets.get((file, outer), [])
        nearness.listeners.append(self._notice)

    def _notice(self, entry: Entry, trace: Trace) -> None:
        if (sample := self._samples.get(entry.data)) and sample.has_finished:
            self.related.add(sample)
        for function in trace.entered:
            share = self.shares[function]
            if function in trace.functions:
                share.entries.append(entry)
            else:
                share.entering.append(entry)
        if trace.distance < FAR:
            self._near.append(entry)

    def step(self, budget_s: float) -> None:
        """Run programs for the functions that have had the least effort."""
        until_s = clock.searching_s() + budget_s
        while (began_s := clock.searching_s()) < until_s:
            share = min(self.shares.values(), key=lambda other: other.spent_s)
            for _ in range(TURN):
                self._try(share)
            clock.add(EXECUTION_S)  # a function that cannot be called must use up its turn, too
            share.spent_s += clock.searching_s() - began_s

    def _try(self, share: _Share) -> None:
        rng, search = self._rng, self._search
        parents = share.entries or share.entering
        if not (parents or share.direct):
            parents = self._near
        search.parent, sample = Entry(b"", 0, 0), None
        if parents and rng.random() < (0.5 if share.direct or parents is self._near else 0.85):
            # The mutations of a short program are more likely to concern the function.
            search.parent = min(rng.choices(parents, k=2), key=lambda entry: len(entry.data))
            sample = self._samples.get(search.parent.data)
        if sample is not None:
            sample = sample._replace(program=Program(sample.program.steps))
            data = self._with_edge(sample, chance=0.25)
            mutate = self._mutations.of_values if rng.random() < 0.8 else self._mutations.of_steps
            search.attempt(data or dumps(mutate(sample)))
        elif (program := self._new_call(share)) is not None:
            data = self._with_edge(KnownProgram(program, []), chance=0.4)
            search.attempt(data or dumps(program))

    def _new_call(self, share: _Share) -> Program | None:
        rng = self._rng
        # The callers are known by name only, which misses operators and tables of functions.
        ways = [way for way in (share.direct, self._callers, self._knowledge.targets) if way]
        known = rng.choice(ways[0] if rng.random() < 0.7 else rng.choice(ways))
        if rng.random() * (1 + known.stalls) ** 3 >= 1:
            return None
        code = code_of(known.member.function)
        related = self.related.arguments(known, getattr(code, "co_names", ()))
        # A stand-in suits only the parameter for which it was made.
        given = {
            slot: value
            for slot, value in related.items()
            if tag_of(value) not in (CALLBACK, SUBCLASS)
        }
        return self._mutations.new_call(known, given)

    def _with_edge(self, sample: KnownProgram, *, chance: float) -> bytes | None:
        """Sometimes return the program with a text that may be valid, but has an extreme meaning.

        A function often fails on the result of parsing such a text, which takes no new branch.
        """
        rng = self._rng
        if rng.random() >= chance:
            return None
        fields = fields_of(sample, self._knowledge, rng)
        if not fields:
            return None
        field = rng.choice(fields)
        text = rng.choice(_SEPARATOR.split(field.data)) if rng.random() < 0.4 else field.data
        number = rng.choice((b"0", b"0", b"1", b"9"))
        if rng.random() < 0.3:  # a format may fix the number of digits
            return field.put(_NUMBER.sub(lambda found: number * len(found[0]), text))
        return field.put(_NUMBER.sub(number, text))


class RelatedValues:
    """The values with which calls have returned, by the names of their parameters and callables."""

    def __init__(self, knowledge: Knowledge, rng: random.Random) -> None:
        self._knowledge, self._rng = knowledge, rng
        self._values: dict[str, dict[type, list[Value]]] = collections.defaultdict(dict)
        """The values by name and type. The empty name has those of all parameters."""

    def add(self, sample: KnownProgram) -> None:
        """Keep the arguments of a program's last call that need no earlier step."""
        steps = sample.program.steps
        callee = steps[-1].name.replace(":", ".").rpartition(".")[2]
        for path, value, kind, site in self._knowledge.places(sample, len(steps) - 1):
            if len(path) > 2 or any(tag_of(part) == REF for _, part in within(value)):
                continue
            for name in (site.name, f"{callee}()", ""):
                kept = self._values[name].setdefault(kind, [])
                if value not in kept:
                    kept.append(value)
                if len(kept) > MOST_VALUES:
                    del kept[self._rng.randrange(MOST_VALUES)]

    def arguments(self, known: KnownCallable, used: tuple[str, ...]) -> dict[int | str, Value]:
        """Return values for some required parameters. `used` has the names in the callable's code.

        They come from a parameter of the same name, from a function that it calls, or from any.
        """
        rng, signature, given = self._rng, known.signature, {}
        for site in signature.required:
            names = [site.name, *(f"{name}()" for name in used)]
            fitting = []
            if rng.random() < 0.8:
                fitting = self._fitting(site, names)
            if not fitting:
                fitting = self._fitting(site, [""])
            if fitting and rng.random() < 0.8:
                slot: int | str = site.name
                if site in signature.positional:
                    slot = signature.positional.index(site) + known.offset
                given[slot] = site.limited(rng.choice(rng.choice(fitting)))
        return given

    def _fitting(self, site: ValueSite, names: list[str]) -> list[list[Value]]:
        groups = (pair for name in names for pair in self._values.get(name, {}).items())
        return [kept for kind, kept in groups if site.is_unknown or site.takes(kind, kept[0])]
