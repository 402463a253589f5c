"""Changes the tokens of a statement that may be invalid, and compares the digests.

A statement is first written plainly: each literal and comment holds a marker, and whitespace is one
space. A value must not show in that digest. The input's own literals must then give the same
digest. So must its comments and whitespace, if the normalizer ignores plain ones.
"""

from __future__ import annotations

import dataclasses
import itertools
import re
import zlib
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.targets.sql.checks import claims, portable_statements, rules
from fuzzfarm.targets.sql.checks.expectations import Digests
from fuzzfarm.targets.sql.checks.portable_statements import Token, TokenKind
from fuzzfarm.targets.sql.inputs.owed_pairs import TABLE
from fuzzfarm.targets.sql.inputs.pairs import Claim, Pair
from fuzzfarm.targets.sql.interface import CASE, COMMENTS, LIST_LENGTH, WHITESPACE, Digest, Features
from fuzzfarm.targets.toolkit.contracts import REJECTED
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import Rule

_VERBS: Final = frozenset(("select", "insert", "update", "delete"))
"""Other statements have numbers that are no values, as in `VARCHAR(10)`."""
_BEFORE_VALUE: Final = frozenset(("=", "<", ">", "<=", ">=", "<>", "like", "between", "select"))
_BEFORE_QUERY: Final = frozenset(("", "(", "union"))
_KEYWORDS: Final = frozenset((*_VERBS, "from", "where", "and", "or", "set", "into"))
_QUERY: Final = portable_statements.tokens("SELECT a FROM t WHERE b = ", "")
"""The tokens that any one literal makes a valid statement."""
_LITERALS: Final = (TokenKind.STRING, TokenKind.NUMBER)
_TABLES: Final = Pair(
    "SELECT a FROM t WHERE b = 1", "SELECT a FROM tx WHERE b = 1", Claim.DIFFERENT, TABLE
)
_FIRST_NUMBER: Final = 7316500
"""The plain form of a number, to which its position is added so that each is unique."""
_FEW_CHANGES: Final = 4
"""The number of names and operators up to which each is changed. Of more, only one is."""
_NAME: Final = re.compile(r"[a-z][0-9]*")
"""The words that cannot be keywords."""


class _Statement:
    """A statement with the digest of its plain form."""

    def __init__(self, tokens: list[Token], digest: Digest) -> None:
        self.tokens = tokens
        self._digest = digest
        self.plain = [_plain(token, index) for index, token in enumerate(tokens)]
        self.text = "".join(self.plain)
        note("sent", self.text)
        self.expected = digest(self.text)

    def digest_with(self, changes: Mapping[int, str]) -> tuple[str, str | None]:
        """Return the plain form with some tokens replaced, and its digest."""
        text = "".join(changes.get(index, plain) for index, plain in enumerate(self.plain))
        if text == self.text:
            return text, self.expected
        note("sent", text)
        return text, self._digest(text)

    def ignores(self, changes: Mapping[int, str]) -> bool:
        """Return whether the changes leave the digest as it is."""
        _, digest = self.digest_with(changes)
        return digest == self.expected

    def require_same(self, rule: Rule, what: str, changes: Mapping[int, str]) -> None:
        """Raise Violation if the changes give another digest. A parser may reject them."""
        text, digest = self.digest_with(changes)
        if text == self.text:
            return
        if digest is None:
            rule.excuse(REJECTED)
            return
        with rule:
            if digest != self.expected:
                claim = Claim.HIDDEN if rule is rules.HIDES_LITERALS else Claim.SAME
                raise Violation(
                    f"the digest depends on {what}",
                    "the first and the last statement differ in nothing else",
                    expected=self.expected,
                    actual=digest,
                    check="literals",
                    owed=self.compared(text, digest, claim, what),
                )

    def compared(self, text: str, digest: str | None, claim: Claim, what: str) -> Digests:
        """Return the digests for a claim about the plain form and another text."""
        return Digests(Pair(self.text, text, claim, what), str(self.expected), digest)

    def indexes(self, kind: TokenKind) -> list[int]:
        """Return the positions of the tokens of a kind."""
        return [index for index, token in enumerate(self.tokens) if token.kind is kind]

    def own(self, indexes: list[int]) -> dict[int, str]:
        """Return the changes that bring back the input's own tokens."""
        return {index: self.tokens[index].text for index in indexes}


def require(text: str, digest: Digest, features: Features) -> None:
    """Raise Violation if the digest of a statement like `text` depends on the wrong things."""
    tokens = portable_statements.in_dialect(text, features.dialect)
    meaning = [token for token in tokens if token.kind not in (TokenKind.BLANK, TokenKind.COMMENT)]
    if not meaning or meaning[0].text.lower() not in _VERBS:
        tokens = [*_QUERY, *tokens]
    statement = _Statement(tokens, digest)
    if statement.expected is not None and statement.expected.split() == statement.text.split():
        # A parser may return what it cannot parse, so the literal moves to a valid statement.
        rules.HIDES_LITERALS.excuse("may-be-invalid")
        literals = [token for token in tokens if token.kind in _LITERALS]
        tokens = [*_QUERY, literals[-1] if literals else Token(TokenKind.WORD, "c")]
        statement = _Statement(tokens, digest)
    if statement.expected is None:
        rules.HIDES_LITERALS.excuse(REJECTED)
        return
    values = list(_values(tokens))
    for kind in _LITERALS:
        with rules.HIDES_LITERALS:
            _require_hidden(statement, kind, [at for at in values if tokens[at].kind is kind])
    _require_layout(statement, features)
    if LIST_LENGTH in features.ignores:
        _require_folded(statement, values)
    if _may_lose_table(statement):  # only a valid statement can show whether that is a bug
        claims.require(_TABLES, digest, features)
    if features.keeps_names:
        _require_names(statement)


def _plain(token: Token, index: int) -> str:
    match token.kind:
        case TokenKind.STRING:
            return f"'{_marker(index)}'"
        case TokenKind.NUMBER:
            return str(_FIRST_NUMBER + index)
        case TokenKind.COMMENT:
            return f"/* {_marker(index)} */"
        case TokenKind.BLANK:
            return " "
    return token.text


def _marker(index: int) -> str:
    high, low = divmod(index, 26)
    return f"zqv{chr(ord('a') + high)}{chr(ord('a') + low)}jx"


def _values(tokens: list[Token]) -> Iterator[int]:
    """Yield the positions of the literals that are values, unlike the 1 of `ORDER BY 1`."""
    before = ""
    lists = list[bool]()
    was_list = False
    for index, token in enumerate(tokens):
        if token.kind in (TokenKind.BLANK, TokenKind.COMMENT):
            continue
        is_item = lists[-1:] == [True] and before in ("(", ",")
        if token.kind in _LITERALS and (is_item or before in _BEFORE_VALUE):
            yield index
        elif token.text == "(":
            lists.append(before in ("in", "values") or (was_list and before == ","))
        if token.text != ",":
            was_list = token.text == ")" and bool(lists) and lists.pop()
        # Elsewhere, a lenient parser takes SELECT for a column, and a string for its alias.
        is_misplaced = token.text.lower() == "select" and before not in _BEFORE_QUERY
        before = "name" if is_misplaced else token.text.lower()


def _require_hidden(statement: _Statement, kind: TokenKind, indexes: list[int]) -> None:
    """Raise Violation if a value shows in the digest, or if the input's own value changes it."""
    for index in indexes:
        value = statement.plain[index].strip("'")
        # The search can learn a marker from comparisons, and use it as a name.
        is_unique = statement.text.lower().count(value) == 1
        if is_unique and value in str(statement.expected).lower():
            # A clause that the normalizer skips reveals both kinds, and is one bug.
            other_kind = TokenKind.NUMBER if kind is TokenKind.STRING else TokenKind.STRING
            other = _plain(Token(other_kind, ""), index)
            _, swapped = statement.digest_with({index: other})
            reveals_both = other.strip("'") in str(swapped).lower()
            digests = statement.compared(statement.text, None, Claim.HIDDEN, kind.value)
            raise Violation(
                f"the digest reveals {'a value' if reveals_both else kind.value}",
                statement.plain[index],
                actual=statement.expected,
                check="literals",
                owed=dataclasses.replace(digests, shown=statement.plain[index]),
            )
    statement.require_same(rules.HIDES_LITERALS, kind.value, statement.own(indexes))


def _require_layout(statement: _Statement, features: Features) -> None:
    """Check comments, whitespace and case as declared, or as far as plain ones are ignored."""
    comments = statement.indexes(TokenKind.COMMENT)
    blanks = statement.indexes(TokenKind.BLANK)
    comment = TokenKind.COMMENT.value
    blank = TokenKind.BLANK.value
    # Dropping a line comment may leave another amount of whitespace than a block comment.
    if statement.ignores(dict.fromkeys(comments, "-- other\n")):
        statement.require_same(rules.SAME_LAYOUT, comment, statement.own(comments))
    if COMMENTS in features.ignores:
        others = dict.fromkeys(comments, "/* other */")
        statement.require_same(rules.IGNORES_COMMENTS, comment, others)
        if WHITESPACE in features.ignores:
            statement.require_same(rules.IGNORES_LINE_COMMENTS, comment, statement.own(comments))
    if WHITESPACE in features.ignores:
        statement.require_same(rules.IGNORES_WHITESPACE, blank, statement.own(blanks))
    elif statement.ignores(dict.fromkeys(blanks, " \t\n")):
        statement.require_same(rules.SAME_LAYOUT, blank, statement.own(blanks))
    if CASE in features.ignores:
        words = statement.own(statement.indexes(TokenKind.WORD))
        keywords = {at: word.swapcase() for at, word in words.items() if word.lower() in _KEYWORDS}
        statement.require_same(rules.IGNORES_CASE, "the case of a keyword", keywords)


def _require_folded(statement: _Statement, values: list[int]) -> None:
    """Raise Violation if one more value in a list after IN changes the digest."""
    shape = "".join(
        _symbol(token, is_value=index in values) for index, token in enumerate(statement.tokens)
    )
    if found := re.search(r"I *\( *\?(?: *, *\?)* *\)", shape):
        index = values[shape[: found.end()].count("?") - 1]
        longer = f"{statement.plain[index]}, {statement.plain[index]}"
        statement.require_same(rules.IGNORES_LIST_LENGTH, "the length of a list", {index: longer})


def _symbol(token: Token, *, is_value: bool) -> str:
    """Return the stand-in for a token in the outline in which a pattern looks for a list."""
    if is_value:
        return "?"
    if token.kind is TokenKind.SIGN:
        return token.text.lower()
    if token.kind is TokenKind.BLANK:
        return " "
    return "I" if token.text.lower() == "in" else "x"


def _may_lose_table(statement: _Statement) -> bool:
    """Return whether a word after FROM is missing from the digest."""
    words = [token.text.lower() for token in statement.tokens if token.kind is TokenKind.WORD]
    shown = re.findall(r"\w+", str(statement.expected).lower())
    return any(word == "from" and name not in shown for word, name in itertools.pairwise(words))


def _require_names(statement: _Statement) -> None:
    """Raise Violation if a statement with another name or operator has the same digest."""
    changes: list[tuple[str, int, str]] = []
    for index, token in enumerate(statement.tokens):
        if token.kind is TokenKind.WORD and _NAME.fullmatch(token.text):
            changes.append(("a name", index, f"{token.text}7"))
        elif token.kind is TokenKind.NAME:
            changes.append(("a name", index, f"{token.text[:-1]}7{token.text[-1]}"))
        elif token.text in ("=", "<", ">"):
            changes.append((TokenKind.SIGN.value, index, "<" if token.text == ">" else ">"))
    if len(changes) > _FEW_CHANGES:
        changes = [changes[zlib.crc32(statement.text.encode()) % len(changes)]]
    for what, index, other in changes:
        text, digest = statement.digest_with({index: other})
        with rules.KEEPS_NAMES:
            if digest == statement.expected:
                raise Violation(
                    f"the digest ignores {what}",
                    f"{statement.text!r} and {text!r} both give {digest!r}",
                    check="literals",
                    owed=statement.compared(text, digest, Claim.DIFFERENT, what),
                )
