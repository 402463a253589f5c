"""The normalizer of the reference MySQL proxy, which is one regular expression for speed.

Each match is a run of unchanged tokens followed by one thing to replace: a literal, whitespace or
comments other than a single space, or a list after IN or VALUES. The expression never backtracks,
so it runs in linear time.
"""

from __future__ import annotations

import re
from typing import Final

_GAP: Final = r"(?:\s++|--[^\n]*+|/\*.*?(?:\*/|\Z))"
_LISTING: Final = r"(?:[Ii][Nn]|[Vv](?ai:alues))(?![\w$])"
_TAG: Final = r"\$(?:[^\W\d]\w*+)?\$"
_BLANK: Final = r"\ (?=[^\s/-])"
_KEPT: Final = rf"""(?>(?:
    [ACDF-HJ-MO-UWYZacdf-hj-mo-uwyz_][\w$]*+(?:{_BLANK}|)
  | [=,()*<>!+;]++(?:{_BLANK}|)
  | (?=[^0-9'])(?:
        {_BLANK} | (?![XBNExbne]'|{_LISTING})[^\W\d][\w$]*+ | `[^`]*+`? | -(?!-) | /(?!\*)
      | \.(?![0-9]) | (?<=[\w$])\. | (?!{_TAG})\$(?![0-9]) | [^\w\s"?$./-] | \d
    )
)*)"""


def _literal(tag: str) -> str:
    """Return the pattern of a literal. `tag` names the group for the tag of a dollar quote."""
    return rf"""(?>
        [0-9][0-9.]*+(?:[Ee][+-][0-9]|)[\w.]*+
      | '[^'\\]*+(?:(?:''|\\.?)[^'\\]*+)*+'?
      | \?
      | [XBNExbne]'(?:[^'\\]++|''|\\.?)*+'?
      | "(?:[^"\\]++|""|\\.?)*+"?
      | \.[0-9][0-9.]*+(?:[Ee][+-][0-9]|)[\w.]*+
      | \$[0-9][\w.]*+
      | (?P<{tag}>{_TAG}).*?(?:(?P={tag})|\Z)
    )"""


def _open_list(tag: str) -> str:
    """Return the pattern of a list of constants, up to its closing parenthesis.

    The end of the text also ends a list, because logs truncate statements.
    """
    signs = rf"(?>\ ?(?=[\w'])|(?:{_GAP}|[+-])*+)"
    constant = rf"(?:{_literal(tag)}|(?ai:null|true|false|default)(?![\w$]))"
    end = rf"(?>(?=[,)])|{_GAP}*+)(?:,(?!\))|(?=\))|\Z)"
    return rf"""\((?:
        (?>(?:{signs}{constant}{end})+)(?:(?=\))|{signs}\Z)
      | {_GAP}++[+-]{signs}\Z
    )"""


_PIECE: Final = re.compile(
    rf"""(?=.)({_KEPT})(?:
        {_literal("alone")}
      | (?:{_GAP}*+\Z)(?P<end>)
      | {_GAP}++(?P<gap>)
      | (?P<word>[Ii].|(?P<rows>.{{6}}))(?:
            (?P<blank>{_GAP}*+){_open_list("first")}(?P<closed>\)?)
            (?(rows)(?>(?:{_GAP}*+,{_GAP}*+{_open_list("further")}\)?)*))(?P<list>)
        |)
    )""",
    re.VERBOSE | re.DOTALL,
)


def digest(text: str) -> str:
    """Return `text` without its literals. The result is never longer and is its own digest."""
    return _PIECE.sub(_shown, text).lstrip(" ")


def _shown(piece: re.Match[str]) -> str:
    match piece.lastgroup:
        case None | "alone":
            return piece[1] + "?"
        case "list":
            kept, word, blank, closed = piece.group(1, "word", "blank", "closed")
            return f"{kept}{word}{blank and ' '}(?{closed}"
        case "gap":
            return piece[1] + " "
        case "end":
            return piece[1]
    return piece[0]
