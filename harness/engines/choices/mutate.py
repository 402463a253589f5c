"""Makes a test case from another: values changed, spans spliced, deleted, repeated, swapped."""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.choices.feedback import Operands
from fuzzfarm.harness.engines.choices.pool import Entry, Pool
from fuzzfarm.harness.engines.choices.trees import Close, Span, Token, Value
from fuzzfarm.harness.engines.choices.values import Values, gap, moved, replaced

_COPIED: Final = 0.2
"""How often a value becomes another one of the same test case."""
_LEARNT: Final = 200
"""Mutations after which the ways are weighed again."""
_MOST: Final = 4.0
"""How many times as often as usual, or as seldom, a way is taken at most."""
_LOOKS: Final = 20
"""Pairs of operands that are looked for in a test case before it is mutated otherwise."""
_LENGTH: Final = 0.1
"""How often numbers that were compared are taken for lengths of texts."""
_STOP: Final = 3
"""Tokens of a span that only says that nothing comes any more."""
Frame = tuple[list[Token], list[Token]]
"""What stands before and behind a span within another one."""
_OF_VALUES: Final = {"compared": 25.0, "values": 20.0, "words_in": 12.0, "blend": 4.0}
_OF_SPANS: Final = {
    "longer": 13.0,
    "again": 6.0,
    "splice": 12.0,
    "delete": 6.0,
    "repeat": 5.0,
    "insert": 4.0,
    "swap": 4.0,
    "cross": 3.0,
    "nest": 8.0,
    "hoist": 3.0,
}
"""Ways to mutate and how often each is tried; measured on `fuzz bench choices`."""
_WAYS: Final = {**_OF_VALUES, **_OF_SPANS}


class Mutator:
    """`words` are strings and numbers that the code under test knows."""

    def __init__(self, pool: Pool, rng: random.Random, words: Sequence[Value] = ()) -> None:
        self._pool = pool
        self._rng = rng
        self._words, self._known_words = words, len(words)
        self._change = Values(rng, words)
        self._yields = Yields(_WAYS)

    def repair(self, entry: Entry) -> list[Token] | None:
        """What a mutation broke is put right: a value becomes what it is compared with now."""
        return self._compared(entry, list(entry.tree.tokens))

    def mutate(self, entry: Entry) -> list[Token]:
        """Tokens for the next test case."""
        if len(self._words) != self._known_words:  # the subject has imported another module
            self._known_words = len(self._words)
            self._change = Values(self._rng, self._words)
        if not entry.tree.values:
            return []
        # Of a single value, nothing can be spliced, repeated or left out.
        ways = _WAYS if len(entry.tree.values) > 1 else _OF_VALUES
        weights = [self._yields.weights[name] for name in ways]
        for name in self._rng.choices([*ways], weights, k=4):
            made = self.way(name, entry)
            if made is not None:
                self._yields.latest = name
                return made
        self._yields.latest = ""
        return self._values(entry, list(entry.tree.tokens))

    def learn(self, fresh: bool) -> None:
        """Whether the latest of `mutate` showed something new."""
        self._yields.count(fresh)

    def way(self, name: str, entry: Entry) -> list[Token] | None:
        """Tokens as the way `name` changes them; None where there is nothing that it can change."""
        way: Callable[[Entry, list[Token]], list[Token] | None] = getattr(self, f"_{name}")
        return way(entry, list(entry.tree.tokens))

    # values

    def _compared(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """A value that was compared in vain becomes what it was compared with."""
        rng = self._rng
        if not entry.operands:
            return None
        for _ in range(_LOOKS):
            old, new = self._operands(entry)
            if type(new) is int:  # an order changes beside the other one, not at it
                new += rng.choice((0, 0, 0, 1, -1))
            found = [
                (at, made)
                for at in entry.tree.values
                if isinstance(value := tokens[at], Value)
                for made in replaced(value, old, new, rng)
            ]
            if not found and type(old) is int and type(new) is int:
                # What was compared came of some number by a sum, or is a length: by as much.
                by = new - old
                moves = [
                    (at, moved(value, by))
                    for at in entry.tree.values
                    if type(value := tokens[at]) in (int, str, bytes)
                ]
                lengths = [move for move in moves if type(move[1]) in (str, bytes)]
                found = [move for move in moves if type(move[1]) is int]
                if lengths and rng.random() < _LENGTH:
                    found = lengths
            if found:
                place, value = rng.choice(found)
                tokens[place] = value
                return tokens
        return None

    def _operands(self, entry: Entry) -> Operands:
        """Operands of comparisons, each pair once in either order before any comes again."""
        if entry.waiting is None:
            both = {*entry.operands, *((right, left) for left, right in entry.operands)}
            entry.waiting = sorted(both, key=lambda _: self._rng.random())
        if entry.waiting:
            return entry.waiting.pop()
        left, right = self._rng.choice(entry.operands)
        return (left, right) if self._rng.random() < 0.5 else (right, left)

    def _values(self, entry: Entry, tokens: list[Token]) -> list[Token]:
        for _ in range(1 + int(self._rng.expovariate(1.0))):
            place = self._rng.choice(entry.tree.values)
            node, value = entry.tree.nodes[place], tokens[place]
            if node is not None and isinstance(value, Value):
                copied = self._copied(entry, place)
                if copied is not None:
                    tokens[place] = copied
                else:
                    tokens[place] = self._change.changed(node, value, entry.operands)
        return tokens

    def _copied(self, entry: Entry, place: int) -> Value | None:
        """Value that is drawn alike elsewhere, sometimes: steps that go together name one thing."""
        node = entry.tree.nodes[place]
        if self._rng.random() >= _COPIED or node is None or node.type == "boolean":
            return None
        alike = [
            other.value
            for other in entry.tree.nodes
            if other is not None
            and other.type == node.type
            and other.value != node.value
            and other.constraints == node.constraints
        ]
        return self._rng.choice(alike) if alike else None

    def _words_in(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """Words of the code go into a text: before it, behind it, or anywhere."""
        rng = self._rng
        texts = [at for at in entry.tree.values if isinstance(tokens[at], str | bytes)]
        if not texts:
            return None
        at = rng.choice(texts)
        tokens[at] = self._change.with_words(tokens[at])
        return tokens

    def _blend(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """A text goes on as one of another test case does."""
        rng = self._rng
        at = rng.choice(entry.tree.values)
        text: Any = tokens[at]
        if not isinstance(text, str | bytes):
            return None
        other = rng.choice(self._pool.entries).tree
        others = [other.tokens[place] for place in other.values]
        alike: Any = [value for value in others if value and type(value) is type(text)]
        if not alike:
            return None
        behind = rng.choice(alike)
        tokens[at] = text[: gap(len(text), rng)] + behind[rng.randrange(len(behind)) :]
        return tokens

    # spans

    def _span(self, entry: Entry) -> Span | None:
        return self._rng.choice(entry.tree.spans) if entry.tree.spans else None

    def _longer(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """What ended goes on: the last span is cut off if all it says is that nothing follows."""
        ends = [span for span in entry.tree.spans if span.parent == 0]
        if not ends or ends[-1].end - ends[-1].begin > _STOP or ends[-1].end != len(tokens) - 1:
            return None
        if not isinstance(tokens[ends[-1].begin + 1], bool | Close):
            return None
        return tokens[: ends[-1].begin]

    def _again(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """Tokens in which one span is drawn anew, or all from there on."""
        span = self._span(entry)
        if span is None:
            return None
        if self._rng.random() < 0.5:
            return tokens[: span.begin]
        tokens[span.begin + 1 : span.end - 1] = [None] * (span.end - span.begin - 2)
        return tokens

    def _splice(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """A span becomes one of the same strategy from any entry."""
        span = self._span(entry)
        others = self._pool.spans(span.label) if span else []
        if span is None or not others:
            return None
        other, begin, end = self._rng.choice(others)
        tokens[span.begin : span.end] = other.tree.tokens[begin:end]
        return tokens

    def _insert(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """Tokens with a span of another entry before or behind one of their own."""
        span = self._span(entry)
        others = self._pool.spans(span.label) if span else []
        if span is None or not others:
            return None
        other, begin, end = self._rng.choice(others)
        where = self._rng.choice((span.begin, span.end))
        tokens[where:where] = other.tree.tokens[begin:end]
        return tokens

    def _delete(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        span = self._span(entry)
        if span is None:
            return None
        del tokens[span.begin : span.end]
        return tokens

    def _repeat(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """A span comes again, here or at a sibling of the same strategy."""
        span = self._span(entry)
        if span is None:
            return None
        sibling = self._rng.choice(_siblings(entry, span))
        where = self._rng.choice((sibling.begin, sibling.end))
        tokens[where:where] = tokens[span.begin : span.end]
        return tokens

    def _swap(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        span = self._span(entry)
        alike = _siblings(entry, span) if span else []
        if len(alike) < 2:
            return None
        first, second = sorted(self._rng.sample(alike, 2), key=lambda one: one.begin)
        return [
            *tokens[: first.begin],
            *tokens[second.begin : second.end],
            *tokens[first.end : second.begin],
            *tokens[first.begin : first.end],
            *tokens[second.end :],
        ]

    def _nest(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """What a recursive strategy drew goes into itself, several levels deep at once.

        Around a span comes what is around it already, or what is around one like it elsewhere.
        """
        span = self._span(entry)
        if span is None:
            return None
        frame = _around(entry, span) if self._rng.random() < 0.5 else self._frame(span.label)
        if frame is None:
            return None
        before, behind = frame
        times = 1 + int(self._rng.expovariate(0.5))
        tokens[span.end : span.end] = behind * times
        tokens[span.begin : span.begin] = before * times
        return tokens

    def _frame(self, label: int) -> Frame | None:
        """Tokens around a span within another one of its label, in any entry."""
        others = self._pool.spans(label)
        if not others:
            return None
        other, begin, end = self._rng.choice(others)
        within = _within(other, label, begin, end)
        first = [one for one in within if not any(_holds(two, one) for two in within)]
        if not first:
            return None
        inner = self._rng.choice(first)
        return other.tree.tokens[begin : inner.begin], other.tree.tokens[inner.end : end]

    def _hoist(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """A span becomes one like it from within."""
        span = self._span(entry)
        within = _within(entry, span.label, span.begin, span.end) if span else []
        if span is None or not within:
            return None
        inner = self._rng.choice(within)
        tokens[span.begin : span.end] = tokens[inner.begin : inner.end]
        return tokens

    def _cross(self, entry: Entry, tokens: list[Token]) -> list[Token] | None:
        """Tokens whose rest, from a span on, is another entry's."""
        span = self._span(entry)
        others = self._pool.spans(span.label) if span else []
        if span is None or not others:
            return None
        other, begin, _ = self._rng.choice(others)
        return tokens[: span.begin] + other.tree.tokens[begin:]


class Yields:
    """Which ways to mutate show something new: these are taken more often, within limits."""

    def __init__(self, usual: Mapping[str, float]) -> None:
        self._usual = usual
        self._tried = dict.fromkeys(usual, 0.0)
        self._fresh = dict.fromkeys(usual, 0.0)
        self._counted = 0
        self.weights = dict(usual)
        self.latest = ""

    def count(self, fresh: bool) -> None:
        """Count what the latest way found; now and then, weights are set anew and the past counts
        half."""
        if not self.latest:
            return
        self._tried[self.latest] += 1
        self._fresh[self.latest] += fresh
        self._counted += 1
        if self._counted % _LEARNT:
            return
        mean = (sum(self._fresh.values()) + 1) / (sum(self._tried.values()) + 1)
        for name, usual in self._usual.items():
            # As if each had been tried some more, with the mean success.
            share = (self._fresh[name] + 1) / (self._tried[name] + 1 / mean)
            self.weights[name] = usual * min(max(share / mean, 1 / _MOST), _MOST)
            self._tried[name] /= 2
            self._fresh[name] /= 2


def _siblings(entry: Entry, span: Span) -> list[Span]:
    """Spans of the same strategy within the same one, itself too."""
    return [
        other
        for other in entry.tree.spans
        if other.label == span.label and other.parent == span.parent
    ]


def _within(entry: Entry, label: int, begin: int, end: int) -> list[Span]:
    """Spans of this label between two places of a test case."""
    return [
        one
        for one in entry.tree.spans
        if one.label == label and begin < one.begin and one.end < end
    ]


def _holds(one: Span, other: Span) -> bool:
    return one.begin < other.begin and other.end < one.end


def _around(entry: Entry, span: Span) -> Frame | None:
    """Tokens between a span and the nearest one around it of the same strategy."""
    around = [one for one in entry.tree.spans if one.label == span.label and _holds(one, span)]
    if not around:
        return None
    nearest = max(around, key=lambda one: one.begin)
    tokens = entry.tree.tokens
    return tokens[nearest.begin : span.begin], tokens[span.end : nearest.end]
