"""Replaces a value that the subject has compared with the value that it was compared with.

Each input with a new branch runs once in a version of the code that reports its comparisons, as in
RedQueen (Aschermann et al., 2019). Ordinary executions report none, which keeps them fast.
"""

from __future__ import annotations

import collections
import contextlib
import itertools
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.harness.engines.byte_mutation.loop import Search
from fuzzfarm.harness.engines.byte_mutation.operand_forms import forms_of, places
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.harness.workers.instrumentation.comparing import Comparing
from fuzzfarm.harness.workers.server_guidance import Guide
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit.generation.fields import Field

STUDIED: Final = 32
"""The number of inputs that run for each change to the comparing code, which takes a while."""
MOST_OPERANDS: Final = 200
MOST_TRIES: Final = 96
"""The number of replacements that are tried one by one for each input."""
MOST_PLACES: Final = 3
MOST_REMEMBERED: Final = 200_000
MOST_WORDS = 1024
LONGEST_WORD = 64
STUDY_S: Final = 0.002
"""The counted work of a change to the comparing code."""


class Operands:
    """The comparisons of one worker's inputs.

    `server` follows the user's server or program, whose comparisons count as well.
    """

    def __init__(
        self,
        search: Search,
        comparing: Comparing,
        server: Guide | None = None,
    ) -> None:
        self._search = search
        self._comparing = comparing
        self._server = server
        self._random = search.rng.random
        self._unstudied: list[Entry] = []
        self._tries: list[tuple[Entry, Iterator[bytes]]] = []
        self._tried: set[tuple[bytes, bytes, bytes]] = set()
        self._studied: list[Entry] = []
        self._words: collections.deque[bytes] = collections.deque(maxlen=MOST_WORDS)
        self._known: set[bytes] = set()
        self._closest: dict[int, int] = {}
        search.listeners.append(self._notice)

    def _notice(self, entry: Entry) -> None:
        is_adopted = not (entry.unique or entry.owned)
        if entry.first or is_adopted or self._random() < 0.25:
            self._unstudied.append(entry)

    def has_unstudied(self) -> bool:
        """Return whether the comparisons of some input are still unknown."""
        return bool(self._unstudied)

    def is_ready(self) -> bool:
        """Return whether any input is new, or has made the subject compare something."""
        return bool(self._unstudied or self._studied)

    def step(self, budget_s: float) -> None:
        """Try the replacements of the latest inputs one by one, or else random ones."""
        search = self._search
        until_s = clock.searching_s() + budget_s
        if self._unstudied and (not self._tries or len(self._unstudied) >= STUDIED):
            self._tries += [(entry, self._each(entry)) for entry in self.study()]
        while self._tries:
            search.parent, inputs = self._tries[-1]
            for data in inputs:
                search.attempt(data[: search.subject.max_size])
                if clock.searching_s() >= until_s:
                    return
            self._tries.pop()
        while self._studied and clock.searching_s() < until_s:
            entry = search.pick()
            if not entry.operands:
                entry = self._studied[int(self._random() * len(self._studied))]
            search.visit(entry, search.field_of(entry), self._replace_any, 2)

    def study(self) -> list[Entry]:
        """Record the operands of the latest inputs, and return those inputs, oldest first."""
        entries = self._unstudied[-STUDIED:]
        self._unstudied = self._unstudied[:-STUDIED]
        # A failing input may take a whole time limit.
        entries = [it for it in entries if it.passes or it.repeats <= it.children // 2]
        clock.add(STUDY_S)
        server = self._server
        with self._comparing(), server.comparing() if server else contextlib.nullcontext():
            for entry in entries:
                self._comparing.begin()
                self._search.subject.execute(entry.data)
                served = server.replacements(entry.data) if server else []
                self._learn(entry, [*self._comparing.operands(), *served])
        self._search.resume()
        return entries

    def _learn(self, entry: Entry, pairs: list[tuple[Any, Any]]) -> None:
        if len(pairs) > MOST_OPERANDS:  # the last comparisons are closest to where the input ends
            earlier = self._search.rng.sample(pairs[: -MOST_OPERANDS // 2], MOST_OPERANDS // 2)
            pairs = earlier + pairs[-MOST_OPERANDS // 2 :]
        entry.operands = pairs
        if pairs:
            self._studied.append(entry)
        for left, right in pairs:
            for word in next(forms_of(left, right), ()) if type(left) is not int else ():
                is_new = word not in self._known and len(self._known) < MOST_REMEMBERED
                if is_new and 0 < len(word) <= LONGEST_WORD and word not in entry.data:
                    self._known.add(word)
                    self._words.append(word)

    def _each(self, entry: Entry) -> Iterator[bytes]:
        """Yield the inputs with one replacement that has not been tried in its context."""
        forms = [form for pair in reversed(entry.operands) for form in forms_of(*pair)]
        pairs = [*dict.fromkeys(it for form in forms for it in (form, form[::-1]))]
        pairs.sort(key=lambda pair: len(pair[0]) < 2)  # a long match is rarely a coincidence
        if len(self._tried) > MOST_REMEMBERED:
            self._tried.clear()
        fields = entry.fields or [Field(entry.data)]
        made = (it for pair in pairs for field in fields for it in self._untried(field, *pair))
        yield from itertools.islice(made, MOST_TRIES)

    def _untried(self, field: Field, there: bytes, wanted: bytes) -> Iterator[bytes]:
        data = field.data
        if there not in data or (not field.weight and there != data):
            return
        for at in itertools.islice(places(data, there), MOST_PLACES) if there else (len(data),):
            context = (data[max(at - 2, 0) : at], there[:1], wanted)
            if context not in self._tried:
                self._tried.add(context)
                yield field.put(data[:at] + wanted + data[at + len(there) :])

    def _replace_any(self, data: bytes, max_size: int) -> bytes:
        chance = self._random
        pairs = self._search.parent.operands
        for _ in range(4 if chance() < 0.75 else 0):
            forms = [*forms_of(*pairs[int(chance() * len(pairs))])] or [(b"", b"")]
            there, wanted = forms[int(chance() * len(forms))][:: 1 if chance() < 0.5 else -1]
            if there not in data:
                there, wanted = wanted, there
            at = data.find(there, int(chance() * (data.rfind(there) + 1)))
            if at >= 0:
                return (data[:at] + wanted + data[at + len(there) :])[:max_size]
        words = self._words
        at = int(chance() * (len(data) + 1))
        word = words[int(chance() * len(words))] if words else bytes((int(chance() * 256),))
        return (data[:at] + word + data[at + (len(word) if chance() < 0.3 else 0) :])[:max_size]

    def approach(self, mutation: Callable[[bytes, int], bytes], budget_s: float) -> None:
        """Keep the mutations that bring the operands of some comparison closer than before."""
        search = self._search
        closer = []
        entry = search.pick()
        clock.add(STUDY_S)
        with self._comparing():
            until_s = clock.searching_s() + 4 * budget_s
            while clock.searching_s() < until_s:
                data = mutation(entry.data, search.subject.max_size)
                self._comparing.begin()
                passes = search.subject.execute(data) is None
                for site, bits in self._comparing.distances() if passes else ():
                    if bits < self._closest.setdefault(site, bits):
                        self._closest[site] = bits
                        closer.append(data)
        search.resume()
        for data in dict.fromkeys(closer):
            search.attempt(data)
            search.adopt(data)
