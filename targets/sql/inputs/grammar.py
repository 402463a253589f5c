"""Generates and mutates inputs: SQL of any dialect, invalid SQL and repetitive text.

`build` generates an input, `mutate` changes an input token by token, and
`tokens` splits an input for the minimizer.
"""

from __future__ import annotations

import functools
import random as randomness
import re
from collections.abc import Callable, Sequence
from typing import Final, TypeVar

from fuzzfarm.targets.sql.checks.linear import EXPLICIT_RANGE
from fuzzfarm.targets.sql.checks.scan import is_plain, scan
from fuzzfarm.targets.sql.inputs import dialects, groupings, phrases
from fuzzfarm.targets.sql.inputs.queries import condition, expression, query
from fuzzfarm.targets.sql.inputs.statements import routine, script
from fuzzfarm.targets.sql.interface import MAX_CHOICES, SEPARATOR, divide, write
from fuzzfarm.targets.toolkit import drawing, vocabulary
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

MAX_TOKENS: Final = 400
"""The number of tokens that one mutation considers. The rest of the input stays unchanged."""
BRIEF_BYTES: Final = 300
"""The `linear` check replaces inputs longer than this with new inputs."""
LONG_BYTES: Final = 1500
"""Longer inputs are slow to check, so every second mutation truncates them first."""
DEEP: Final = (130, 200)
"""The range of nesting depths to generate.

A recursive parser needs several frames for each level, so these depths exceed Python's recursion
limit. They are still affordable for code that takes cubic time.
"""
_WILD: Final = re.compile(r"[:%?]|\b(?:DECLARE|DELIMITER|GO|END)\Z|--\Z|\*/\Z|-- a\Z")
_VENDORS: Final = ("postgres", "mysql", "tsql", "sqlite")
"""The dialects whose documented clauses are generated. Each grammar takes time to load."""
T = TypeVar("T")
_SOUP: Final = (
    phrases.KEYWORDS,
    phrases.KEYWORDS,
    phrases.PHRASES,
    phrases.NAMES,
    phrases.NAMES,
    phrases.NUMBERS,
    phrases.TEXTS,
    phrases.PLACEHOLDERS,
    phrases.COMMENTS,
    phrases.OPERATORS,
    phrases.OPERATORS,
    phrases.TYPES,
    ("(", ")", "[", "]", "(", ")", "(", ")", ",", ";"),
    phrases.BLANKS,
)

_HEADS: Final = (
    "SELECT ",
    "INSERT INTO t VALUES ",
    "SELECT * FROM a WHERE ",
    "a IN (",
    "'",
    "CREATE TABLE t (",
    "SELECT a FROM ",
    "-- a\n",
    "BEGIN ",
    "(",
    "CASE ",
)
_TAILS: Final = (")", " FROM b", ";", "'", "a", " END", '"', "\n")

Tokens = list[str]


class _Tame:
    """A `Draw` that chooses only strings that every dialect tokenizes in the same way."""

    __slots__ = ("_draw", "binary", "chance", "integer")

    def __init__(self, draw: Draw) -> None:
        self._draw = draw
        self.integer = draw.integer
        self.chance = draw.chance
        self.binary = draw.binary

    def choice(self, items: Sequence[T]) -> T:
        """Choose among the dialect-neutral items, or among all items if there are none."""
        if items and isinstance(items[0], str):
            items = [item for item in items if _is_tame(str(item))] or items
        return self._draw.choice(items)


@functools.lru_cache(maxsize=4096)
def _is_tame(text: str) -> bool:
    """Return whether a fragment is dialect-neutral. Long ones consist of neutral fragments."""
    return len(text) > 80 or (text.isascii() and not _WILD.search(text) and is_plain(text))


def build(draw: Draw) -> bytes:
    """Generate a script, a fragment, random tokens, or a repeated or nested construct."""
    if draw.chance(0.2):
        return write(groupings.write(draw))
    is_tame = draw.chance(0.4)
    if is_tame and draw.chance(0.25):
        rules = dialects.grammar(draw.choice(_VENDORS))
        text = rules.write_rare(draw, budget=draw.choice((4, 8, 16)))
    elif is_tame:
        text = draw.choice((script, script, routine, _spiced))(_Tame(draw))
    else:
        text = draw.choice(
            (script, _soup, _repeated, _nested, _nested, query, _spiced, _run, _run)
        )(draw)
    return write(text)


def build_brief(draw: Draw) -> bytes:
    """Generate an input for `linear`: one copy of a repeatable part within a context.

    The option bytes give the position of that part.
    """
    if draw.chance(0.35):
        head, tail = draw.choice(phrases.OPENINGS), draw.choice(("", "", "", "a", *_TAILS))
        left, right = draw.choice(phrases.RUNS), ""
    else:
        head, tail = _frame(draw)
        left, right = draw.choice((_few, _few, _bracket))(draw)
    middle = draw.choice(("", "", "a", "1", "'", '"', " "))
    numbers = (0, EXPLICIT_RANGE, len(head), len(left) - 1, len(middle), len(right))
    choices = bytes(min(number, 255) for number in numbers)
    return write(head + left + middle + right + tail, choices)


def mutate_brief(data: bytes, max_size: int, random: randomness.Random) -> bytes:
    """Mutate like `mutate`, but keep inputs short, because `linear` repeats parts of them."""
    if len(data) > BRIEF_BYTES or random.random() < 0.5:
        return build_brief(drawing.from_random(random))[:max_size]
    if random.random() < 0.25:
        body, choices = divide(data)
        return _joined(body, _other_choices(choices, drawing.from_random(random)), max_size)
    return mutate(data, max_size, random)


def mutate(data: bytes, max_size: int, random: randomness.Random) -> bytes:
    """Return a mutation of `data` of at most `max_size` bytes. It depends only on the arguments."""
    draw = drawing.from_random(random)
    if not data or draw.chance(0.25):
        return build(draw)[:max_size]
    body, choices = divide(data)
    if len(body) > LONG_BYTES and draw.chance(0.5):
        body = body[: draw.integer(0, LONG_BYTES)]
    tokens = [piece.text for piece in scan(body.decode("utf-8", "replace"))]
    rest = "".join(tokens[MAX_TOKENS:])
    del tokens[MAX_TOKENS:]
    for _ in range(1 if draw.chance(0.6) else draw.integer(2, 6)):
        draw.choice(_MUTATIONS)(tokens, draw)
    return _joined(("".join(tokens) + rest).encode("utf-8", "replace"), choices, max_size)


def tokens(data: bytes) -> list[bytes]:
    """Split `data` into pieces that the minimizer can remove whole."""
    body, choices = divide(data)
    tail = data[len(body) :]
    text = body.decode("utf-8", "surrogateescape")
    pieces = [piece.text.encode("utf-8", "surrogateescape") for piece in scan(text)]
    return [*pieces, *([tail[:1]] if tail else []), *(bytes([byte]) for byte in choices)]


def _joined(body: bytes, choices: bytes, max_size: int) -> bytes:
    tail = SEPARATOR + choices if choices else b""
    if len(tail) > max_size:
        return body[:max_size]
    return body[: max_size - len(tail)] + tail


def _other_choices(choices: bytes, draw: Draw) -> bytes:
    """Return new option bytes, or the old ones truncated or with one byte changed."""
    if not choices or draw.chance(0.4):
        return draw.binary(0, 8)
    at = draw.integer(0, len(choices) - 1)
    if draw.chance(0.2):
        return choices[:at]
    changed = choices[:at] + draw.binary(1, 1) + choices[at + 1 :]
    return (changed + draw.binary(0, 2))[:MAX_CHOICES]


def _token(draw: Draw) -> str:
    """Generate a token of any kind, or a word from the subject's source code."""
    if draw.chance(0.15):
        words = vocabulary.words()
        if words:
            return draw.choice(words).decode("utf-8", "replace")
    return draw.choice(draw.choice(_SOUP))


def _soup(draw: Draw) -> str:
    """Generate random tokens, mostly separated by spaces."""
    count = draw.integer(1, 12) if draw.chance(0.8) else draw.integer(1, 80)
    blank = 0.9 if draw.chance(0.8) else 0.4
    parts: Tokens = []
    for _ in range(count):
        parts.append(_token(draw))
        parts.append(draw.choice(phrases.BLANKS) if draw.chance(0.15) else " " * draw.chance(blank))
    return "".join(parts)


def _spiced(draw: Draw) -> str:
    """Generate a script with random tokens inserted."""
    parts = [piece.text for piece in scan(script(draw))]
    for _ in range(draw.integer(1, 4)):
        parts.insert(draw.integer(0, len(parts)), f" {_token(draw)} ")
    return "".join(parts)


def _times(draw: Draw) -> int:
    """Return a repeat count, which is usually small and rarely makes the input long."""
    if draw.chance(0.002):
        return 12_000
    most = 6 if draw.chance(0.93) else 12
    return int(2 ** (draw.integer(0, 100 * most) / 100))


def _frame(draw: Draw) -> tuple[str, str]:
    """Generate the text before and after a repeated part. The closing text is sometimes missing."""
    opening, closing = draw.choice(phrases.FRAMES)
    if not draw.chance(0.6):
        closing = draw.choice(("", "", *_TAILS))
    return draw.choice(("", "", *_HEADS)) + opening, closing


def _piece(draw: Draw) -> str:
    """Generate a fragment to repeat."""
    if draw.chance(0.25):
        return draw.choice((_token, expression))(draw)
    return draw.choice(phrases.REPEATS if draw.chance(0.5) else phrases.CHARACTERS)


def _few(draw: Draw) -> tuple[str, str]:
    """Generate a few fragments to repeat, and an empty closing text."""
    count = 1 if draw.chance(0.6) else draw.integer(2, 3)
    return "".join(_piece(draw) for _ in range(count)) or "a", ""


def _bracket(draw: Draw) -> tuple[str, str]:
    """Generate an opening bracket or block and, usually, the text that closes it."""
    opening, closing = draw.choice(phrases.NESTS)
    return opening, closing if draw.chance(0.8) else ""


def _repeated(draw: Draw) -> str:
    """Generate a fragment that is repeated many times within a context."""
    piece, _ = _few(draw)
    head, tail = _frame(draw)
    return head + piece * min(_times(draw), 1 + 16_000 // len(piece)) + tail


def _nested(draw: Draw) -> str:
    """Generate an expression nested in many brackets or blocks of one or several kinds."""
    depth = draw.integer(*DEEP) if draw.chance(0.4) else min(_times(draw), 300)
    kinds = [draw.choice(phrases.NESTS) for _ in range(1 if draw.chance(0.7) else 3)]
    levels = [kinds[level % len(kinds)] for level in range(depth)]
    closed = depth if draw.chance(0.75) else draw.integer(0, depth)
    middle = draw.choice((_token, expression, condition))(draw)
    head = draw.choice(("", "", "SELECT ", "SELECT * FROM a WHERE "))
    opening = "".join(level[0] for level in levels)
    return head + opening + middle + "".join(level[1] for level in levels[::-1][:closed])


def _run(draw: Draw) -> str:
    """Generate an opening delimiter and a long run, which may escape the closing delimiter."""
    times = draw.integer(2, 9) if draw.chance(0.3) else draw.integer(10, 70)
    tail = draw.choice(("", "", "a", *_TAILS))
    return draw.choice(phrases.OPENINGS) + draw.choice(phrases.RUNS) * times + tail


def _at(tokens: Tokens, draw: Draw) -> int:
    return draw.integer(0, max(0, len(tokens) - 1))


def _span(tokens: Tokens, draw: Draw, most: int = 8) -> tuple[int, int]:
    start = _at(tokens, draw)
    return start, min(len(tokens), start + draw.integer(1, most))


def _insert_token(tokens: Tokens, draw: Draw) -> None:
    token = _token(draw)
    tokens.insert(draw.integer(0, len(tokens)), f" {token} " if draw.chance(0.5) else token)


def _insert_fragment(tokens: Tokens, draw: Draw) -> None:
    maker = draw.choice((expression, condition, query, _repeated, _nested, _run, _run))
    tokens.insert(draw.integer(0, len(tokens)), f" {maker(draw)} ")


def _replace(tokens: Tokens, draw: Draw) -> None:
    if tokens:
        tokens[_at(tokens, draw)] = _token(draw)


def _remove(tokens: Tokens, draw: Draw) -> None:
    start, end = _span(tokens, draw, 3)
    del tokens[start:end]


def _cut(tokens: Tokens, draw: Draw) -> None:
    """Keep only the beginning or only the end of the tokens."""
    at = _at(tokens, draw)
    if draw.chance(0.5):
        del tokens[at:]
    else:
        del tokens[:at]


def _move(tokens: Tokens, draw: Draw) -> None:
    start, end = _span(tokens, draw)
    piece = tokens[start:end]
    if draw.chance(0.5):
        del tokens[start:end]
    at = draw.integer(0, len(tokens))
    tokens[at:at] = piece


def _swap(tokens: Tokens, draw: Draw) -> None:
    if tokens:
        one, two = _at(tokens, draw), _at(tokens, draw)
        tokens[one], tokens[two] = tokens[two], tokens[one]


def _repeat(tokens: Tokens, draw: Draw) -> None:
    start, end = _span(tokens, draw)
    piece = tokens[start:end]
    size = sum(map(len, piece)) + 1
    tokens[end:end] = piece * min(_times(draw), 1 + 4096 // size)


def _nest(tokens: Tokens, draw: Draw) -> None:
    """Wrap a range of tokens in brackets or a block."""
    start, end = _span(tokens, draw, 12)
    opening, closing = draw.choice(phrases.NESTS)
    times = 1 if draw.chance(0.8) else min(_times(draw), 300)
    tokens.insert(end, closing * times)
    tokens.insert(start, opening * times)


def _reblank(tokens: Tokens, draw: Draw) -> None:
    """Replace some whitespace with other whitespace, a comment or nothing."""
    for at, token in enumerate(tokens):
        if token.isspace() and draw.chance(0.3):
            tokens[at] = draw.choice(phrases.COMMENTS if draw.chance(0.4) else phrases.BLANKS)


def _recase(tokens: Tokens, draw: Draw) -> None:
    if tokens:
        at = _at(tokens, draw)
        tokens[at] = draw.choice((str.lower, str.upper, str.title, str.swapcase))(tokens[at])


def _recharacter(tokens: Tokens, draw: Draw) -> None:
    """Insert, overwrite or remove a character in one token."""
    if not tokens:
        return
    at = _at(tokens, draw)
    token = tokens[at]
    offset = draw.integer(0, len(token))
    character = draw.choice("'\"`\\$;()[].,-/*#@:? \n\r\t0aé_%{}")
    tokens[at] = (
        token[:offset] + character * draw.chance(0.7) + token[offset + draw.integer(0, 1) :]
    )


_MUTATIONS: Final[tuple[Callable[[Tokens, Draw], None], ...]] = (
    _insert_token, _insert_token, _insert_token, _insert_fragment, _replace, _replace, _remove,
    _remove, _cut, _move, _move, _swap, _repeat, _nest, _reblank, _recase, _recharacter,
)  # fmt: skip


GRAMMAR: Final = Grammar(build, tokens=tokens, change=mutate)
BRIEF: Final = Grammar(build_brief, tokens=tokens, change=mutate_brief)
"""The grammar of short inputs for the `linear` check."""
