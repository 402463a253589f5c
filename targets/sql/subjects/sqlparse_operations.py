"""The operations of sqlparse, including lexing, parsing and walking the tree.

sqlparse documents SQLParseError for input that is too deep or too long, and for invalid options. It
must preserve its input: only whitespace may be lost between statements or in the tree.
"""

from __future__ import annotations

import io
import re
from collections.abc import Iterable
from typing import Any, Final

import sqlparse
from sqlparse import lexer, tokens
from sqlparse.exceptions import SQLParseError

from fuzzfarm.targets.sql.checks.expectations import Answer, Demand, Grouped
from fuzzfarm.targets.sql.checks.recursion_limit import little_room
from fuzzfarm.targets.sql.checks.scan import OPERATOR, WORD, Piece, is_plain, scan
from fuzzfarm.targets.sql.inputs.groupings import match
from fuzzfarm.targets.sql.interface import Choices, Knowing, Operation
from fuzzfarm.targets.sql.subjects.sqlparse_format import format_, misuse
from fuzzfarm.targets.sql.subjects.sqlparse_groups import groups
from fuzzfarm.targets.sql.subjects.sqlparse_split import is_certain, split
from fuzzfarm.targets.toolkit.oracles import Violation

ROOM: Final = 150
"""The stack frames allowed for parsing. sqlparse needs 113 for its limit of 100 nesting levels."""
_TYPES: Final = frozenset({"SELECT", "INSERT", "UPDATE", "DELETE", "DROP", "ALTER"})
_BLOCKS: Final = frozenset(("case", "begin", "if", "for", "foreach", "loop", "while", "end"))
_DOTTED: Final = re.compile(r"[a-z]\w*(?:\.[a-z]\w*)+")
_NAME: Final = r"(?:[abct]|x_1|id|users)"
_ITEM: Final = (
    rf"(?:{_NAME}(?:\.{_NAME})?|[1-9]\d*|foo\({_NAME}?\)|count\(\*\)|{_NAME}::INT"
    rf"|CASE WHEN {_NAME} = 1 THEN {_NAME} END|CAST\({_NAME} AS INT\))(?: (?:AS )?{_NAME})?"
)
_LIST: Final = re.compile(rf"SELECT ({_ITEM}(?:, {_ITEM})+) FROM {_NAME}\b")
_ALIASED: Final = re.compile(rf"{_NAME}(?:\.{_NAME})? (?:AS |as )?({_NAME})")
_ARGUMENT: Final = r"\s*(?:[abct]|[1-9]\d*|'[a-z]*'|(?:DATE|TIMESTAMP) '[\d-]*'|[abct]\.[abct])\s*"
_CALL: Final = re.compile(rf"foo\({_ARGUMENT}(?:,{_ARGUMENT})*\)")


def operations() -> dict[str, Operation]:
    """Return the operations by name. `format` is first, because it exercises all the others."""
    return {
        "format": format_,
        "split": Knowing(split, is_certain),
        "walk": walk,
        "parse": parse,
        "lex": lex,
        "groups": Knowing(groups, lambda text: match(text) is not None),
        "misuse": misuse,
    }


def lex(text: str, _choices: Choices) -> None:
    """Check that the lexer's tokens join to the text."""
    if "".join(value for _, value in lexer.tokenize(text)) != text:
        raise Violation(
            "total: the tokens of sqlparse do not join to the text",
            expected=text,
            actual="".join(value for _, value in lexer.tokenize(text)),
            facts=Demand.WHOLE_IN_TOKENS,
        )


def parse(text: str, _choices: Choices) -> None:
    """Check that the parsed statements join to the text, except for trailing whitespace."""
    _parsed(text)


def _parsed(text: str) -> tuple[Any, ...]:
    try:
        with little_room(ROOM):
            statements: tuple[Any, ...] = sqlparse.parse(text)
    except SQLParseError:
        return ()
    joined = "".join(map(str, statements))
    if not text.startswith(joined) or text[len(joined) :].strip():
        raise Violation(
            "total: the statements of sqlparse.parse do not join to the text",
            expected=text,
            actual=joined,
            facts=Demand.WHOLE_IN_STATEMENTS,
        )
    return statements


def walk(text: str, choices: Choices) -> None:
    """Call every documented accessor on every token of the tree, and check the results."""
    statements = _parsed(text)
    nested = _is_nested(text)
    for statement in statements:
        _require_type(statement)
        _require_list(statement)
        if statement.get_type() is None:
            raise Violation(
                "total: get_type returns None",
                key="total: get_type answers nothing",
                facts=Demand.SOME_TYPE,
            )
        for token in _all(statement):
            _ask(token, choices)
            if token.has_ancestor(statement) != (token is not statement):
                raise Violation(
                    "total: has_ancestor is wrong about a token's statement",
                    key="total: has_ancestor does not know the statement of a token",
                    facts=Demand.ANCESTORS,
                )
            if nested and token.is_group:
                _require_grouped(token)
        if choices.flag():
            statement._pprint_tree(f=io.StringIO())
            statement.get_token_at_offset(len(str(statement)) // 2)
    # This comes last, because it fails for most functions and would hide other bugs.
    for statement in statements:
        for token in _all(statement):
            if hasattr(token, "get_window"):
                token.get_window()


def _is_nested(text: str) -> bool:
    """Return whether the parentheses are balanced and the text has no block keywords."""
    depth = 0
    if not is_plain(text):
        return False
    for piece in scan(text):
        if piece.kind == WORD and piece.text.lower() in _BLOCKS:
            return False
        depth += {"(": 1, ")": -1}.get(piece.text, 0)
        if depth < 0:
            return False
    return depth == 0


def _require_grouped(group: Any) -> None:
    """Raise Violation if a group directly contains a `(` that is not its own as a Parenthesis."""
    own = 1 if type(group).__name__ == "Parenthesis" else 0
    opened = sum(token.ttype is tokens.Punctuation and token.value == "(" for token in group.tokens)
    if opened > own:
        raise Violation(
            "total: balanced parentheses are not grouped as a Parenthesis",
            key="total: a bracket is closed, but no Parenthesis",
            facts=Demand.PARENTHESES,
        )


def _all(statement: Any) -> Iterable[Any]:
    """Yield every token of the tree, and check its parent links and that the leaves join up."""
    waiting = [statement]
    leaves: list[str] = []
    while waiting:
        token = waiting.pop()
        if token.is_group:
            waiting += reversed(token.tokens)
            if any(child.parent is not token for child in token.tokens):
                raise Violation(
                    "total: a token in sqlparse's tree has the wrong parent",
                    key="total: a token in the tree of sqlparse has another parent",
                    facts=Demand.PARENTS,
                )
        else:
            leaves.append(token.value)
        yield token
    if "".join(leaves) != str(statement):
        raise Violation(
            "total: the leaves of a statement do not join to it",
            expected=str(statement),
            actual="".join(leaves),
            facts=Demand.WHOLE_IN_LEAVES,
        )


def _ask(token: Any, choices: Choices) -> None:
    if not token.is_group:
        token.match(tokens.Keyword, ["SELECT", "FROM"])
        return
    token.get_name()
    token.get_alias()
    token.get_real_name()
    token.get_parent_name()
    token.has_alias()
    list(token.get_sublists())
    first = token.token_first(skip_cm=True)
    if first is not None:
        index = token.token_index(first)
        token.token_next(index, skip_cm=True)
        token.token_prev(index)
    _ask_special(token, choices)


def _ask_special(token: Any, choices: Choices) -> None:
    match type(token).__name__:
        case "Identifier":
            token.is_wildcard()
            token.get_typecast()
            token.get_ordering()
            list(token.get_array_indices())
            _require_names(token)
        case "IdentifierList":
            list(token.get_identifiers())
        case "Function":
            _require_arguments(token)
        case "Case":
            token.get_cases(skip_ws=choices.flag())
        case "Comparison":
            str(token.left), str(token.right)
        case "Comment":
            token.is_multiline()


def _require_type(statement: Any) -> None:
    """Check that `get_type` returns the verb of a statement that starts with a verb and a word."""
    pieces = [piece for piece in scan(str(statement)[:200]) if not piece.text.isspace()][:2]
    if len(pieces) < 2 or not (pieces[0].kind == WORD and _is_operand(pieces[1])):
        return
    verb = pieces[0].text.upper()
    found = statement.get_type()
    if verb in _TYPES and verb.isascii() and found != verb:
        raise Violation(
            "total: get_type is not the verb of the statement",
            expected=verb,
            actual=found,
            facts=Answer("Statement", str(statement), "get_type", verb),
        )


def _require_list(statement: Any) -> None:
    """Check that a leading list of simple columns has one identifier per column."""
    listed = _LIST.match(str(statement))
    if listed is None:
        return
    columns = listed[1].split(", ")
    lists = [token for token in statement.tokens if type(token).__name__ == "IdentifierList"]
    if not lists or str(lists[0]).strip() != listed[1]:
        raise Violation(
            "total: a list of columns is not grouped as an IdentifierList",
            listed[1],
            key="total: a list of columns is no IdentifierList",
            facts=Grouped("IdentifierList", listed[1]),
        )
    if len(list(lists[0].get_identifiers())) != len(columns):
        raise Violation(
            "total: get_identifiers returns the wrong number of columns",
            listed[1],
            key="total: get_identifiers finds another number of columns",
            expected=len(columns),
            actual=len(list(lists[0].get_identifiers())),
            facts=Answer("IdentifierList", listed[1], "get_identifiers", len(columns)),
        )


def _is_operand(piece: Piece) -> bool:
    return piece.kind == WORD or (piece.kind == OPERATOR and piece.text == "*")


def _require_names(identifier: Any) -> None:
    """Check that the alias is the last word, and the real name is the last dotted component."""
    text = str(identifier)
    aliased = _ALIASED.fullmatch(text)
    if aliased and identifier.get_alias() != aliased[1]:
        raise Violation(
            "total: get_alias is not the alias",
            text,
            expected=aliased[1],
            actual=identifier.get_alias(),
            facts=Answer("Identifier", text, "get_alias", aliased[1]),
        )
    if _DOTTED.fullmatch(text):
        name = identifier.get_real_name()
        _, _, last = text.rpartition(".")
        if name != last:
            raise Violation(
                "total: get_real_name is not the last of the names",
                text,
                expected=last,
                actual=name,
                facts=Answer("Identifier", text, "get_real_name", last),
            )


def _require_arguments(function: Any) -> None:
    found = list(function.get_parameters())
    text = str(function)
    if _CALL.fullmatch(text) and len(found) != text.count(",") + 1:
        raise Violation(
            "total: get_parameters returns the wrong number of arguments",
            text,
            key="total: get_parameters finds another number of arguments",
            expected=text.count(",") + 1,
            actual=len(found),
            facts=Answer("Function", text, "get_parameters", text.count(",") + 1),
        )
