"""Tries the arguments of one test's pool in the other tests that use the same strategy.

A rare branch is then reached once, and checked by every property.
"""

from __future__ import annotations

import collections
import random
from typing import Final

from fuzzfarm.harness.engines.choices.pool import Pool
from fuzzfarm.harness.engines.choices.trees import Span, Token, Tree

MAX_VALUES: Final = 2000
"""The most values that are kept for one strategy."""
SHORTEST: Final = 5
"""The number of tokens below which a value without a string is as easily drawn as borrowed."""


class Lender:
    """The arguments that have reached a branch first, by their strategies."""

    def __init__(self) -> None:
        self.values: dict[int, list[tuple[Pool, list[Token]]]] = collections.defaultdict(list)
        self._branches: set[int] = set()

    def offer(self, pool: Pool, branches: frozenset[int]) -> None:
        """Keep the arguments of a pool's newest entry, if it is new to the whole suite."""
        entry = pool.entries[-1]
        if branches <= self._branches:
            return
        self._branches |= branches
        for span in _arguments(entry.tree):
            tokens = entry.tree.tokens[span.begin : span.end]
            is_rich = len(tokens) >= SHORTEST or any(type(item) in (str, bytes) for item in tokens)
            if is_rich and len(self.values[span.label]) < MAX_VALUES:
                self.values[span.label].append((pool, tokens))


class Borrower:
    """One test's position in the values of a `Lender`."""

    def __init__(self, lender: Lender, pool: Pool, rng: random.Random) -> None:
        self._lender, self._pool, self._rng = lender, pool, rng
        self._seen = collections.Counter[int]()
        self._waiting: list[list[Token]] = []

    def has_more(self) -> bool:
        """Return whether there is an untried value of another test."""
        if not self._waiting and self._pool.entries:
            tree = self._rng.choice(self._pool.entries).tree
            for span in _arguments(tree):
                offered = self._lender.values.get(span.label, [])
                self._waiting += [
                    [*tree.tokens[: span.begin], *tokens, *tree.tokens[span.end :]]
                    for owner, tokens in offered[self._seen[span.label] :]
                    if owner is not self._pool
                ]
                self._seen[span.label] = len(offered)
        return bool(self._waiting)

    def next(self) -> list[Token]:
        """Return a test case with the newest untried value, or no tokens if there is none."""
        return self._waiting.pop() if self._waiting else []


def _arguments(tree: Tree) -> list[Span]:
    return [span for span in tree.spans if span.parent == 0]
