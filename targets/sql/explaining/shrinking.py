"""Shrinks the statements of a failure, which stay valid SQL if they were.

The minimizer cannot do that for a generated pair, because any edit of the input voids its claim.
"""

from __future__ import annotations

import difflib
import itertools
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.reduction import Reduction, if_failing, replaced
from fuzzfarm.targets.sql.checks.lexing import LITERALS, Lexer
from fuzzfarm.targets.sql.checks.portable_statements import Token, TokenKind
from fuzzfarm.targets.sql.explaining import validity

SECRET: Final = "secret"
SECRET_NUMBER: Final = "12345"
MOST_TOKENS: Final = 400
BUDGET: Final = 2000
CALL_COST: Final = 5
"""The cost of a candidate that is sent, in addition to 1 for looking at it."""
MOST_VALUES: Final = 8
LONGEST_SPAN: Final = 16
"""The number of tokens up to which every span is dropped. Longer ones are halves and quarters."""
CLAUSES: Final = frozenset(
    ("select", "from", "where", "having", "on", "by", "set", "values", "limit", "default")
)
_BARE: Final = re.compile(
    r"\b(?:where|having|on|when|and|or|by|check \() (?:\( )*\w+(?: \))*"
    r"(?:$| (?:;|,|\)|then|and|or|order|group|union)(?!\w))"
)
"""A condition without an operator. It is valid, but nobody writes it."""
_ENCLOSED: Final = re.compile(
    r"""(\w?'|["`]|\$\w*\$|/\*\+? ?|-- ?|\# ?)(.*?)((?:['"`]|\$\w*\$| ?\*/|\n)?)""", re.DOTALL
)
_UNIT: Final = re.compile(rf"""{SECRET}|''|""|\\.|\r\n|.""", re.DOTALL)
_COMPARISONS: Final = ("<", ">", "<=", ">=", "<>", "!=", "like")

Slot = tuple[str, ...]
"""The text at one position of each statement."""
Slots = tuple[Slot, ...]


def shrunk(texts: Sequence[str], lexer: Lexer, fails: Callable[..., bool]) -> tuple[str, ...]:
    """Return smaller statements for which `fails` holds. It gets one statement or two."""
    tokens = [lexer.tokens(text) for text in texts]
    if max(map(len, tokens)) > MOST_TOKENS:
        return tuple(texts)
    slots = _Search(tuple(_aligned(tokens)), lexer, fails).run()
    return _joined(slots) or ("",) * len(texts)


def _aligned(tokens: list[list[Token]]) -> list[Slot]:
    columns = [[token.text for token in statement] for statement in tokens]
    if len(set(map(len, columns))) == 1:
        return list(zip(*columns, strict=True))
    first, second = columns
    slots: list[Slot] = []
    for tag, start, end, other_start, other_end in difflib.SequenceMatcher(
        None, first, second, autojunk=False
    ).get_opcodes():
        if tag == "equal":
            slots += ((text, text) for text in first[start:end])
        else:
            slots.append(("".join(first[start:end]), "".join(second[other_start:other_end])))
    return slots


def _joined(slots: Sequence[Slot]) -> tuple[str, ...]:
    return tuple(map("".join, zip(*slots, strict=True)))


class _Search:
    """The simpler statements to try, and the conditions that they must meet."""

    def __init__(self, slots: Slots, lexer: Lexer, fails: Callable[..., bool]) -> None:
        self._lexer = lexer
        self._fails = fails
        self._count = len(slots[0]) if slots else 1
        self._tokens = [lexer.tokens(text) for text in _joined(slots)]
        self._is_valid = all(map(validity.is_valid, self._tokens))
        self._reduction = Reduction(slots, if_failing(self._still_fails), BUDGET)

    def run(self) -> Slots:
        """Return the smallest statements."""
        reduction = self._reduction
        reduction.accepts_any(self._with_plain_conditions(reduction.case))
        return reduction.run(
            self._without_spans, _unwrapped, self._with_simpler_token, resumes=True
        )

    def _with_plain_conditions(self, slots: Slots) -> Iterator[Slots]:
        """Yield the statements that end with a comparison instead of the rest of a condition."""
        values = [slot for slot in slots if self._is_literal(slot[-1])]
        for index, slot in enumerate(slots):
            if slot[0].lower() in ("where", "having", "on"):
                head = slots[: index + 1]
                depth = sum({"(": 1, ")": -1}.get(earlier[0], 0) for earlier in head)
                middle = self._slots_of(" b = ")
                tail = self._slots_of(")" * depth)
                later = [value for value in values if value in slots[index:]]
                yield from ((*head, *middle, value, *tail) for value in later[:MOST_VALUES])

    def _slots_of(self, text: str) -> list[Slot]:
        """Return the slots that put each character of a text into every statement."""
        return [(character,) * self._count for character in text]

    def _is_literal(self, text: str) -> bool:
        return any(token.kind in LITERALS for token in self._lexer.tokens(text))

    def _without_spans(self, slots: Slots) -> Iterator[Slots]:
        """Yield the statements without spans of tokens, and the whitespace between those."""
        size = len(slots)
        long = [size >> shift for shift in range(1, 5) if size >> shift > LONGEST_SPAN]
        for length in (*long, *range(min(size, LONGEST_SPAN), 0, -1)):
            for start in range(size - length, -1, -1):
                yield slots[:start] + slots[start + length :]

    def _with_simpler_token(self, slots: Slots) -> Iterator[Slots]:
        for index, slot in enumerate(slots):
            others: list[Slot] = []
            if len(set(slot)) == 1:
                others += ((text,) * len(slot) for text in self._replacements(slot[0], "x", "1"))
            else:
                first, second = slot
                others.append((first, first))
                others += ((text, second) for text in self._replacements(first, "x", "1"))
                others += ((first, text) for text in self._replacements(second, "y", "2"))
            yield from (tuple(replaced(slots, index, other)) for other in others)

    def _replacements(self, text: str, word: str, number: str) -> Iterator[str]:
        """Yield the plain token of a kind, and shorter ones. Nothing replaces the plain one."""
        tokens = self._lexer.tokens(text)
        if len(tokens) != 1:
            return
        kind = tokens[0].kind
        if kind is TokenKind.NUMBER:
            number = SECRET_NUMBER if SECRET_NUMBER in text else number
            digits = re.sub(rf"({SECRET_NUMBER})|\d+", lambda run: run[1] or "1", text)
            found = [number, re.sub(r"\.\d+", "", digits), digits.lower(), digits]
        elif kind is TokenKind.BLANK:
            found = [" ", *sorted(set(text))]
        elif text.lower() in _COMPARISONS:
            found = ["="]
        elif parts := _ENCLOSED.fullmatch(text):
            word = SECRET if SECRET in text else word
            plain = {TokenKind.STRING: f"'{word}'", TokenKind.COMMENT: f"/* {word} */"}
            opening, content, closing = parts.groups()
            contents = (word, *_without_units(content))
            found = [plain.get(kind, text), *(opening + inside + closing for inside in contents)]
        else:
            return
        for other in found:
            if other == text:
                return
            if [token.kind for token in self._lexer.tokens(other)] == [kind]:
                yield other

    def _still_fails(self, slots: Slots) -> bool:
        """Return whether some statements are sound and fail. Later ones are compared with them."""
        texts = _joined(slots) or ("",) * self._count
        tokens = [self._lexer.tokens(text) for text in texts]
        if not all(map(_keeps_roles, tokens, self._tokens)) or _merges(slots, tokens, self._lexer):
            return False
        is_valid = all(map(validity.is_valid, tokens))
        if self._is_valid and not (is_valid and all(map(_is_natural, tokens, self._tokens))):
            return False
        self._reduction.budget -= CALL_COST
        if not self._fails(*texts):
            return False
        self._tokens = tokens
        self._is_valid = is_valid
        return True


def _unwrapped(slots: Slots) -> Iterator[Slots]:
    """Yield the statements without a pair of parentheses, and the content of each pair alone."""
    opened = []
    for index, slot in enumerate(slots):
        if slot[0] == "(":
            opened.append(index)
        elif slot[0] == ")" and opened:
            start = opened.pop()
            inside = slots[start + 1 : index]
            yield inside
            yield slots[:start] + inside + slots[index + 1 :]


def _without_units(content: str) -> Iterator[str]:
    """Yield a content without its halves, quarters and so on. An escape is one unit."""
    units = _UNIT.findall(content)
    length = len(units) // 2
    while length:
        for start in range(0, len(units), length):
            yield "".join(units[:start] + units[start + length :])
        length //= 2


def _merges(slots: Slots, tokens: list[list[Token]], lexer: Lexer) -> bool:
    """Return whether dropping something has joined two tokens into one."""
    for column, statement in zip(zip(*slots, strict=True), tokens, strict=False):
        apart = sum(1 if len(text) == 1 else len(lexer.tokens(text)) for text in column)
        if apart != len(statement):
            return True
    return False


def _keeps_roles(tokens: list[Token], before: list[Token]) -> bool:
    """Return whether no value has moved to another clause, where another bug may affect it."""
    return _clauses_of_values(tokens) <= _clauses_of_values(before)


def _clauses_of_values(tokens: list[Token]) -> set[str]:
    found = set()
    clauses = [""]
    for token in tokens:
        if token.kind in LITERALS:
            found.add(clauses[-1])
        elif token.text.lower() in CLAUSES:
            clauses[-1] = token.text.lower()
        elif token.text == "(":
            clauses.append(clauses[-1])
        elif token.text == ")" and len(clauses) > 1:
            clauses.pop()
    return found


def _is_natural(tokens: list[Token], before: list[Token]) -> bool:
    """Return whether a valid statement has no more oddities than the one that it replaces."""
    return all(new <= old for new, old in zip(_oddities(tokens), _oddities(before), strict=True))


def _oddities(tokens: list[Token]) -> tuple[int, ...]:
    outline = validity.outline(tokens)
    lacks_table = len(re.findall(r"\bselect (?:(?!from )\S+ )*?(?:where|by|having) ", outline))
    tight = sum(not _may_touch(left, right) for left, right in itertools.pairwise(tokens))
    return len(_BARE.findall(outline)), lacks_table, tight


def _may_touch(left: Token, right: Token) -> bool:
    """Return whether people write two tokens without a space between them."""
    if right.text == "(":
        return left.text.lower() not in (*CLAUSES, "as", "in", "exists", "=", ",")
    is_blank = TokenKind.BLANK in (left.kind, right.kind)
    return is_blank or left.text in "(." or right.text in "),.;"
