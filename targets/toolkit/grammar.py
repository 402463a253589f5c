"""What the inputs of a check look like: how one is made, changed, and cut into pieces.

A check names its grammar as one reference, `grammar="module:GRAMMAR"`. From `build` alone come the
mutator, the Hypothesis strategy and the pieces that a minimizer removes whole.
"""

from __future__ import annotations

import dataclasses
import itertools
import random
import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.toolkit import drawing, vocabulary
from fuzzfarm.targets.toolkit.drawing import Draw

if TYPE_CHECKING:  # pragma: no cover - Hypothesis takes long to import
    from hypothesis.strategies import SearchStrategy

Tokens = list[bytes]
Mutate = Callable[[bytes, int, random.Random], bytes]
"""`mutate(data, max_size, random)`: a changed `data` or a new input, at most `max_size` bytes."""
MAX_TOKENS: Final = 400
"""Tokens that one mutation looks at; what follows is kept as it is."""
MAX_ROUNDS: Final = 4
_WORD: Final = re.compile(rb"\w+|\s+|.", re.DOTALL)


def words(data: bytes) -> Tokens:
    """Words, white space and single bytes of `data`; they join to it."""
    return _WORD.findall(data)


def editing(
    build: Callable[[Draw], bytes],
    tokens: Callable[[bytes], Tokens],
    edit: Callable[[Draw, Tokens], None],
) -> Mutate:
    """A mutator that gives what `build` makes, or its input with one to three edits of its tokens;
    `edit` changes them in place."""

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
    """How inputs of one form are made, changed and taken apart."""

    build: Callable[[Draw], bytes]
    """A whole input, mostly valid."""
    piece: Callable[[Draw], bytes] | None = None
    """Piece that stands within an input; None: another whole one."""
    tokens: Callable[[bytes], Tokens] = words
    """Pieces that join to the input, whatever it is."""
    unit: Callable[[Tokens, int], int] = _one
    """Index behind the unit (a nested value) that starts at a token."""
    wraps: Sequence[tuple[bytes, bytes]] = ()
    """Pairs of bytes that may stand before and behind a unit."""
    fresh: float = 0.3
    """Share of inputs made new, without the one given."""
    change: Mutate | None = None
    """A mutator of its own; None: tokens are changed, exchanged, repeated, nested."""

    def mutate(self, data: bytes, max_size: int, rng: random.Random) -> bytes:
        """A changed or a new input of at most `max_size` bytes."""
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
        """A Hypothesis strategy of the inputs that `build` makes."""
        return drawing.strategy(self.build)

    def part(self, draw: Draw) -> bytes:
        """Piece to put into an input."""
        return self.build(draw) if self.piece is None else self.piece(draw)

    def cuts(self, data: bytes) -> list[int]:
        """Positions between tokens."""
        return list(itertools.accumulate(map(len, self.tokens(data))))

    def end(self, tokens: Tokens, at: int) -> int:
        """Index behind the unit at `at`, at least one token."""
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
    """Put one unit of the document in the place of another, or beside it."""
    start = _at(tokens, draw)
    unit = tokens[start : grammar.end(tokens, start)]
    at = _at(tokens, draw)
    tokens[at : grammar.end(tokens, at) if draw.chance(0.6) else at] = unit


def _repeat(grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    at = _at(tokens, draw)
    unit = tokens[at : grammar.end(tokens, at)]
    size = max(1, sum(map(len, unit)))
    times = min(1 << draw.integer(1, 12), 1 + 8192 // size)
    tokens[at:at] = unit * times


def _wrap(grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    if not grammar.wraps:
        return
    at = _at(tokens, draw)
    end = grammar.end(tokens, at)
    before, behind = draw.choice(grammar.wraps)
    times = 1 if draw.chance(0.7) else 1 << draw.integer(1, 11)
    tokens.insert(end, behind * times)
    tokens.insert(at, before * times)


def _edit(_grammar: Grammar, tokens: Tokens, draw: Draw) -> None:
    """Insert, overwrite or remove bytes within one token."""
    at = _at(tokens, draw)
    token = tokens[at]
    place = draw.integer(0, len(token))
    way = draw.integer(0, 3)
    known = vocabulary.words()
    if way == 0 and known:
        tokens[at] = token[:place] + draw.choice(known) + token[place:]
    elif way <= 1:
        tokens[at] = token[:place] + draw.binary(1, 2) + token[place + 1 :]
    elif way == 2:
        tokens[at] = token[:place] + token[place + 1 :]
    else:
        tokens[at] = token[:place] + draw.binary(1, 1) + token[place:]


_MUTATIONS: Final[tuple[Callable[[Grammar, Tokens, Draw], None], ...]] = (
    *(_insert, _insert, _replace, _replace, _remove, _remove_token, _duplicate, _swap),
    *(_splice, _repeat, _wrap, _edit, _edit),
)
