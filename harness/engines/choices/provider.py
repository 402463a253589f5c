"""Supplies a test's choices from a tree of earlier choices where it fits, and randomly
elsewhere."""

from __future__ import annotations

import dataclasses
import functools
import mmap
from collections.abc import Hashable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.choices.known_failures import Pick
from fuzzfarm.harness.engines.choices.trees import CLOSE, SpanStart, Token
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    DataObserver,
    HypothesisProvider,
    choice_permitted,
    choices_to_bytes,
    random_of,
)
from fuzzfarm.targets.toolkit import costs

_RARE: Final = 1e-3
"""The probability below which a boolean is assumed to end a sequence, such as a state machine's
steps.
"""
_AGAIN: Final = 0.3
"""The probability that a random draw reuses an earlier value with the same constraints, so that
related steps share a key.
"""
_WIDE: Final = 64
"""The size of an integer range from which on two random draws are rarely equal."""
_ALONE: Final = 1 << 60
"""A nesting depth that no test reaches.

With this value in `_lost`, nothing is read from the tree.
"""
_VARIETIES: Final = (1, 1, 1, 1, 2, 3, 1 << 30)
"""The numbers of distinct values to which a narrow test case limits a strategy, one at random."""
_STRAY: Final = 0.05
"""The probability that a draw of a narrow test case ignores its limit."""
_SAMPLED: Final = 0.5
"""The probability that a new string is one of the samples, if there are any."""
_REDRAWS: Final = 3
"""The number of attempts to draw a value that no known failure needs."""


@dataclasses.dataclass(slots=True)
class Bias:
    """The way in which one test case departs from Hypothesis's distribution."""

    is_narrow: bool = False
    """Whether each strategy keeps to a few values (swarm testing), so that steps meet on a key."""
    rules: int = 0
    """The number of rules of the state machine, or 0 for another test."""
    avoided: Mapping[Pick, float] = dataclasses.field(default_factory=dict)
    """The probability with which each of some values is drawn again."""
    samples: Sequence[bytes] = ()
    """The strings to draw in addition to random ones."""
    picks: list[Pick] = dataclasses.field(default_factory=list)
    """The values that the test case has drawn so far, except for the ends of sequences."""


class GuidedProvider(HypothesisProvider):
    """A Hypothesis provider that reads choices from a tree, span by span.

    `stop` is the probability of True for a very unlikely boolean for which the tree has no value.
    `choices` replace the tree for a test case whose spans are unknown.
    """

    def __init__(
        self,
        data: ConjectureData | None,
        /,
        *,
        tokens: Sequence[Token] = (),
        choices: Sequence[Any] = (),
        stop: float = 0.0,
        bias: Bias | None = None,
    ) -> None:
        super().__init__(data)
        self._rng = random_of(self)
        self._bias = bias or Bias()
        self._label = 0
        """The label of the span that began last, which identifies the strategy that is drawing."""
        self._rule_site: Hashable = None
        """The strategy that selects the rules of a state machine, once it has drawn."""
        self._variety: dict[Hashable, int] = {}
        self._of_site: dict[Hashable, list[Any]] = {}
        """The values that each strategy has drawn in a narrow test case."""
        self._data = data
        self._choices = choices
        self._tokens = tokens
        self._count = len(tokens)
        self._at = 0
        self._stop = stop
        self._cost = 0
        self._within = False
        """Whether Hypothesis is drawing the parts of one value internally.

        Those are not choices of the test.
        """
        self._drawn: dict[Hashable, list[Any]] = {}
        """The values drawn in this test case, grouped by type and constraints."""
        self._lost = 0 if tokens else _ALONE
        """The nesting depth inside a span that the tree does not have, or 0 while the tree
        matches."""

    def span_start(self, label: int, /) -> None:
        """Enter the tree's next span if it has this label.

        Otherwise draw randomly until the span ends.
        """
        self._label = label
        if self._lost:
            self._lost += 1
            return
        if self._at < self._count:
            token = self._tokens[self._at]
            if type(token) is SpanStart and token.label == label:
                self._at += 1
                return
        self._lost = 1

    def span_end(self, _discard: bool, /) -> None:
        """Leave the span, and skip the tokens that the tree still has in it."""
        if self._lost:
            self._lost -= 1
            return
        at = self._at
        depth = 1
        while at < self._count and depth:
            token = self._tokens[at]
            at += 1
            if token is CLOSE:
                depth -= 1
            elif type(token) is SpanStart:
                depth += 1
        self._at = at

    def _next(self, kind: type, constraints: Any) -> Any:
        """Return the tree's next value, or None if there is none or it violates the constraints."""
        if self._choices and self._data is not None and not self._within:
            at = len(self._data.nodes)  # forced choices never reach a provider
            is_usable = at < len(self._choices) and type(self._choices[at]) is kind
            if is_usable and choice_permitted(self._choices[at], constraints):
                return self._choices[at]
        if self._lost or self._within or self._at >= self._count:
            return None
        value = self._tokens[self._at]
        if value is CLOSE or type(value) is SpanStart:
            return None
        self._at += 1
        if type(value) is not kind:
            return None
        allowed: Any = value
        return value if choice_permitted(allowed, constraints) else None

    def draw_boolean(self, p: float = 0.5) -> bool:
        """Return the tree's next value if it is a permitted boolean, and otherwise draw one
        randomly.
        """
        value = self._next(bool, {"p": p})
        if value is None:
            if 0 < p < _RARE and not self._within and self._is_too_costly():
                return True
            if self._stop and 0 < p < _RARE and not self._within and self._rng is not None:
                return self._rng.random() < self._stop
            value = super().draw_boolean(p)
        if p == 0.5 and not self._within:  # a flag, and not the end of a sequence
            site = (self._label, len(self._bias.picks) if not self._bias.rules else 0)
            value ^= self._avoids((site, value))
            self._bias.picks.append((site, value))
        return bool(value)

    def draw_integer(self, *args: Any, **kwargs: Any) -> int:
        """Return the tree's next value if it is a permitted integer, and otherwise draw one
        randomly.
        """
        value: int = self._draw(int, super().draw_integer, args, kwargs)
        return value

    def draw_float(self, *args: Any, **kwargs: Any) -> float:
        """Return the tree's next value if it is a permitted float, and otherwise draw one
        randomly."""
        value: float = self._draw(float, super().draw_float, args, kwargs)
        return value

    def draw_string(self, *args: Any, **kwargs: Any) -> str:
        """Return the tree's next value if it is a permitted string, and otherwise draw one
        randomly.
        """
        value: str = self._draw(str, super().draw_string, args, kwargs)
        return value

    def draw_bytes(self, *args: Any, **kwargs: Any) -> bytes:
        """Return the tree's next value if it is permitted bytes, and otherwise draw bytes
        randomly."""
        value: bytes = self._draw(bytes, super().draw_bytes, args, kwargs)
        return value

    def _draw(self, kind: type, usual: Any, args: Any, kwargs: Any) -> Any:
        value = self._next(kind, kwargs)
        if self._within:
            return usual(*args, **kwargs) if value is None else value
        likeness = _likeness(kind, kwargs)
        earlier = self._drawn.setdefault(likeness, [])
        site = (self._label, likeness)
        if self._rule_site is None and kwargs.get("max_value") == self._bias.rules - 1 > 0:
            self._rule_site = site
        if value is None:
            value = self._reused(site, earlier, kwargs)
        if value is None and self._bias.samples and kind in (str, bytes):
            value = self._sample(kind, kwargs)
        for _ in range(_REDRAWS):
            if value is not None and not self._avoids((site, value)):
                break
            self._within = True
            try:
                value = usual(*args, **kwargs)
            finally:
                self._within = False
        earlier.append(value)
        self._bias.picks.append((site, value))
        if self._bias.is_narrow:
            self._of_site.setdefault(site, []).append(value)
        return value

    def _is_too_costly(self) -> bool:
        """Return whether to stop, so that each doubling of the cost gets about the same effort."""
        before = self._cost
        self._cost = costs.spent()
        if self._cost <= before or self._rng is None:
            return False
        return self._rng.random() > (costs.TYPICAL + before) / (costs.TYPICAL + self._cost)

    def _sample(self, kind: type, constraints: Any) -> Any:
        """Sometimes return one of the samples as text or bytes, and otherwise None."""
        if self._rng is None or self._rng.random() >= _SAMPLED:
            return None
        data = self._rng.choice(self._bias.samples)
        value = data.decode(errors="replace") if kind is str else data
        return value if choice_permitted(value, constraints) else None

    def _avoids(self, pick: Pick) -> bool:
        chance = self._bias.avoided.get(pick) if self._bias.avoided else None
        return chance is not None and self._rng is not None and self._rng.random() < chance

    def _reused(self, site: Hashable, earlier: Sequence[Any], constraints: Any) -> Any:
        """Sometimes return a value that this test case has drawn before, and otherwise None."""
        rng = self._rng
        bias = self._bias
        if not earlier or rng is None:
            return None
        # Hypothesis itself limits a test case to some of the rules.
        if bias.is_narrow and site != self._rule_site:
            if site not in self._variety:
                self._variety[site] = rng.choice(_VARIETIES)
            alike = self._of_site.get(site, ())
            is_full = len(set(alike)) >= self._variety[site]
            if not is_full or rng.random() < _STRAY:
                return None
            again = rng.choice(alike)
        elif _is_wide(constraints) and rng.random() < _AGAIN:
            again = rng.choice(earlier)
        else:
            return None
        return again if choice_permitted(again, constraints) else None


def _is_wide(constraints: Any) -> bool:
    """Return whether the range is so wide that random draws rarely repeat a value."""
    least = constraints.get("min_value")
    most = constraints.get("max_value")
    return least is None or most is None or most - least >= _WIDE


def _likeness(kind: type, constraints: Any) -> Hashable:
    """Return a key that is equal for choices whose values are interchangeable."""
    get = constraints.get
    bounds = (get("min_value"), get("max_value"), get("min_size"), get("max_size"))
    return (kind, id(get("intervals")), bounds)


@functools.lru_cache(1 << 12, typed=True)
def _number(value: int) -> bytes:
    """Serialize an integer or boolean as Hypothesis does.

    This is cached because most values repeat.
    """
    return choices_to_bytes((value,))


class ChoiceRecorder(DataObserver):
    """An observer that writes each choice to the last-input file, where it survives a process
    crash.
    """

    def __init__(self, memory: mmap.mmap, execution: int, before: bytes = b"") -> None:
        """Start recording an execution. `before` is a prefix that identifies the test."""
        self._memory = memory
        self._at = last_input.HEADER_BYTES + len(before)
        self._header = memoryview(memory)[: last_input.HEADER_BYTES].cast("Q")
        memory[last_input.HEADER_BYTES : self._at] = before
        self._header[0] = len(before) + 1
        self._header[1] = execution

    def note(self, value: Any) -> None:
        """Append one choice to the file, unless the file is full."""
        encoded = _number(value) if isinstance(value, int) else choices_to_bytes((value,))
        end = self._at + len(encoded)
        if end <= len(self._memory):
            self._memory[self._at : end] = encoded
            self._at = end
            self._header[0] = end - last_input.HEADER_BYTES + 1

    def replace(self, encoded: bytearray) -> None:
        """Write all serialized choices so far, for a test case that does not call `note`."""
        end = self._at + len(encoded)
        if end <= len(self._memory):
            self._memory[self._at : end] = encoded
            self._header[0] = end - last_input.HEADER_BYTES + 1

    def draw_boolean(self, value: bool, **_terms: Any) -> None:
        """Record a boolean choice."""
        self.note(value)

    def draw_integer(self, value: int, **_terms: Any) -> None:
        """Record an integer choice."""
        self.note(value)

    def draw_float(self, value: float, **_terms: Any) -> None:
        """Record a float choice."""
        self.note(value)

    def draw_string(self, value: str, **_terms: Any) -> None:
        """Record a string choice."""
        self.note(value)

    def draw_bytes(self, value: bytes, **_terms: Any) -> None:
        """Record a bytes choice."""
        self.note(value)
