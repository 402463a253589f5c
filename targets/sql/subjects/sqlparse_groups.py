"""Checks sqlparse's token groups against the derivation of a statement in a small grammar.

Each grammar rule corresponds to a group class, so no second SQL parser is needed.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

import sqlparse
from sqlparse import tokens

from fuzzfarm.targets.sql.checks import scan
from fuzzfarm.targets.sql.checks.expectations import Answer, Attempt, Grouped, Named
from fuzzfarm.targets.sql.checks.wording import reworded
from fuzzfarm.targets.sql.inputs.groupings import match as match_statement
from fuzzfarm.targets.sql.inputs.productions import Match
from fuzzfarm.targets.sql.interface import Choices
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.oracles import Violation

CLASSES: Final[Mapping[str, str]] = {
    **{"identifier_list": "IdentifierList", "ordered_list": "IdentifierList"},
    **{"aliased": "Identifier", "ordered": "Identifier", "cast": "Identifier"},
    **{"function": "Function", "over": "Function", "case": "Case", "operation": "Operation"},
    **{"parenthesis": "Parenthesis", "where": "Where", "comparison": "Comparison"},
    **{"values": "Values", "typed_literal": "TypedLiteral"},
}
"""Maps grammar rules to the classes in `sqlparse.sql` that must group their text."""
_COUNTED: Final = {
    "case": "get_cases",
    **dict.fromkeys(("identifier_list", "ordered_list"), "get_identifiers"),
}
_ACCESSORS: Final = {
    **{"aliased": "get_alias", "ordered": "get_ordering", "cast": "get_typecast"},
    **{"comparison": "left", "function": "get_name", "over": "get_window", **_COUNTED},
}
"""Maps a grammar rule to the accessor that `_require_answers` calls on its group."""
_OTHER_BLANKS: Final = re.compile(r"[^\S ]|  ")
"""Whitespace other than one space. Multi-word keywords may fail on it, which is a separate bug."""


def groups(text: str, choices: Choices) -> None:
    """Check that each rule's text is a group of the right class, with correct accessors."""
    match = match_statement(text)
    if match is None:
        return
    bare = _without_comments(text)
    if bare != text:
        # The expected answers are cut from the text, so they hold only without its comments.
        attempts.record(Attempt("groups", bare))
        groups(bare, choices)
        attempts.record(Attempt("groups", text))
        if scan.is_plain(text):
            _require_kinds(text)
            _require_groups_despite_comments(match, text)
        return
    _require_kinds(text)
    found = {(type(group).__name__, str(group).strip()): group for group in _all(text)}
    for part, above, wanted in _grouped_parts(match):
        inside = text[part.start : part.end]
        group = found.get((wanted, inside))
        if group is None:
            blanks = " between other blanks" if _OTHER_BLANKS.search(inside) else ""
            description = (
                f"groups: no {wanted} is made of {_describe(part, text)} in {above}{blanks}"
            )
            raise reworded(description, f"{inside!r} in {text!r}", facts=Grouped(wanted, inside))
        _require_answers(part, group, text)


def _grouped_parts(match: Match) -> Iterator[tuple[Match, str, str]]:
    """Yield each part that must form a group, with its enclosing rule and the group's class."""
    for part, above in _parts(match, "statement"):
        wanted = CLASSES.get(part.rule)
        if wanted is None or (wanted == "TypedLiteral" and above == "function"):
            continue  # sqlparse does not group a typed literal that is the only argument
        yield part, above, wanted


def _without_comments(text: str) -> str:
    """Replace each comment, together with the whitespace around it, with one space."""
    kept = []
    runs = itertools.groupby(scan.scan(text), lambda piece: piece.kind in scan.IGNORED)
    for is_gap, pieces in runs:
        run = "".join(piece.text for piece in pieces)
        kept.append(" " if is_gap and not run.isspace() else run)
    return "".join(kept)


def _require_groups_despite_comments(match: Match, text: str) -> None:
    """Check that each group is formed. It may include the comments next to it."""
    found = {(type(group).__name__, _without_comments(str(group)).strip()) for group in _all(text)}
    for part, _, wanted in _grouped_parts(match):
        inside = text[part.start : part.end]
        if (wanted, _without_comments(inside).strip()) not in found:
            raise Violation(
                "groups: a comment prevents a group",
                f"no {wanted} for {inside!r} in {text!r}",
                facts=Grouped(wanted, inside),
            )


def _require_kinds(text: str) -> None:
    """Check the statement type and token types: upper-case words are keywords, the others names."""
    (statement,) = sqlparse.parse(text)
    verb = _without_comments(text).split(maxsplit=1)[0]
    if statement.get_type() != verb:
        raise Violation(
            f"groups: get_type does not return {verb}",
            key=f"groups: get_type does not answer {verb}",
            expected=verb,
            actual=statement.get_type(),
            facts=Answer("Statement", text, "get_type", verb),
        )
    for token in statement.flatten():
        word = token.value.split(maxsplit=1)[0] if token.value.strip() else ""
        if word.islower() and word.isidentifier() and token.ttype not in tokens.Name:
            raise Violation(
                "groups: a name is not tokenized as a name",
                f"{word!r} is {token.ttype} in {text!r}",
                key="groups: a name is none",
                facts=Named(word, is_name=True),
            )
        if word.isupper() and word.isalpha() and token.ttype in (tokens.Name, tokens.Error):
            raise Violation(
                f"groups: the keyword {word} is tokenized as a name",
                repr(text),
                key=f"groups: {word} is taken for a name",
                facts=Named(word, is_name=False),
            )


def _all(text: str) -> Iterator[Any]:
    waiting = list(sqlparse.parse(text))
    while waiting:
        group = waiting.pop()
        if group.is_group:
            waiting += group.tokens
            yield group


def _parts(match: Match, above: str) -> Iterator[tuple[Match, str]]:
    """Yield all parts, innermost first, each with the enclosing rule that forms a group."""
    for part in match.parts:
        yield from _parts(part, part.rule if part.rule in CLASSES else above)
        yield part, above


def _describe(part: Match, text: str) -> str:
    """Describe a part by its rule and, if it has one, its operator."""
    for inner in part.parts:
        if inner.rule in ("operator", "compared"):
            return f"{part.rule} by {' '.join(text[inner.start : inner.end].split())}"
    return part.rule


def _require_answers(part: Match, group: Any, text: str) -> None:
    inner = {below.rule: text[below.start : below.end] for below in part.parts}
    inside = text[part.start : part.end]
    answer: object
    match part.rule:
        case "aliased":
            answer = group.get_alias()
            wanted = inside.split()[-1]
        case "ordered":
            answer = group.get_ordering()
            wanted = " ".join(inside.split()[1:])
        case "cast":
            answer = group.get_typecast()
            wanted = inner["type"]
        case "comparison":
            answer = f"{group.left} {group.right}"
            wanted = f"{inner['left']} {inner['right']}"
        case "function":
            answer = group.get_name()
            wanted = inside.partition("(")[0]
        case "over":
            answer = str(group.get_window())
            wanted = inside[inside.index("OVER") + 4 :].strip()
        case "case":
            count = inside.count("WHEN") + inside.count("ELSE") - _nested(part, text)
            answer = str(len(group.get_cases(skip_ws=True)))
            wanted = str(count)
        case "identifier_list" | "ordered_list":
            count = len(part.parts)
            answer = str(len(list(group.get_identifiers())))
            wanted = str(count)
        case _:
            return
    if answer != wanted:
        is_count = part.rule in _COUNTED
        raise Violation(
            f"groups: an accessor of the {part.rule} group returns a wrong result",
            repr(inside),
            key=f"groups: a {part.rule} answers otherwise",
            expected=wanted,
            actual=answer,
            facts=Answer(
                CLASSES[part.rule],
                inside,
                _ACCESSORS[part.rule],
                int(wanted) if is_count else wanted,
            ),
        )


def _nested(part: Match, text: str) -> int:
    """Count the branches of the CASE expressions nested in a CASE expression."""
    return sum(
        text[below.start : below.end].count(word)
        for below in part.walk()
        if below is not part and below.rule == "case"
        for word in ("WHEN", "ELSE")
    )
