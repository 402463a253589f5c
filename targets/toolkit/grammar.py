"""Describes the format of a check's inputs, in order to generate, mutate and minimize them.

A check names its grammar with one reference, `grammar="module:GRAMMAR"`. Only `build` is required.
The mutator, the Hypothesis strategy and the minimizer's tokenizer all have defaults.
"""

from __future__ import annotations

import dataclasses
import itertools
import random
import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.toolkit import drawing, sizes, vocabulary
from fuzzfarm.targets.toolkit.drawing import Draw

if TYPE_CHECKING:  # pragma: no cover - Hypothesis takes long to import
    from hypothesis.strategies import SearchStrategy

Tokens = list[bytes]
Mutate = Callable[[bytes, int, random.Random], bytes]
"""A mutator: `mutate(data, max_size, rng)` returns a mutation of `data` or a new input, of at most
`max_size` bytes.
"""
MAX_TOKENS: Final = 400
"""The number of leading tokens that a mutation may change. The rest of the input is kept."""
MAX_ROUNDS: Final = 4
_WORD: Final = re.compile(rb"\w+|\s+|.", re.DOTALL)


def words(data: bytes) -> Tokens:
    """Split `data` into words, runs of whitespace and single bytes, without dropping any byte."""
    return _WORD.findall(data)


def editing(
    build: Callable[[Draw], bytes],
    tokens: Callable[[bytes], Tokens],
    edit: Callable[[Draw, Tokens], None],
) -> Mutate:
    """Return a mutator that either builds a new input or edits the tokens of the given one.

    The mutator calls `edit(draw, tokens)` one to three times, and `edit` changes the list in place.
    """

    def mutate(data: bytes, max_size: int, rng: random.Random) -> bytes:
        draw = drawing.from_random(rng)
        if len(data) < 8 or draw.chance(0.5):
            return build(draw)[:max_size]
        pieces = tokens(data)
        for _ in range(draw.integer(1, 3)):
            edit(draw, pieces)
        return b"".join(pieces)[:max_size]

    return mutate


def _one(_tokens: Tokens, at: int) -> int:
    return at + 1


@dataclasses.dataclass(frozen=True, slots=True)
class Grammar:
    """A description of valid inputs, used to generate, mutate and minimize them.

    Only `build` is required. The other fields make mutations fit the format better.
    """

    build: Callable[[Draw], bytes]
    """`build(draw)` generates a complete input, which should usually be valid."""
    piece: Callable[[Draw], bytes] | None = None
    """`piece(draw)` generates a fragment to insert into an input. The default is to use `build`."""
    tokens: Callable[[bytes], Tokens] = words
    """`tokens(data)` splits any input, valid or not, into tokens that concatenate to that input."""
    unit: Callable[[Tokens, int], int] = _one
    """`unit(tokens, at)` returns the index just after the syntactic unit, such as a nested value,
    that starts at `tokens[at]`.

    By default, each token is a unit.
    """
    wraps: Sequence[tuple[bytes, bytes]] = ()
    """Pairs of a prefix and a suffix, such as `(b"[", b"]")`, that a mutation may put around a
    unit.
    """
    fresh: float = 0.3
    """The fraction of mutations that discard the given input and start from a newly built one."""
    change: Mutate | None = None
    """A custom mutator.

    It replaces the default one, which inserts, removes, swaps, repeats and nests tokens.
    """

    def mutate(self, data: bytes, max_size: int, rng: random.Random) -> bytes:
        """Return a mutation of `data` or a new input, of at most `max_size` bytes."""
        if self.change is not None:
            return self.change(data, max_size, rng)
        draw = drawing.from_random(rng)
        if not data or draw.chance(self.fresh):
            made = self.build(draw)
            if draw.chance(0.6):
                return made[:max_size]
            data = made
        pieces = self.tokens(data)
        tokens, rest = pieces[:MAX_TOKENS], pieces[MAX_TOKENS:]
        for _ in range(1 if draw.chance(0.6) else draw.integer(2, MAX_ROUNDS)):
            if not tokens:
                tokens.append(self.part(draw))
            draw.choice(_MUTATIONS)(self, tokens, draw)
            tokens = [token for token in tokens if token]
        changed = b"".join(itertools.chain(tokens, rest))
        if draw.chance(0.03):
            changed = changed[: draw.integer(0, len(changed))]
        return changed[:max_size]

    def strategy(self) -> SearchStrategy[bytes]:
        """Return a Hypothesis strategy that generates inputs with `build`."""
        return drawing.strategy(self.build)

    def part(self, draw: Draw) -> bytes:
        """Return a new fragment to insert into an input."""
        return self.build(draw) if self.piece is None else self.piece(draw)

    def cuts(self, data: bytes) -> list[int]:
        """Return the byte offset at which each token of `data` ends."""
        return list(itertools.accumulate(map(len, self.tokens(data))))

    def end(self, tokens: Tokens, at: int) -> int:
        """Return the index just after the unit that starts at `at`.

        A unit has at least one token.
        """
        return max(at + 1, min(self.unit(tokens, at), len(tokens)))


def _at(tokens: Tokens, draw: Draw) -> int:
    return draw.integer(0, len(tokens) - 1)


def _insert(grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    tokens.insert(draw.integer(0, len(tokens)), grammar.part(draw))


def _replace(grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    at = _at(tokens, draw)
    tokens[at : grammar.end(tokens, at)] = [grammar.part(draw)]


def _remove(grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    at = _at(tokens, draw)
    del tokens[at : grammar.end(tokens, at)]


def _remove_token(_grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    del tokens[_at(tokens, draw)]


def _duplicate(_grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    at = _at(tokens, draw)
    tokens.insert(draw.integer(0, len(tokens)) if draw.chance(0.3) else at, tokens[at])


def _swap(_grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    one, two = _at(tokens, draw), _at(tokens, draw)
    tokens[one], tokens[two] = tokens[two], tokens[one]


def _splice(grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    """Copy one unit of the input, and either replace another unit with it or insert it there."""
    start = _at(tokens, draw)
    unit = tokens[start : grammar.end(tokens, start)]
    at = _at(tokens, draw)
    tokens[at : grammar.end(tokens, at) if draw.chance(0.6) else at] = unit


def _repeat(grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    at = _at(tokens, draw)
    unit = tokens[at : grammar.end(tokens, at)]
    size = max(1, sum(map(len, unit)))
    times = min(1 << draw.integer(1, 12), 1 + 8192 // size)
    if draw.chance(0.3):  # the unit itself is one more
        times = sizes.near_boundary(draw, 2, times + 2) - 1
    tokens[at:at] = unit * times


def _wrap(grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    if not grammar.wraps:
        return
    at = _at(tokens, draw)
    end = grammar.end(tokens, at)
    before, after = draw.choice(grammar.wraps)
    times = 1 if draw.chance(0.7) else 1 << draw.integer(1, 11)
    tokens.insert(end, after * times)
    tokens.insert(at, before * times)


def _edit(_grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    """Insert, overwrite or remove bytes within one token."""
    at = _at(tokens, draw)
    token = tokens[at]
    offset = draw.integer(0, len(token))
    way = draw.integer(0, 3)
    known = vocabulary.words()
    if way == 0 and known:
        tokens[at] = token[:offset] + draw.choice(known) + token[offset:]
    elif way <= 1:
        tokens[at] = token[:offset] + draw.binary(1, 2) + token[offset + 1 :]
    elif way == 2:
        tokens[at] = token[:offset] + token[offset + 1 :]
    else:
        tokens[at] = token[:offset] + draw.binary(1, 1) + token[offset:]


_MUTATIONS: Final[tuple[Callable[[Grammar, Tokens, Draw], None], ...]] = (
    _insert,
    _insert,
    _replace,
    _replace,
    _remove,
    _remove_token,
    _duplicate,
    _swap,
    _splice,
    _repeat,
    _wrap,
    _edit,
    _edit,
)
