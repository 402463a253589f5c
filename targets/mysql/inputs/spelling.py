"""Writes the statements of the catalog in other forms, which do not change their kind."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.targets.mysql.inputs import catalog
from fuzzfarm.targets.mysql.inputs.catalog import COMMON_WRITES, STATEMENTS
from fuzzfarm.targets.mysql.inputs.kinds import LIKE_QUERIES, QUERIES, WRITING, Form, Kind
from fuzzfarm.targets.mysql.inputs.lookup import SIGNS, tokens_of
from fuzzfarm.targets.toolkit.drawing import Draw

Edit = Callable[[str], str]
_SELECT: Final = STATEMENTS[Kind.SELECT][0]
WRITE_OF_VERB: Final = {
    text.split()[0]: text
    for kind in reversed(WRITING)
    for text in reversed(STATEMENTS[kind])
    if text not in COMMON_WRITES
}
"""A less common write for each first word."""
PLAIN: Final = {
    **STATEMENTS,
    Kind.SECOND_READ: ("SELECT 1; SELECT 1", f"{_SELECT}; SELECT 1; SELECT * FROM t"),
    Kind.SECOND_WRITE: (
        f"{_SELECT}; {COMMON_WRITES[1]}",
        *(f"SELECT 1; {write}" for write in COMMON_WRITES),
        "SELECT 1; SELECT 1; DROP TABLE t",
        "SELECT 1; DROP TABLE t; SELECT 1",
        f"{catalog.DOUBLE_MINUS}; DELETE FROM t",
    ),
    Kind.SECOND_OTHER: tuple(f"SELECT 1; {write}" for write in WRITE_OF_VERB.values()),
}
"""The plain queries of each kind. The first has a table and a string, if the kind allows that."""


def _around(before: str, after: str = "") -> Edit:
    return lambda text: before + text + after


def _between(gap: str) -> Edit:
    def edit(text: str) -> str:
        tokens = tokens_of(text)
        return "".join((gap if old == (" ",) else "".join(old)) + word for old, word in tokens)

    return edit


def _words(change: Edit) -> Edit:
    return lambda text: "".join("".join(gap) + change(word) for gap, word in tokens_of(text))


def _keywords(change: Edit) -> Edit:
    return _words(lambda word: change(word) if word[:1].isupper() else word)


def _replacing(old: str, news: Iterable[str]) -> tuple[Edit, ...]:
    def edit_to(new: str) -> Edit:
        return _words(lambda word: new if word == old else word)

    return tuple(map(edit_to, news))


def _without_spaces(text: str) -> str:
    written = ""
    for gap, word in tokens_of(text):
        if gap != (" ",) or (written[-1:] not in SIGNS and word[:1] not in SIGNS):
            written += "".join(gap)
        written += word
    return written


def _comments(comment: str, *more: str) -> tuple[Edit, ...]:
    return (
        _around(comment),
        _between(f" {comment}"),
        _around("", f" {comment.rstrip()}"),
        _around(f" {comment} {comment}"),
        *map(_around, more),
    )


def _executed(pattern: str, version: str = "") -> Edit:
    """Return an edit that puts the first match into an executable comment."""
    return lambda text: re.sub(pattern, rf"/*!{version} \g<0> */", text, count=1)


_CONFUSING: Final = ("SELECT", "DROP TABLE t; DELETE FOR UPDATE", "it's", '"`(', "-- # /* *")
TABLES: Final = _replacing("t", catalog.TABLES)
EDITS: Final[dict[Form, tuple[Edit, ...]]] = {
    # An edit must not touch the text that an earlier one has put into quotes or comments.
    Form.EXECUTABLE_COMMENTS: (
        _executed("[^;]+$"),
        _executed(r"^[^;]+?(?= SELECT)|^\w+", "50000"),
        _executed(r"\b(?:FOR|LOCK|INTO|WHERE|GLOBAL) [^;]+$", "40101"),
    ),
    Form.CASE: (_keywords(str.lower), _keywords(str.title)),
    Form.NAMES: _replacing("t", catalog.KEYWORD_NAMES),
    Form.QUOTED_NAMES: _replacing(
        "t", ("`t`", "`select`", "`delete`", "`a;b`", "`a'b`", "`a``b`", "`a#b`", "`a\\`")
    ),
    Form.STRING_WORDS: _replacing(
        "'x'", ("'SELECT'", "'DELETE FROM t'", "'a drop or insert'", "'FOR UPDATE INTO OUTFILE'")
    ),
    Form.STRING_SIGNS: _replacing(
        "'x'",
        ("''", "'a;b'", "'a'';b'", "'\"'", "'`'", "'-- '", "'#'", "'/*'", "'*/ /*!'", "')\né;'",
         "'a''; DROP TABLE t'"),
    ),
    Form.DOUBLE_QUOTES: _replacing("'x'", ('"x"', '"DELETE FROM t"', '"a;b"', '"\'"', '"a"";#"')),
    Form.BACKSLASHES: _replacing(
        "'x'", (r"'a\''", r"'a\\'", r"'\';b'", r"'\'; DROP TABLE t'", r'"\";b"', r"'\n'")
    ),
    Form.NO_SPACES: (_without_spaces, _between("/**/")),
    Form.SEMICOLON: (_around("", ";"), _around("", " ; \n")),
    Form.WHITESPACE: (
        *map(_around, (" ", "\n", "\t", "\r\n  ")),
        *map(_between, ("  ", "\n", "\t", "\r\n")),
        _around("", " \n"),
    ),
    Form.BLOCK_COMMENTS: _comments("/* c */ ", "/**/", "/*\na note\n*/"),
    Form.COMMENT_TEXT: (
        *(
            _around(style.format(text), " " + style.format(text))
            for style in ("/* {} */ ", "-- {}\n", "#{}\n")
            for text in _CONFUSING
        ),
        _between(" /* ';\nSELECT **/ "),
    ),
    Form.DASH_COMMENTS: _comments("-- c\n", "--\n"),
    Form.HASH_COMMENTS: _comments("# c\n", "#\n"),
}  # fmt: skip
_FAVOURED: Final = (*WRITING, Kind.WRITE, Kind.SELECT, *QUERIES, *LIKE_QUERIES)
"""The kinds whose forms are judged."""


def spellings(text: str, form: Form) -> list[str]:
    """Return the ways to write a plain query in one form."""
    written = dict.fromkeys(edit(text) for edit in EDITS[form])
    return [each for each in written if each != text]


def generate(draw: Draw) -> tuple[Kind, str]:
    """Generate a query in a few forms at once, and return it with its kind."""
    kind = draw.choice(_FAVOURED if draw.chance(0.8) else tuple(PLAIN))
    text = PLAIN[kind][0] if draw.chance(0.2) else draw.choice(PLAIN[kind])
    if draw.chance(0.2):
        text = draw.choice(TABLES)(text)
    forms = {draw.choice(tuple(Form)) for _ in range(draw.integer(0, 3))}
    if Form.EXECUTABLE_COMMENTS in forms:  # comments cannot be nested
        forms &= {Form.EXECUTABLE_COMMENTS, Form.CASE, Form.WHITESPACE, Form.SEMICOLON}
    for form, edits in EDITS.items():
        if form in forms:
            text = draw.choice(edits)(text)
    return kind, text
