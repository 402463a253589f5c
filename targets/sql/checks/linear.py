"""The `linear` check: a normalizer's time grows at most linearly with the text.

The input selects the part to repeat: the whole text, a range of characters, some tokens, or a
bracket with its closing bracket. One execution therefore measures one growth pattern, and the
fuzzer explores many. First, the comments, strings and quoted names of a short text are filled with
repeated characters, because exponential time shows at small sizes.
"""

from __future__ import annotations

import functools
import zlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.sql.checks import rules
from fuzzfarm.targets.sql.checks.scan import (
    COMMENT,
    DOLLAR_TEXT,
    LINE_COMMENT,
    NAME,
    PREFIXED_TEXT,
    QUOTED_TEXT,
    TEXT,
    scan,
)
from fuzzfarm.targets.sql.interface import Choices, Implementation, read
from fuzzfarm.targets.toolkit import growth, large_growth, resource
from fuzzfarm.targets.toolkit.cpu_time import Run
from fuzzfarm.targets.toolkit.growth import Growth
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

_KEY: Final = "linear: digest"
LIMIT_BYTES: Final = 64 * 1024
PARTS: Final = (1, 2, 3, 4, 6, 10)
"""The possible numbers of tokens in the repeated part."""
ENCLOSED: Final = frozenset(
    (COMMENT, LINE_COMMENT, TEXT, QUOTED_TEXT, PREFIXED_TEXT, DOLLAR_TEXT, NAME)
)
"""The kinds of tokens that can contain arbitrary text."""
FILLED: Final = 2
"""The number of tokens per text that are filled."""
FILLED_ONE_IN: Final = 8
"""During fuzzing, one in this many texts is filled, as that takes as long as all other work.

A kind of token that is new is always filled.
"""
FILLINGS: Final = (b"\n", b"\r\n", b" ", b" \n", b"\\", b"'", b'"', b"*", b"-", b"/", b"a", b"1")
"""The bytes that lexers and filters skip, escape or process piecewise."""
FILLING_BYTES: Final = 60
"""The number of bytes that are inserted into a token."""
_slow: Final[set[tuple[str, bytes]]] = set()
_met: Final[set[str]] = set()
"""The kinds of tokens that have already been filled."""
NUMBERED: Final = "№"
"""A placeholder that becomes a new number at each use, as a repeated tag would close itself."""
_OPENERS: Final = {b"/*": "block comments", b"--": "line comments", b"$": "dollar quotes"}
EXPLICIT_RANGE: Final = 1
"""The option value for an explicit range: start, size, gap and closing size in characters."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if time grows faster than the text when a part of it is repeated.

    Nothing is timed while `resource.every` is `resource.NEVER`.
    """
    large = large_growth.requested(data)
    text, choices = read(data if large is None else large.at(0))
    choices.take(1)  # stored inputs have an unused byte here
    grown = choices.choice((_whole, _explicit_range, _tokens, _between))(text, choices)
    run = functools.partial(_run, subject)
    note("sent", text)
    if resource.deterministic or resource.every >= resource.NEVER:
        run(_encoded(text))
        return
    with rules.LINEAR:
        if large is not None:
            large_growth.require_linear(_KEY, lambda data: run(_encoded(read(data)[0])), large)
            return
        growth.require_brief(_KEY, run, _encoded(text))
        _require_brief_within(run, text)
        if grown is None:
            run(_encoded(text))
        else:
            # All lexer rules run in one function, so the stack cannot distinguish their bugs.
            key = _KEY + _opened_by(grown.left)
            growth.require_slope(key, run, grown, limit_bytes=LIMIT_BYTES)


def _opened_by(repeated: bytes) -> str:
    """Return the end of a crash key, which names the tokens that a repeated part opens."""
    for opener, name in _OPENERS.items():
        if opener in repeated:
            return f" of {name}"
    return ""


def _run(subject: Implementation, data: bytes) -> object:
    first, *rest = data.decode("utf-8", "replace").split(NUMBERED)
    text = first + "".join(f"{number:x}{part}" for number, part in enumerate(rest))
    return subject.digest(text)


def _require_brief_within(run: Run, text: str) -> None:
    """Raise Violation if a short text is slow when one of its tokens is filled with repeats.

    During fuzzing, a filling that was slow in a kind of token is skipped afterwards. It takes
    seconds each time, and its crash is already recorded.
    """
    for kind, filling, filled in _filled(text):
        if resource.every > 1 and (kind, filling) in _slow:
            continue
        try:
            growth.require_brief(_KEY, run, filled)
        except Violation:
            _slow.add((kind, filling))
            raise


def _filled(text: str) -> Iterator[tuple[str, bytes, bytes]]:
    """Yield a token kind, a filling, and the text with that filling inserted into the token."""
    if len(text) > growth.BRIEF_BYTES - FILLING_BYTES:
        return
    is_due = resource.every <= 1 or not zlib.crc32(_encoded(text)) % FILLED_ONE_IN
    at = 0
    enclosed = 0
    for piece in scan(text):
        enclosed += piece.kind in ENCLOSED
        is_new = piece.kind not in _met
        if piece.kind in ENCLOSED and enclosed <= FILLED and (is_due or is_new):
            _met.add(piece.kind)
            middle = at + (len(piece.text) + 1) // 2
            head = _encoded(text[:middle])
            tail = _encoded(text[middle:])
            for filling in FILLINGS:
                times = FILLING_BYTES // len(filling)
                yield piece.kind, filling, head + filling * times + tail
        at += len(piece.text)


def _whole(text: str, _choices: Choices) -> Growth | None:
    """Return a growth pattern that repeats the whole text."""
    return Growth(b"", _encoded(text)) if text else None


def _explicit_range(text: str, choices: Choices) -> Growth | None:
    """Return a pattern that repeats one range of characters, or two ranges equally often."""
    if not text:
        return None
    start = choices.integer(0, 255) % len(text)
    opened = start + choices.integer(1, 256)
    closing = opened + choices.integer(0, 255)
    closed = closing + choices.integer(0, 255)
    return Growth(
        _encoded(text[:start]),
        _encoded(text[start:opened]),
        _encoded(text[opened:closing]),
        _encoded(text[closing:closed]),
        _encoded(text[closed:]),
    )


def _tokens(text: str, choices: Choices) -> Growth | None:
    """Return a pattern that repeats some tokens, with or without the text after them."""
    parts = [piece.text for piece in scan(text)]
    if not parts:
        return None
    start = choices.integer(0, 255) % len(parts)
    end = start + choices.choice(PARTS)
    tail = b"" if choices.flag() else _joined(parts[end:])
    return Growth(_joined(parts[:start]), _joined(parts[start:end]), tail=tail)


def _between(text: str, choices: Choices) -> Growth | None:
    """Return a pattern that repeats two token ranges equally often, such as a pair of brackets."""
    pieces = [piece.text for piece in scan(text)]
    if len(pieces) < 2:
        return None
    start = choices.integer(0, 255) % (len(pieces) - 1)
    opened = min(start + choices.choice(PARTS), len(pieces) - 1)
    closing = opened + choices.integer(0, 255) % (len(pieces) - opened)
    closed = closing + choices.choice(PARTS)
    return Growth(
        _joined(pieces[:start]),
        _joined(pieces[start:opened]),
        _joined(pieces[opened:closing]),
        _joined(pieces[closing:closed]),
        _joined(pieces[closed:]),
    )


def _joined(parts: list[str]) -> bytes:
    return _encoded("".join(parts))


def _encoded(text: str) -> bytes:
    return text.encode("utf-8", "replace")
