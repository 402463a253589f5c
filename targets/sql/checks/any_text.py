"""Replaces every literal, comment and run of whitespace of a text, which may be malformed.

The literals are found by `scan`, which shares no code with any subject.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.sql.checks import rules, scan
from fuzzfarm.targets.sql.checks.expectations import Digests
from fuzzfarm.targets.sql.checks.scan import Piece
from fuzzfarm.targets.sql.checks.wording import reworded
from fuzzfarm.targets.sql.inputs.owed_pairs import LENGTH
from fuzzfarm.targets.sql.inputs.pairs import Claim, Pair
from fuzzfarm.targets.sql.interface import LIST_LENGTH, Digest, Features, read
from fuzzfarm.targets.toolkit.contracts import REJECTED
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.rules import depends_on

WORDS: Final = ("zqvjx", "wkzpq", "xjqwz", "qzkvw")
"""The markers for replacement strings. The first that does not occur in the text is used."""
NUMBERS: Final = ("7316529", "9461738", "8253947", "6172839")
FORMS: Final = ("{}", "{}.25", "{}e7", "{}.5E-3", "{}e+12")
"""The formats of replacement numbers, which must all give the same digest."""


def require(data: bytes, normalize: Digest, features: Features) -> None:
    """Raise Violation if the digest depends on a literal or contains it."""
    text, _ = read(data)
    depends_on("any-text")
    note("sent", text)
    digest = normalize(text)
    if digest is None:
        rules.ANY_TEXT.excuse(REJECTED)
        return
    pieces = scan.scan(text)
    word = _absent(WORDS, text)
    number = _absent(NUMBERS, text)
    other = _Replacer(word, number, FORMS[zlib.crc32(data) % len(FORMS)])
    with rules.ANY_TEXT:
        _require_hidden(pieces, other, digest, normalize)
    if LIST_LENGTH in features.ignores:
        _require_folded(pieces, digest, normalize)


def _require_hidden(pieces: list[Piece], other: _Replacer, digest: str, normalize: Digest) -> None:
    changed = "".join(map(other, pieces))
    note("sent with other literals", changed)
    changed_digest = normalize(changed)
    if changed_digest is not None:
        for kind, marker in (("text", other.word), ("number", other.number)):
            if marker in changed_digest:
                raise reworded(
                    f"a {kind} shows in the digest",
                    f"the digest is {changed_digest[:120]!r}",
                    check="literals",
                    owed=_compared(pieces, changed, digest, changed_digest),
                )
    if changed_digest != digest:
        kind = _kind_that_matters(pieces, other, digest, normalize)
        raise reworded(
            f"another {kind} changes the digest",
            expected=digest,
            actual=changed_digest,
            check="literals",
            owed=_compared(pieces, changed, digest, changed_digest),
        )


def _compared(pieces: list[Piece], changed: str, digest: str, other: str | None) -> Digests:
    text = "".join(piece.text for piece in pieces)
    return Digests(Pair(text, changed, Claim.HIDDEN, "a literal"), digest, other)


class _Replacer:
    """Replaces a literal, comment or whitespace with another of the same kind."""

    def __init__(self, word: str, number: str, form: str) -> None:
        self.word = word
        self.number = number
        self._form = form

    def __call__(self, piece: Piece) -> str:
        """Return the replacement for a token. Names, words and operators stay unchanged."""
        text = piece.text
        if piece.kind in (scan.TEXT, scan.QUOTED_TEXT, scan.PREFIXED_TEXT):
            opening = text[:2] if piece.kind == scan.PREFIXED_TEXT else text[0]
            return opening + self.word + ("" if piece.open else opening[-1])
        if piece.kind == scan.DOLLAR_TEXT:
            tag = text[: text.index("$", 1) + 1]
            return tag + self.word + ("" if piece.open else tag)
        if piece.kind == scan.NUMBER:
            if text.startswith("."):
                return f".{self.number}"
            return self._form.format(self.number)
        if piece.kind == scan.HEX:
            return text[:2] + self.number
        if piece.kind == scan.LINE_COMMENT:
            return f"-- {self.word}" + ("" if piece.open else "\n")
        if piece.kind == scan.COMMENT:
            return f"/* {self.word}" + ("" if piece.open else " */")
        return "\t \n" if piece.kind == scan.BLANK else text


def _absent(markers: Iterable[str], text: str) -> str:
    """Return the first marker that is not in `text`, or else a marker longer than `text`."""
    last = ""
    for marker in markers:
        if marker not in text:
            return marker
        last = marker
    return last * (len(text) // len(last) + 1)


def _kind_that_matters(
    pieces: list[Piece], other: _Replacer, digest: str, normalize: Digest
) -> str:
    """Return the kind of token whose replacement alone changes the digest."""
    for kind in dict.fromkeys(piece.kind for piece in pieces):
        changed = (other(piece) if piece.kind == kind else piece.text for piece in pieces)
        if normalize("".join(changed)) != digest:
            return kind
    return "set of literals"


def _require_folded(pieces: list[Piece], digest: str, normalize: Digest) -> None:
    for what, longer in _longer(pieces):
        note("sent with a longer list", longer)
        with rules.IGNORES_LIST_LENGTH:
            if (actual := normalize(longer)) != digest:
                text = "".join(piece.text for piece in pieces)
                raise reworded(
                    f"another number of {what} changes the digest",
                    expected=digest,
                    actual=actual,
                    check="literals",
                    owed=Digests(Pair(text, longer, Claim.SAME, LENGTH), digest, actual),
                )


def _longer(pieces: list[Piece]) -> Iterator[tuple[str, str]]:
    """Yield the statement with one more constant or row in its first IN or VALUES list."""
    meaning = [index for index, piece in enumerate(pieces) if piece.kind not in scan.IGNORED]
    for position, index in enumerate(meaning):
        word = pieces[index].text.lower()
        if pieces[index].kind != scan.WORD or word not in ("in", "values"):
            continue
        found = _list_of_constants(pieces, meaning[position + 1 :])
        if found is None:
            continue
        first, last = found
        if word == "values":
            yield "rows", _inserted(pieces, last + 1, pieces[first : last + 1])
        elif pieces[last - 1].kind in scan.IGNORED:
            yield "constants", _inserted(pieces, last, [Piece(scan.NUMBER, "1")])
        else:
            yield "constants", _inserted(pieces, last, [pieces[last - 1]])
        return


def _inserted(pieces: list[Piece], index: int, item: list[Piece]) -> str:
    """Return the text with a comma and another item before the token at `index`."""
    before = "".join(piece.text for piece in pieces[:index])
    after = "".join(piece.text for piece in (*item, *pieces[index:]))
    return f"{before},{after}"


def _list_of_constants(pieces: list[Piece], meaning: list[int]) -> tuple[int, int] | None:
    """Return the indexes of both parentheses if the tokens start with a list of constants."""
    if not meaning or pieces[meaning[0]].text != "(":
        return None
    wants_constant = True
    for index in meaning[1:]:
        piece = pieces[index]
        if wants_constant and (piece.kind in scan.LITERALS or piece.kind == scan.PLACEHOLDER):
            wants_constant = False
        elif not wants_constant and piece.text == ",":
            wants_constant = True
        elif not wants_constant and piece.text == ")":
            return meaning[0], index
        else:
            return None
    return None
