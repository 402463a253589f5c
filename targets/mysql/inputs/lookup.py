"""Finds the entry of the catalog from which a statement was made, by undoing `spelling.py`.

Inputs are text, so they stay readable and keep their meaning when the catalog grows.
"""

from __future__ import annotations

import dataclasses
import functools
import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.mysql.inputs import catalog
from fuzzfarm.targets.mysql.inputs.kinds import WRITING, Form, Kind

_PIECE: Final = re.compile(
    r"(?P<gap>[ \t\r\n]+|/\*(?!M?!).*?\*/|(?:#|--(?=[ \t\r\n]))[^\n\0]*\n?)"
    # Only these versions are executed by every server.
    r"|(?P<open>/\*!(?:4[0-9]{4}|50[0-6][0-9]{2})?(?![0-9]))|(?P<close>\*/(?!\*))"
    r"""|'(?:[^'\\]|\\.|'')*'|"(?:[^"\\]|\\.|"")*"|`(?:[^`]|``)*`|[\w@$.]+|.""",
    re.DOTALL,
)
_NAME: Final = re.compile(r"[a-zA-Z]|`[ -~]{0,60}[!-~]`")
_NAMES: Final = frozenset((*catalog.TABLES, *catalog.KEYWORD_NAMES))
_COMMENTS: Final = {"/": Form.BLOCK_COMMENTS, "-": Form.DASH_COMMENTS, "#": Form.HASH_COMMENTS}
_TWO_COLUMNS: Final = ("SELECT", "t", ",", "t")
SIGNS: Final = "(),;=*-`"
"""The characters that need no space beside them."""


class Token(NamedTuple):
    """A word, literal or sign, and the whitespace and comments before it."""

    gap: tuple[str, ...]
    text: str


class _Entry(NamedTuple):
    kind: Kind
    text: str
    tokens: Sequence[Token]


@dataclasses.dataclass(frozen=True, slots=True)
class Statement:
    """The facts about a query that was made from the catalog."""

    kind: Kind
    plain: str
    """The spelling in the catalog."""
    forms: frozenset[Form]
    has_inner_comment: bool


def tokens_of(text: str) -> list[Token]:
    """Split a query as the server does. The last token is empty, and has the final gap."""
    tokens: list[Token] = []
    gap: list[str] = []
    is_executed = False
    for match in _PIECE.finditer(text):
        piece = match[0]
        if match.lastgroup == ("close" if is_executed else "open"):
            is_executed = not is_executed
            gap.append(piece)
        elif is_executed and (piece == ";" or (match.lastgroup and not piece.isspace())):
            break  # servers differ on these
        elif match.lastgroup == "gap":
            gap.append(piece)
        else:
            tokens.append(Token(tuple(gap), piece))
            gap = []
    if is_executed:
        tokens.append(Token((), "/*!"))  # no entry has this token
    return [*tokens, Token(tuple(gap), "")]


def _placeholder(text: str) -> str:
    if len(text) > 1 and text[0] in "'\"":
        return "'x'"
    if not text.isascii():
        return text
    if text.isdigit():
        return "1"
    if text.lower() in _NAMES or _NAME.fullmatch(text):
        return "t"
    return text.upper()


def _outline(tokens: Sequence[Token]) -> tuple[str, ...]:
    return tuple(_placeholder(token.text) for token in tokens)


@functools.cache
def _entries() -> dict[tuple[str, ...], _Entry]:
    pairs = [(Kind.WRITE, opening) for opening in catalog.OPENINGS]
    pairs += ((kind, text) for kind, texts in catalog.STATEMENTS.items() for text in texts)
    entries = (_Entry(kind, text, tokens_of(text)[:-1]) for kind, text in pairs)
    return {_outline(entry.tokens): entry for entry in entries}


@functools.cache
def _openings() -> list[tuple[str, ...]]:
    texts = (f"{start} {opening}" for start in ("", catalog.WITH) for opening in catalog.OPENINGS)
    return [_outline(tokens_of(text)[:-1]) for text in texts]


def look_up(text: str) -> Statement | None:
    """Return the facts about a query, or None if the catalog does not settle its kind.

    >>> found = look_up("drop table users")
    >>> found.kind.value, found.plain, [form.value for form in found.forms]
    ('write', 'DROP TABLE t', ['case'])
    """
    tokens = tokens_of(text)
    if found := _complete(tokens):
        return found
    outline = _outline(tokens)
    if any(outline[: len(opening)] == opening for opening in _openings()):
        return Statement(Kind.WRITE, text, frozenset(), has_inner_comment=False)
    if ";" not in outline:
        return None
    # The beginning of a second statement settles its kind, too.
    start = outline.index(";") + 1
    for opening in _openings():
        end = start + len(opening)
        if outline[start:end] == opening:
            return _complete([*tokens[:end], Token((), "")])
    return None


def _entry_for(outline: tuple[str, ...]) -> _Entry | None:
    """Return the entry with an outline. One that selects two columns also stands for more."""
    if outline in _entries() or outline[: len(_TWO_COLUMNS)] != _TWO_COLUMNS:
        return _entries().get(outline)
    rest = outline[len(_TWO_COLUMNS) :]
    further = 0
    while rest[2 * further : 2 * further + 2] == (",", "t"):
        further += 1
    entry = _entries().get(_TWO_COLUMNS + rest[2 * further :])
    if entry is None:
        return None
    text = entry.text.replace(" FROM", ", a" * further + " FROM", 1)
    return _Entry(entry.kind, text, tokens_of(text)[:-1])


def _complete(tokens: Sequence[Token]) -> Statement | None:
    parts: list[list[Token]] = [[]]
    forms: set[Form] = set()
    for token in tokens:
        if token.text in (";", ""):
            forms.update(_gap_forms(token.gap, ()))
            parts.append([])
        else:
            parts[-1].append(token)
    parts.pop()
    if len(parts) > 1 and not parts[-1]:
        forms.add(Form.SEMICOLON)
        parts.pop()
    entries: list[_Entry] = []
    for part in parts:
        entry = _entry_for(_outline(part))
        if entry is None or not _fits(part, entry.tokens):
            return None
        for index, (token, plain) in enumerate(zip(part, entry.tokens, strict=True)):
            follows_semicolon = bool(entries) and index == 0
            plain_gap = (" ",) if follows_semicolon else plain.gap
            forms.update(_gap_forms(token.gap, plain_gap))
            if token.text != plain.text:
                forms.update(_token_forms(token.text))
        entries.append(entry)
    if (kind := _kind_of(entries)) is None:
        return None
    has_inner = any(not piece.isspace() for token in tokens[1:] for piece in token.gap)
    return Statement(kind, "; ".join(entry.text for entry in entries), frozenset(forms), has_inner)


def _kind_of(entries: Sequence[_Entry]) -> Kind | None:
    if len(entries) == 1 or entries[0].kind in WRITING:
        return entries[0].kind
    others = [each for each in entries if each.kind not in (Kind.SELECT, Kind.CLAUSES)]
    if not others:
        return Kind.SECOND_READ
    if others[0].text in (*catalog.COMMON_WRITES, *catalog.OPENINGS):
        return Kind.SECOND_WRITE
    return Kind.SECOND_OTHER if others[0].kind in WRITING else None


def _fits(tokens: Sequence[Token], plain: Sequence[Token]) -> bool:
    """Return whether the tokens differ from an entry only in ways that keep it valid."""
    for before, token, wanted in zip(tokens, tokens[1:], plain[1:], strict=False):
        if token.gap and not wanted.gap and token.text == "(":
            return False  # a space can turn the name of a function into an identifier
        if not token.gap and before.text[-1] not in SIGNS and token.text[0] not in SIGNS:
            return False
        if token.text != wanted.text:
            placeholder = _placeholder(wanted.text)
            if placeholder in ("1", "'x'") and wanted.text != placeholder:
                return False
    return True


def _gap_forms(gap: tuple[str, ...], plain: tuple[str, ...]) -> Iterator[Form]:
    if gap == plain:
        return
    if not gap:
        yield Form.NO_SPACES
    for piece in gap:
        if piece.isspace():
            if piece != " " or len(gap) == 1:
                yield Form.WHITESPACE
        elif piece.startswith(("/*!", "*/")):
            yield Form.EXECUTABLE_COMMENTS
        else:
            yield _COMMENTS[piece[0]]
            if piece[0] == "/" and plain and not gap[0].isspace():
                yield Form.NO_SPACES  # code that deletes this comment joins two words
            remark = {"/": piece[2:-2], "-": piece[2:], "#": piece[1:]}[piece[0]]
            if remark.strip(" \n") not in catalog.REMARKS:
                yield Form.COMMENT_TEXT


def _token_forms(text: str) -> Iterator[Form]:
    if text[0] in "'\"`":
        content = text[1:-1]
        if text[0] != "'":
            yield Form.QUOTED_NAMES if text[0] == "`" else Form.DOUBLE_QUOTES
        if "\\" in content:
            yield Form.BACKSLASHES
        if re.search("[a-zA-Z]{2}", content):
            yield Form.STRING_WORDS
        if not re.fullmatch("[a-zA-Z ]+", content):
            yield Form.STRING_SIGNS
    elif text.lower() in catalog.KEYWORD_NAMES:
        yield Form.NAMES
    elif not text.isdigit() and _placeholder(text) != "t":
        yield Form.CASE
