"""Checks that `sqlparse.format` changes only whitespace and what its options specify.

The tokens before and after are compared with `scan`. That applies only to texts that all dialects
tokenize alike, which have no backslash, no `#` and no unclosed token.
"""

from __future__ import annotations

import ast
import contextlib
import math
import re
from collections.abc import Callable, Mapping
from typing import Any, Final

import sqlparse
from sqlparse.exceptions import SQLParseError

from fuzzfarm.targets.sql.checks import scan
from fuzzfarm.targets.sql.checks.expectations import Demand
from fuzzfarm.targets.sql.checks.recursion_limit import little_room
from fuzzfarm.targets.sql.checks.scan import Piece
from fuzzfarm.targets.sql.checks.wording import reworded
from fuzzfarm.targets.sql.interface import Choices
from fuzzfarm.targets.toolkit.oracles import Violation

Options = dict[str, Any]

SWITCHES: Final = (
    "reindent",
    "strip_comments",
    "strip_whitespace",
    "use_space_around_operators",
    "reindent_aligned",
    "comma_first",
    "compact",
    "indent_tabs",
)
VALUES: Final[tuple[tuple[str, tuple[Any, ...]], ...]] = (
    ("keyword_case", ("upper", "lower", "capitalize")),
    ("identifier_case", ("upper", "lower", "capitalize")),
    ("output_format", ("python", "php", "sql")),
    ("wrap_after", (1, 10, 40, 80, -1, "x")),
    ("indent_width", (4, 1, 8, 0, None)),
    ("truncate_strings", (2, 5, 10, 1, "x")),
    ("indent_columns", (True, "x")),
    ("indent_after_first", (True,)),
)
"""The non-Boolean options, each with valid values followed by some invalid values.

`right_margin` is omitted, because it is undocumented and not implemented.
"""

MEANINGLESS: Final[tuple[Any, ...]] = (
    None, "", "x", "1", b"x", 0, 1, -1, 1.5, math.inf, math.nan, True, (), [], {}, [1], object,
)  # fmt: skip
"""Values that are invalid for most options."""
NAMES: Final = (*(name for name, _ in VALUES), *SWITCHES, "truncate_char")
ROOM: Final = 400
"""The stack frames allowed for formatting.

sqlparse allows 100 levels of nesting, for which the most demanding option needs 318 frames.
"""
_MINOR: Final = frozenset(
    ("wrap_after", "indent_width", "indent_tabs", "comma_first", "compact", "indent_after_first")
)
"""The options that only adjust the effect of another option."""
_OF_COMMENTS: Final = ("comments are not the same", "a comment stays", "a hint is lost")
_OTHER_COMMENTS, _COMMENT_STAYS, _HINT_LOST = _OF_COMMENTS
_HINTS: Final = ("/*+", "--+")
_ESCAPE: Final = re.compile(r"\\([\s\S])")
_PHP: Final = re.compile(r'\$sql\d* {0,2}(?:\.=|=) *"')
_PHP_TEXT: Final = re.compile(r'((?:[^"\\]|\\[\s\S])*+)"')
_PHP_VARIABLE: Final = re.compile(r"(?<!\\)(?:\\\\)*(?:\$[a-zA-Z_{\x80-\U0010ffff]|\{\$)")
_PHP_ESCAPES: Final = {
    **{"n": "\n", "r": "\r", "t": "\t", "v": "\v", "e": "\x1b", "f": "\f"},
    **{"\\": "\\", '"': '"', "$": "$"},
}
_PYTHON_GAP: Final = re.compile(r"(?:\s|[()]|sql\d* = )*+")
_PYTHON_TEXT: Final = re.compile(r"'(?:[^'\\]|\\[\s\S])*+'")
_PYTHON_ESCAPES: Final = {
    **{"n": "\n", "r": "\r", "t": "\t", "v": "\v", "a": "\a", "b": "\b", "f": "\f"},
    **{"\\": "\\", "'": "'", '"': '"', "\n": ""},
}


def format_(text: str, choices: Choices) -> None:
    """Format `text` with the options that the input selects, and check the result."""
    require_formats(text, drawn(choices))


def require_formats(text: str, options: Options) -> None:
    """Raise Violation if the result for these options is wrong."""
    try:
        with little_room(ROOM):
            result = sqlparse.format(text, **options)
    except SQLParseError:
        return
    if not isinstance(result, str):
        raise Violation(
            "format: the result is not a string",
            key="format: the result is no text",
            actual=result,
        )
    language = options.pop("output_format", "sql")
    if language != "sql":
        _require_source(text, result, options, _READERS[language])
    elif scan.is_plain(text):
        require_kept(text, result, options)


def misuse(text: str, choices: Choices) -> None:
    """Format with invalid option values, which may raise only the documented SQLParseError."""
    format_or_reject(text, drawn_invalid(choices))


def format_or_reject(text: str, options: Mapping[str, Any]) -> None:
    """Format a text, and ignore the documented error."""
    with contextlib.suppress(SQLParseError), little_room(ROOM):
        sqlparse.format(text, **options)


def drawn_invalid(choices: Choices) -> Options:
    """Read one to three format options with invalid values from the option bytes."""
    options: Options = {}
    for _ in range(1 + choices.integer(0, 2)):
        name = choices.choice(NAMES)
        options[name] = choices.choice(MEANINGLESS)
    return options


def drawn(choices: Choices) -> Options:
    """Read format options from the option bytes. The default is no options."""
    switches = choices.integer(0, 255)
    valued = choices.integer(0, 255)
    options: Options = {name: True for bit, name in enumerate(SWITCHES) if switches & 1 << bit}
    for bit, (name, values) in enumerate(VALUES):
        if valued & 1 << bit:
            options[name] = choices.choice(values)
    return options


def ink(text: str) -> str:
    """Return `text` without whitespace."""
    return "".join(text.split())


def require_kept(text: str, result: str, options: Options) -> None:
    """Raise Violation if formatting changed more than whitespace and what the options specify."""
    broken = _broken(text, result, options)
    if not broken:
        return
    needed = dict(options)
    for name in options:
        fewer = {other: value for other, value in needed.items() if other != name}
        if _broken(text, sqlparse.format(text, **fewer), fewer) == broken:
            needed = fewer
    how = ", ".join(name for name in needed if name not in _MINOR)
    demand = Demand.SAME_CODE
    if broken in _OF_COMMENTS:
        demand = Demand.SAME_COMMENTS
    raise reworded(
        f"format: {broken}, by {how or 'default'}",
        f"{text[:80]!r} became {result[:80]!r}",
        facts=demand,
    )


def _broken(text: str, result: str, options: Options) -> str:
    """Describe in a few words what formatting broke, or return "" if nothing is broken."""
    old = scan.scan(text)
    new = scan.scan(result)
    recased = "keyword_case" in options or "identifier_case" in options
    if recased and not text.isascii():
        return ""
    wanted, got = (_meaning(pieces, options, recased=recased) for pieces in (old, new))
    if wanted != got:
        return _change(wanted, got)
    expected = [ink(piece.text) for piece in old if _is_comment(piece)]
    found = [ink(piece.text) for piece in new if _is_comment(piece)]
    if not options.get("strip_comments"):
        return "" if expected == found else _OTHER_COMMENTS
    if any(not comment.startswith(_HINTS) for comment in found):
        return _COMMENT_STAYS
    hints = [comment for comment in expected if comment.startswith(_HINTS)]
    return "" if hints == found else _HINT_LOST


def _is_comment(piece: Piece) -> bool:
    return piece.kind in (scan.COMMENT, scan.LINE_COMMENT)


def _meaning(pieces: list[Piece], options: Options, *, recased: bool) -> list[Piece]:
    """Return the tokens that must be preserved, without the differences that the options allow."""
    truncated = "truncate_strings" in options
    found: list[Piece] = []
    for piece in pieces:
        if piece.kind in scan.IGNORED:
            continue
        text = piece.text.lower() if recased else piece.text
        if truncated and piece.kind in (scan.TEXT, scan.PREFIXED_TEXT):
            text = "'"
        found.append(Piece(piece.kind, text))
    return found


def _change(before: list[Piece], after: list[Piece]) -> str:
    """Describe in a few words what happened to the first token that differs."""
    at = 0
    while at < min(len(before), len(after)) and before[at] == after[at]:
        at += 1
    if at == len(before):
        return f"a {after[at].kind} too many"
    old = before[at]
    if at == len(after):
        return f"a {old.kind} is lost at the end"
    new = after[at]
    if new.text.startswith(old.text):
        behind = before[at + 1].kind if at + 1 < len(before) else "nothing"
        return f"a {old.kind} is glued to a {behind}"
    if old.text.startswith(new.text):
        return f"a {old.kind} is cut"
    lost = at + 1 < len(before) and before[at + 1] == new
    return f"a {old.kind} is {'lost' if lost else 'another'}"


def _require_source(text: str, result: str, options: Options, reader: Callable[[str], str]) -> None:
    """Check that the generated Python or PHP code evaluates to the formatted text."""
    try:
        plain = sqlparse.format(text, **options)
    except SQLParseError:
        return
    value = reader(result)
    if ink(value) != ink(plain):
        how = ", strip_comments" if options.get("strip_comments") else ""
        raise Violation(
            f"format: the generated {reader.__name__} code evaluates to different SQL{how}",
            key=f"format: {reader.__name__} source gives another text{how}",
            expected=plain,
            actual=value,
            facts=Demand.SAME_IN_SOURCE,
        )


def python(source: str) -> str:
    """Return the text that one or more Python assignments `sql = '…'` evaluate to."""
    values: list[str] = []
    at = 0
    while gap := _PYTHON_GAP.match(source, at):
        if gap.end() == len(source):
            break
        opening = gap.end()
        closing = _PYTHON_TEXT.match(source, opening)
        if closing is None:
            raise Violation(
                "format: the generated Python code has a misquoted string",
                source[at : at + 40],
                key="format: a text in python source ends elsewhere",
                facts=Demand.SAME_IN_SOURCE,
            )
        at = closing.end()
        values.append(_unescaped(source[opening + 1 : at - 1], _PYTHON_ESCAPES))
    try:
        # NUL is valid in neither SQL nor Python source, so it does not count as a bug.
        ast.parse(source.replace("\0", " "))
    except (SyntaxError, ValueError, MemoryError) as error:
        reason = "a text over lines" if "unterminated" in str(error) else "its layout"
        raise Violation(
            "format: the generated Python code is a syntax error",
            str(error),
            key=f"format: python source is no Python for {reason}",
            facts=Demand.SAME_IN_SOURCE,
        ) from None
    return "".join(values)


def php(source: str) -> str:
    """Return the text that one or more PHP assignments `$sql = "…";` evaluate to."""
    values: list[str] = []
    at = 0
    while source[at:].strip():
        at += len(source[at:]) - len(source[at:].lstrip())
        opening = _PHP.match(source, at)
        if opening is None:
            raise Violation(
                "format: the generated PHP code does more than assign a string",
                source[at : at + 40],
                key="format: php source does more than assign a text",
                facts=Demand.SAME_IN_SOURCE,
            )
        value, at = _php_text(source, opening.end())
        values.append(value)
        if source[at : at + 1] != ";":
            raise Violation(
                "format: a string in the generated PHP code ends too early",
                source[at : at + 40],
                key="format: a text in php source ends too early",
                facts=Demand.SAME_IN_SOURCE,
            )
        at += 1
    return "".join(values)


def _php_text(source: str, at: int) -> tuple[str, int]:
    """Return the value of a double-quoted PHP string and the offset after it."""
    found = _PHP_TEXT.match(source, at)
    if found is None:
        raise Violation(
            "format: a string in the generated PHP code is never closed",
            key="format: a text in php source is never closed",
            facts=Demand.SAME_IN_SOURCE,
        )
    if _PHP_VARIABLE.search(found[1]):
        raise Violation(
            "format: a string in the generated PHP code interpolates a variable",
            found[1][:80],
            key="format: php source has a variable in a text",
            facts=Demand.SAME_IN_SOURCE,
        )
    return _unescaped(found[1], _PHP_ESCAPES), found.end()


def _unescaped(text: str, escapes: dict[str, str]) -> str:
    """Resolve the given escape sequences. A backslash before any other character is kept."""
    return _ESCAPE.sub(lambda found: escapes.get(found[1], found[0]), text)


_READERS: Final[dict[str, Callable[[str], str]]] = {"python": python, "php": php}
