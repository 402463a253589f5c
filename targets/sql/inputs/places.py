"""Finds the values, lists and tables of a valid statement of any vendor, and changes one at a time.

A statement has no such places if dialects split it into different tokens.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.sql.inputs.owed_pairs import LENGTH, NUMBER, QUERY, STRING, TABLE
from fuzzfarm.targets.sql.inputs.pairs import AS_BEFORE, NUMBER_MARKER, WORD_MARKER, Claim, Pair

_TOKEN: Final = re.compile(
    r"""(?P<gap>\s+|--[^\n]*|/\*.*?\*/)
    | (?P<value>e'(?:[^'\\]|\\.|'')*+' | q'[\[{].*?[]}]'
        | (?:[bnqrx]|rb|u&|_\w+)?'(?:[^'\\]|'')*+(?:'|\Z)
        | (?P<tag>\$(?:[a-z]\w*)?\$).*?(?P=tag)
        | (?:0x[\da-f]+|0b[01]+|(?:\d+\.?\d*|(?<!\w)\.\d+)(?:e[+-]?\d+)?)(?![\w.]))
    | (?P<placeholder>\?|%s|%\(\w+\)s|[:$@]\w+|null\b)
    | (?P<name>"[^"'\\]*"|`[^`"'\\]*`|\[[a-z][\w .]*\]|\w[\w$]*)
    | (?P<sign>::|->>?|=>|[<>!]=|<>|\|\||[^'"`\\\#])
    | (?P<unclear>.)""",
    re.VERBOSE | re.DOTALL | re.IGNORECASE,
)
_KINDS: Final = {
    r"'(?:[^']|'')*'": STRING,
    r"'.*": "an unclosed string",
    r"\$.*": "a dollar-quoted string",
    r".*'": "a prefixed string",
    r"0[xb].*": "a hexadecimal or binary number",
    r".*": NUMBER,
}
_OPERATORS: Final = frozenset(
    "= < > <= >= <> != + - * / || like ilike between and or select when then else".split()  # noqa: SIM905
)
_OPTIONS: Final = re.compile("limit|offset|fetch|top|settings|options?|(?:table)?sample|with|for")
"""The clauses whose numbers a normalizer may keep on purpose."""
_CLAUSES: Final = re.compile(
    f"select|from|where|having|on|set|values|returning|by|when|then|else|{_OPTIONS.pattern}"
)
_BEFORE_NAME: Final = ("as", "->", "->>", "zone", "escape", "collate", "interval")
"""The tokens after which a string is a name, a key or a unit."""
_DATE: Final = "a date"
_BEFORE_DATE: Final = ("date", "time", "timestamp")
_SYMBOLS: Final = {
    "in": "I", "values": "V", "cast": "C", "as": "A", "::": ":", "select": "S", "delete": "S",
    "from": "F", "join": "J", "into": "T", "update": "T",
}  # fmt: skip
_TYPE: Final = r"n(?: *(?:n|\.|\(v(?:, *v)?\)|\[\]))*+"
_ITEM: Final = rf" *(?:[-+]?v(?::{_TYPE})?|C\(v A {_TYPE}\)) *"
_ROW: Final = rf"\({_ITEM}(?:,{_ITEM})*+\)"
_LIST: Final = re.compile(rf"I *\(({_ITEM}(?:,{_ITEM})*+)\)|V *({_ROW}(?: *, *{_ROW})*+)")
_TABLE: Final = re.compile(r"(?:S(?:[^SF()]|\([^S()]*\))*+F|^ *T|^ *n +T|J) +(?:n\.)*(n)(?![.(])")
"""The patterns for an outline, which has one symbol for each token."""
ON_ROWS: Final = re.compile(r"(?i)[\s(]*(?:select|with|insert|replace|update|delete|merge)\b")


class Value(NamedTuple):
    """A literal, with the text around it."""

    before: str
    text: str
    after: str
    kind: str
    clause: str
    is_operand: bool
    """Whether it is certainly data. A function's argument may be a format or a path."""

    def replaced(self, literal: str) -> str:
        """Return the statement with another literal in this place."""
        return self.before + literal + self.after

    def in_plain_query(self) -> Value:
        """Return the same literal in the simplest comparison."""
        before = QUERY.format("b = DATE " if self.kind == _DATE else "b = ")
        return Value(before, self.text, "", self.kind, "where", self.kind != _DATE)

    def pair(self, promise: str = AS_BEFORE) -> Pair:
        """Return the statement, and the same one with a marker in this literal."""
        place = "" if self.clause in ("", "where") else f" after {self.clause.upper()}"
        first, second = map(self.replaced, (self.text, marked(self.text, self.kind)))
        return Pair(first, second, Claim.HIDDEN, self.kind + place, promise)


def marked(literal: str, kind: str) -> str:
    """Return a literal of the same form with other data, which is a marker if the form allows it.

    >>> marked("$a$it's$a$", "a dollar-quoted string")
    "$a$zqvjx'zqvjx$a$"
    """
    if literal.lower().startswith(("b'", "0b")):
        return f"{literal[:2]}1{literal[2:]}"
    if literal.lower().startswith(("x'", "0x")):
        return f"{literal[:2]}0{NUMBER_MARKER}{literal[2:]}"
    if kind == NUMBER:
        return re.sub(r"\d+", NUMBER_MARKER, literal, count=1)
    if kind == _DATE:
        return re.sub("[2-9]", "1", literal)
    parts = re.fullmatch(r"(?s)(\$\w*\$|.*?')(.*?)(\1|'?)", literal)
    assert parts is not None, "every other literal has quotes"
    content, count = re.subn(r"(\\.)|\w+", lambda run: run[1] or WORD_MARKER, parts[2])
    return parts[1] + content + ("" if count else WORD_MARKER) + parts[3]


def _tokens(text: str) -> list[re.Match[str]]:
    tokens = [*_TOKEN.finditer(text)]
    return [] if any(token["unclear"] for token in tokens) else tokens


def values(text: str) -> Iterator[Value]:
    """Yield the literals that are data, unlike those of `VARCHAR(10)` or `ORDER BY 1`."""
    previous = ""
    clauses = [""]
    in_list = [False]
    for token in _tokens(text):
        word = token[0].lower()
        if token["value"]:
            kind = next(name for form, name in _KINDS.items() if re.fullmatch(form, word, re.S))
            is_operand = previous in _OPERATORS or (in_list[-1] and previous in ("(", ","))
            is_operand &= not _OPTIONS.fullmatch(clauses[-1])
            if is_operand or (kind.endswith("string") and previous not in _BEFORE_NAME):
                kind = _DATE if previous in _BEFORE_DATE else kind
                before, after = text[: token.start()], text[token.end() :]
                yield Value(before, token[0], after, kind, clauses[-1], is_operand)
        elif word == "(":
            is_row = clauses[-1] == "values" and len(clauses) == 1
            in_list.append(previous in ("in", "values") or is_row)
            clauses.append("in" if previous == "in" else clauses[-1])
        elif word == ")" and len(clauses) > 1:
            del clauses[-1], in_list[-1]
        elif _CLAUSES.fullmatch(word):
            clauses[-1], in_list[-1] = word, False
        if not token["gap"]:
            previous = word


def value_of(pair: Pair) -> Value:
    """Return the literal in which the statements of a pair from `Value.pair` differ."""
    both = zip(values(pair.first), values(pair.second), strict=False)
    return next(value for value, other in both if value.text != other.text)


def _symbol(token: re.Match[str]) -> str:
    usual = {"gap": " ", "value": "v", "placeholder": "v", "name": "n"}
    return _SYMBOLS.get(token[0].lower()) or usual.get(str(token.lastgroup), token[0][0])


def _spans(pattern: re.Pattern[str], text: str) -> Iterator[tuple[int, int]]:
    """Yield the part of a statement that each match of a pattern in its outline captures."""
    tokens = _tokens(text)
    for found in pattern.finditer("".join(map(_symbol, tokens))):
        start, end = found.span(found.lastindex or 0)
        yield tokens[start].start(), tokens[end - 1].end()


def with_longer_lists(text: str, times: int = 2) -> Iterator[str]:
    """Yield a statement with the items repeated, for each list of constants or of rows."""
    for start, end in _spans(_LIST, text):
        yield text[:start] + ", ".join([text[start:end]] * times) + text[end:]


def _with_other_tables(text: str) -> Iterator[str]:
    """Yield a statement with all tables renamed, as a digest may name any one, and then joins."""
    # Double quotes enclose a string in some dialects.
    starts = [start for start, _ in _spans(_TABLE, text) if text[start] != '"']
    joined = ([start] for start in starts if text[:start].rstrip().lower().endswith("join"))
    for renamed in (starts, *joined):
        other = text
        for start in reversed(renamed):
            at = start + (text[start] in "`[")
            other = f"{other[:at]}u{other[at:]}"
        yield other


def pairs_of(text: str) -> Iterator[Pair]:
    """Yield the pairs that a version must get right if the version before it did."""
    pairs = [value.pair() for value in values(text)]
    pairs += (Pair(text, other, Claim.SAME, LENGTH, AS_BEFORE) for other in with_longer_lists(text))
    if ON_ROWS.match(text):
        others = _with_other_tables(text)
        pairs += (Pair(text, other, Claim.DIFFERENT, TABLE, AS_BEFORE) for other in others)
    return (pair for pair in pairs if pair.first != pair.second)
