r"""Parses grammar files. A rule is a name followed by one indented alternative per line.

    predicate =
        {value} IS [[NOT]] NULL
        {value} IN ({value,})

`{value}` refers to another rule or a token class. `{value,}` means one or more separated by commas,
`{join*}` any number, and `{join+}` at least one. `[[…]]` is optional, and `x | y` inside it is a
choice. Everything else is literal text.

A space in an alternative is generated as written. The matcher accepts whitespace anywhere except
inside a token. A token is a word, a string with its prefix (`N'k1'`), or a name with its symbols
(`@k1/k2`, `#t1`, or `k1-2` before a dot).

`name += …` adds alternatives to an inherited rule, and `name -= …` removes them. An alternative
that is listed twice is twice as likely. A line that starts with `#` is a comment.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.targets.sql.inputs.productions import Lexical, Node, Productions

_RULE: Final = re.compile(r"(?P<name>[a-z][a-z0-9_]*) (?P<how>\+=|-=|=)")
_PIECE: Final = re.compile(
    r"""(?P<blank>\s*)(?:
    \{(?P<name>[a-z][a-z0-9_]*)(?P<times>[,*+]?)\} | (?P<open>\[\[) | (?P<close>\]\])
    | (?P<bar>\|(?=\s))
    | (?P<text>[qQ]'(?:\[.*?\]|\{.*?\})' | [A-Za-z]{0,2}'(?:[^']|'')*' | "[^"]*" | @?`[^`]*`
    | \$\$.*?\$\$ | [@#$]+[\w~][\w./]* | [A-Za-z]\w*(?:-\w+)+(?=\.) | \w+
    | [^\w\s'"`()\[\]{},;|]+ | \|+ | .))""",
    re.X,
)


def read(texts: tuple[str, ...], lexis: Mapping[str, Lexical]) -> Productions:
    """Combine grammar texts, each of which extends the earlier ones. Raise ValueError for bad
    syntax.

    An alternative counts as special (specific to the dialect) if it is not from the first of
    several texts.
    """
    found: dict[str, list[str]] = {}
    added: set[tuple[str, str]] = set()
    for number, text in enumerate(texts):
        for name, how, alternatives in _rules(text):
            if how == "-=":
                found[name] = [kept for kept in found[name] if kept not in alternatives]
                continue
            found[name] = [*([] if how == "=" else found.get(name, [])), *alternatives]
            if number or len(texts) == 1:
                added |= {(name, alternative) for alternative in alternatives}
    rules = {
        name: _choice([_Reader(text, lexis).node() for text in alternatives])
        for name, alternatives in found.items()
    }
    special = frozenset(
        (name, number)
        for name, alternatives in found.items()
        for number, alternative in enumerate(alternatives)
        if (name, alternative) in added
    )
    return Productions(rules, lexis, special)


def _rules(text: str) -> Iterator[tuple[str, str, list[str]]]:
    name, how = "", ""
    alternatives: list[str] = []
    for line in [*text.splitlines(), "end ="]:
        if not line.strip() or line.startswith("#"):
            continue
        if line.startswith(" "):
            alternatives.append(line.strip())
            continue
        if name:
            yield name, how, alternatives
        rule = _RULE.fullmatch(line.strip())
        if rule is None:
            raise ValueError(f"not a rule: {line!r}")
        name, how, alternatives = rule["name"], rule["how"], []


class _Reader:
    """A parser for one alternative."""

    def __init__(self, text: str, lexis: Mapping[str, Lexical]) -> None:
        self._text = text
        self._lexis = lexis
        self._at = 0

    def node(self) -> Node:
        node = self._sequence(glued=False)
        if self._at != len(self._text):
            raise ValueError(f"cannot read {self._text[self._at :]!r} of {self._text!r}")
        return node

    def _sequence(self, *, glued: bool, inside: bool = False) -> Node:
        items: list[Node] = []
        while self._at < len(self._text):
            piece = _PIECE.match(self._text, self._at)
            if piece is None or piece["close"] or (inside and piece["bar"]):
                break
            self._at = piece.end()
            alone = not piece["blank"] if items else glued
            items.append(self._item(piece, glued=alone))
        return items[0] if len(items) == 1 else Node("sequence", items=tuple(items))

    def _item(self, piece: re.Match[str], *, glued: bool) -> Node:
        if piece["open"]:
            return self._optional(glued=glued)
        if not piece["name"]:
            text = piece["text"] or piece["bar"]
            return Node("text", text, glued=glued, pattern=_pattern(text))
        kind = "lexical" if piece["name"] in self._lexis else "rule"
        node = Node(kind, piece["name"], glued=glued)
        if not piece["times"]:
            return node
        least = 0 if piece["times"] == "*" else 1
        separator = "," if piece["times"] == "," else ""
        inner = Node(kind, piece["name"])
        return Node("many", items=(inner,), glued=glued, least=least, separator=separator)

    def _optional(self, *, glued: bool) -> Node:
        options = []
        while True:
            options.append(self._sequence(glued=glued, inside=True))
            piece = _PIECE.match(self._text, self._at)
            if piece is None or not (piece["bar"] or piece["close"]):
                raise ValueError(f"not closed: {self._text!r}")
            self._at = piece.end()
            if piece["close"]:
                break
        inner = options[0] if len(options) == 1 else _choice(options)
        return Node("optional", items=(inner,), glued=glued)


@functools.cache  # the grammars of all dialects share most words
def _pattern(text: str) -> re.Pattern[str]:
    end = r"(?![A-Za-z0-9_$])" if re.search(r"\w\Z", text) else ""
    # A character class takes ten times as long to compile when case is ignored.
    return re.compile(f"(?ai:{re.escape(text)}){end}")


def _choice(options: list[Node]) -> Node:
    return Node("choice", items=tuple(options))
