"""Mutates a test case by changing its values or by splicing, deleting, repeating or swapping
spans."""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.choices.feedback import Operands
from fuzzfarm.harness.engines.choices.pool import CasePool, PooledCase
from fuzzfarm.harness.engines.choices.trees import Span, SpanEnd, Token, Value
from fuzzfarm.harness.engines.choices.values import Values, gap, moved, replaced

_COPIED: Final = 0.2
"""The probability that a value is replaced by another value of the same test case."""
_LEARNT: Final = 200
"""The number of mutations after which the weights of the mutation operators are recomputed."""
_MOST: Final = 4.0
"""The largest factor by which an operator's weight may rise above or fall below its default."""
_LOOKS: Final = 20
"""The number of operand pairs to search for in a test case before another operator is tried."""
_LENGTH: Final = 0.1
"""The probability of treating compared integers as the lengths of strings."""
_STOP: Final = 3
"""The number of tokens in a span that only marks the end of a sequence."""
_FEW: Final = 32
"""The size of an integer range up to which it may stand for the values of an option."""
Frame = tuple[list[Token], list[Token]]
"""The tokens before and after an inner span, within an enclosing span."""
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
    "options": 5.0,
}
"""The default weights of the mutation operators, chosen by measurement."""
_WAYS: Final = {**_OF_VALUES, **_OF_SPANS}


class CaseMutator:
    """A mutator of the test cases in a pool. `words` are constants from the code under test."""

    def __init__(self, pool: CasePool, rng: random.Random, words: Sequence[Value] = ()) -> None:
        self._pool = pool
        self._rng = rng
        self._words, self._known_words = words, len(words)
        self._change = Values(rng, words)
        self._yields = Yields(_WAYS)
        self._operators: dict[str, Callable[[PooledCase, list[Token]], list[Token] | None]] = {
            "compared": self._compared,
            "values": self._values,
            "words_in": self._words_in,
            "blend": self._blend,
            "longer": self._longer,
            "again": self._again,
            "splice": self._splice,
            "delete": self._delete,
            "repeat": self._repeat,
            "insert": self._insert,
            "swap": self._swap,
            "cross": self._cross,
            "nest": self._nest,
            "hoist": self._hoist,
            "options": self._options,
        }

    def repair(self, entry: PooledCase) -> list[Token] | None:
        """Repair a mutant by replacing a value with the operand that it is now compared with.

        Return None if no such value is found.
        """
        return self._compared(entry, list(entry.tree.tokens))

    def mutate(self, entry: PooledCase) -> list[Token]:
        """Mutate an entry with a randomly chosen operator, and return the tokens of the new test
        case.
        """
        if len(self._words) != self._known_words:  # the subject has imported another module
            self._known_words = len(self._words)
            self._change = Values(self._rng, self._words)
        if not entry.tree.values:
            return []
        # A test case with a single value has nothing to splice, repeat or delete.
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
        """Record whether the latest result of `mutate` had a new feature."""
        self._yields.count(fresh)

    def way(self, name: str, entry: PooledCase) -> list[Token] | None:
        """Apply the mutation operator `name`.

        Return the new tokens, or None if it does not apply.
        """
        return self._operators[name](entry, list(entry.tree.tokens))

    # Operators on values

    def _compared(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Replace a value that failed a comparison with the operand that it was compared with."""
        rng = self._rng
        if not entry.operands:
            return None
        for _ in range(_LOOKS):
            old, new = self._operands(entry)
            if type(new) is int:  # an ordering may flip only next to the other operand
                new += rng.choice((0, 0, 0, 1, -1))
            found = [
                (at, made)
                for at in entry.tree.values
                if isinstance(value := tokens[at], Value)
                for made in replaced(value, old, new, rng)
            ]
            if not found and type(old) is int and type(new) is int:
                # The operand may be a sum or a length, so shift a number or a length by the
                # difference.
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
                index, value = rng.choice(found)
                tokens[index] = value
                return tokens
        return None

    def _operands(self, entry: PooledCase) -> Operands:
        """Return an operand pair of the entry.

        Each pair is used once in both orders before any repeats.
        """
        if entry.waiting is None:
            both = {*entry.operands, *((right, left) for left, right in entry.operands)}
            entry.waiting = sorted(both, key=lambda _: self._rng.random())
        if entry.waiting:
            return entry.waiting.pop()
        left, right = self._rng.choice(entry.operands)
        return (left, right) if self._rng.random() < 0.5 else (right, left)

    def _values(self, entry: PooledCase, tokens: list[Token]) -> list[Token]:
        for _ in range(1 + int(self._rng.expovariate(1.0))):
            index = self._rng.choice(entry.tree.values)
            node, value = entry.tree.nodes[index], tokens[index]
            if node is not None and isinstance(value, Value):
                copied = self._copied(entry, index)
                if copied is not None:
                    tokens[index] = copied
                else:
                    tokens[index] = self._change.changed(node.constraints, value, entry.operands)
        return tokens

    def _copied(self, entry: PooledCase, index: int) -> Value | None:
        """Sometimes return another value of this test case with the same type and constraints, so
        that related steps share a key.

        Otherwise return None.
        """
        node = entry.tree.nodes[index]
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

    def _words_in(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Insert words from the code at the start, at the end or anywhere in a string."""
        rng = self._rng
        texts = [at for at in entry.tree.values if isinstance(tokens[at], str | bytes)]
        if not texts:
            return None
        at = rng.choice(texts)
        tokens[at] = self._change.with_words(tokens[at])
        return tokens

    def _blend(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Replace the end of a string with the end of a string from a random pool entry."""
        rng = self._rng
        at = rng.choice(entry.tree.values)
        text: Any = tokens[at]
        if not isinstance(text, str | bytes):
            return None
        other = rng.choice(self._pool.entries).tree
        others = [other.tokens[index] for index in other.values]
        alike: Any = [value for value in others if value and type(value) is type(text)]
        if not alike:
            return None
        donor = rng.choice(alike)
        tokens[at] = text[: gap(len(text), rng)] + donor[rng.randrange(len(donor)) :]
        return tokens

    def _options(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Redraw many flags and small choices at once, to combine rare data with other options."""
        options = [at for at in entry.tree.values if _is_option(entry.tree.nodes[at])]
        if len(options) < 2:
            return None
        # Options tend to be drawn together, before or after the data.
        count = self._rng.randint(2, min(len(options), 12))
        for at in self._rng.choice((options[:count], options[-count:])):
            tokens[at] = None
        return tokens

    # Operators on spans

    def _span(self, entry: PooledCase) -> Span | None:
        return self._rng.choice(entry.tree.spans) if entry.tree.spans else None

    def _longer(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Extend the test case by removing its last span, if that span only marks the end of a
        sequence.
        """
        ends = [span for span in entry.tree.spans if span.parent == 0]
        if not ends or ends[-1].end - ends[-1].begin > _STOP or ends[-1].end != len(tokens) - 1:
            return None
        if not isinstance(tokens[ends[-1].begin + 1], bool | SpanEnd):
            return None
        return tokens[: ends[-1].begin]

    def _again(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Redraw one span at random, or everything from that span on."""
        span = self._span(entry)
        if span is None:
            return None
        if self._rng.random() < 0.5:
            return tokens[: span.begin]
        tokens[span.begin + 1 : span.end - 1] = [None] * (span.end - span.begin - 2)
        return tokens

    def _splice(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Replace a span with a span of the same strategy from any pool entry."""
        span = self._span(entry)
        others = self._pool.spans(span.label) if span else []
        if span is None or not others:
            return None
        other, begin, end = self._rng.choice(others)
        tokens[span.begin : span.end] = other.tree.tokens[begin:end]
        return tokens

    def _insert(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Insert a span from any pool entry before or after a span of the same strategy."""
        span = self._span(entry)
        others = self._pool.spans(span.label) if span else []
        if span is None or not others:
            return None
        other, begin, end = self._rng.choice(others)
        where = self._rng.choice((span.begin, span.end))
        tokens[where:where] = other.tree.tokens[begin:end]
        return tokens

    def _delete(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        span = self._span(entry)
        if span is None:
            return None
        del tokens[span.begin : span.end]
        return tokens

    def _repeat(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Duplicate a span, next to itself or next to a sibling of the same strategy."""
        span = self._span(entry)
        if span is None:
            return None
        sibling = self._rng.choice(_siblings(entry, span))
        where = self._rng.choice((sibling.begin, sibling.end))
        tokens[where:where] = tokens[span.begin : span.end]
        return tokens

    def _swap(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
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

    def _nest(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Nest the value of a recursive strategy inside itself, possibly several levels at once.

        The span is wrapped in the tokens that already enclose it, or in tokens that enclose a span
        of the same strategy in any pool entry.
        """
        span = self._span(entry)
        if span is None:
            return None
        frame = _around(entry, span) if self._rng.random() < 0.5 else self._frame(span.label)
        if frame is None:
            return None
        before, after = frame
        times = 1 + int(self._rng.expovariate(0.5))
        tokens[span.end : span.end] = after * times
        tokens[span.begin : span.begin] = before * times
        return tokens

    def _frame(self, label: int) -> Frame | None:
        """Return the tokens that surround a span within a span of the same label, from any pool
        entry.
        """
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

    def _hoist(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Replace a span with a span of the same strategy that is nested inside it."""
        span = self._span(entry)
        within = _within(entry, span.label, span.begin, span.end) if span else []
        if span is None or not within:
            return None
        inner = self._rng.choice(within)
        tokens[span.begin : span.end] = tokens[inner.begin : inner.end]
        return tokens

    def _cross(self, entry: PooledCase, tokens: list[Token]) -> list[Token] | None:
        """Cross over: replace everything from a span on with the tail of another pool entry."""
        span = self._span(entry)
        others = self._pool.spans(span.label) if span else []
        if span is None or not others:
            return None
        other, begin, _ = self._rng.choice(others)
        return tokens[: span.begin] + other.tree.tokens[begin:]


class Yields:
    """Adaptive weights that favour, within limits, the mutation operators that find new
    features."""

    def __init__(self, usual: Mapping[str, float]) -> None:
        self._usual = usual
        self._tried = dict.fromkeys(usual, 0.0)
        self._fresh = dict.fromkeys(usual, 0.0)
        self._counted = 0
        self.weights = dict(usual)
        self.latest = ""

    def count(self, fresh: bool) -> None:
        """Record whether the latest operator found a new feature.

        Every `_LEARNT` calls, recompute the weights and halve the old counts.
        """
        if not self.latest:
            return
        self._tried[self.latest] += 1
        self._fresh[self.latest] += fresh
        self._counted += 1
        if self._counted % _LEARNT:
            return
        mean = (sum(self._fresh.values()) + 1) / (sum(self._tried.values()) + 1)
        for name, usual in self._usual.items():
            # Smooth the rate, as if each operator had had extra tries with the mean success rate.
            share = (self._fresh[name] + 1) / (self._tried[name] + 1 / mean)
            self.weights[name] = usual * min(max(share / mean, 1 / _MOST), _MOST)
            self._tried[name] /= 2
            self._fresh[name] /= 2


def _is_option(node: Any) -> bool:
    """Return whether a choice is a flag or selects one of a few values."""
    if node.type == "boolean":
        return bool(node.constraints["p"] == 0.5)
    return (
        node.type == "integer"
        and node.constraints["min_value"] == 0
        and (node.constraints["max_value"] or _FEW) < _FEW
    )


def _siblings(entry: PooledCase, span: Span) -> list[Span]:
    """Return the spans with the same strategy and parent as this span, including the span
    itself."""
    return [
        other
        for other in entry.tree.spans
        if other.label == span.label and other.parent == span.parent
    ]


def _within(entry: PooledCase, label: int, begin: int, end: int) -> list[Span]:
    """Return the spans with this label that lie strictly between two token positions."""
    return [
        one
        for one in entry.tree.spans
        if one.label == label and begin < one.begin and one.end < end
    ]


def _holds(one: Span, other: Span) -> bool:
    return one.begin < other.begin and other.end < one.end


def _around(entry: PooledCase, span: Span) -> Frame | None:
    """Return the tokens between a span and the nearest enclosing span of the same strategy, or
    None.
    """
    around = [one for one in entry.tree.spans if one.label == span.label and _holds(one, span)]
    if not around:
        return None
    nearest = max(around, key=lambda one: one.begin)
    tokens = entry.tree.tokens
    return tokens[nearest.begin : span.begin], tokens[span.end : nearest.end]
