"""Explains the failures of the check `escape`."""

from __future__ import annotations

import contextlib
import dataclasses
import decimal
import time
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.reduction import shorter, smallest
from fuzzfarm.targets.mysql.checks import escape, rules
from fuzzfarm.targets.mysql.checks.client_session import Refused
from fuzzfarm.targets.mysql.checks.escape import Misescaped
from fuzzfarm.targets.mysql.checks.literals.expected import Wrong, encoded, kind_of, read_value
from fuzzfarm.targets.mysql.checks.literals.lexer import Lexer
from fuzzfarm.targets.mysql.explaining import sources
from fuzzfarm.targets.mysql.explaining.clients import connections
from fuzzfarm.targets.mysql.inputs import escape_input
from fuzzfarm.targets.mysql.inputs.escape_input import (
    CHARSETS,
    ClientMethod,
    EscapeInput,
    Octets,
    Real,
    Text,
    Thing,
    Whole,
)
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import (
    Answers,
    Holds,
)
from fuzzfarm.targets.toolkit.same_failure import can_repeat, error_of, is_same
from fuzzfarm.targets.toolkit.scripts import Script, Setting

_TEXTS: Final = (str, bytes, bytearray, dict, Thing, Whole, Real)
"""The values whose text an attacker may choose."""
_SENT: Final = "cursor.sent"
_REJECTING: Final = "contextlib.suppress(pymysql.MySQLError, TypeError, UnicodeError)"
"""The errors that `escape.wrong_refusal` may accept."""
_PLAIN: Final[dict[str, Any]] = {
    "call": ClientMethod.EXECUTE,
    "wording": 0,
    "named": False,
    "short": False,
    "backslash_escapes": True,
    "charset": CHARSETS[0],
}
_CLASSES: Final = (
    *(
        f"class {kind.__name__}({base}):\n"
        f"    __str__ = __repr__ = lambda self: {literal(str(kind()))}"
        for kind, base in ((Text, "str"), (Whole, "int"), (Real, "float"))
    ),
    "class Octets(bytes):\n    pass",
)


@dataclasses.dataclass(frozen=True)
class _Candidate:
    """A case that is compared by its source, because 1 equals True, and a list has no hash."""

    case: EscapeInput = dataclasses.field(compare=False)
    source: str

    @classmethod
    def of(cls, case: EscapeInput) -> _Candidate:
        return cls(case, _source(tuple(getattr(case, name) for name in (*_PLAIN, "rows"))))


def assess(failed: FailedCase) -> Assessment:
    """Return the rule: a text that leaves its literal is an injection. Any parameter is valid."""
    if not isinstance(failed.facts, Misescaped):
        return Assessment(rule=rules.PARAMETERS if failed.violation else None)
    case, wrong = failed.facts
    has_text = any(isinstance(leaf, _TEXTS) for leaf in escape.leaves_of(case.rows))
    is_injection = has_text and wrong.statements and wrong.location != "statement"
    return Assessment(rule=rules.ONE_LITERAL if is_injection else rules.PARAMETERS)


def explain(failed: FailedCase) -> Explanation:
    """Return PyMySQL's call with the simplest parameters that fail alike."""
    facts = failed.facts if isinstance(failed.facts, Misescaped) else None
    case, wrong = facts or (escape_input.read(failed.data), None)

    def fails(other: _Candidate) -> bool:
        return is_same(error_of(escape.require, failed.subject, other.case), failed.error)

    if can_repeat(failed.error):
        start = _Candidate.of(case)
        case = smallest(start, lambda other: map(_Candidate.of, _simpler(other.case)), fails).case
        found = error_of(escape.require, failed.subject, case)
        if isinstance(found, Violation) and isinstance(found.facts, Misescaped):
            case, wrong = found.facts
    method, text, parameters = escape.call_of(case)
    call = f"cursor.{method}({literal(text)}, {_source(parameters)})"
    expected, script = _written(case, wrong, call, failed.error)
    return Explanation(
        function=f"pymysql.cursors.Cursor.{method}",
        summary=wrong.summary if wrong else "",
        expected=expected,
        needs=tuple(_needs(case)),
        script=script,
    )


def _simpler(case: EscapeInput) -> Iterator[EscapeInput]:
    for name, plain in _PLAIN.items():
        yield dataclasses.replace(case, **{name: plain})
    rows = case.rows
    for index, row in enumerate(rows):
        if len(rows) > 1:
            yield dataclasses.replace(case, rows=rows[:index] + rows[index + 1 :])
        for at, value in enumerate(row):
            others: list[tuple[object, ...]] = [(smaller,) for smaller in _smaller(value)]
            if len(row) > 1:
                others.insert(0, ())  # dropping the value simplifies most
            for other in others:
                changed = (*row[:at], *other, *row[at + 1 :])
                yield dataclasses.replace(case, rows=(*rows[:index], changed, *rows[index + 1 :]))


def _smaller(value: object) -> Iterator[object]:
    if isinstance(value, Thing):
        yield from map(Thing, shorter(value.text))
    elif isinstance(value, str):
        yield from map(type(value), shorter(str.__str__(value)))
    elif isinstance(value, bytes | bytearray):
        yield from map(type(value), shorter(bytes(value)))
    elif isinstance(value, dict):
        yield from ({key: item} for key, item in value.items())
    elif type(value) in (list, tuple, set, frozenset):
        yield from escape.leaves_of(value)


def _needs(case: EscapeInput) -> Iterator[str]:
    if case.call is not ClientMethod.EXECUTE:
        yield f"a call of {escape.call_of(case)[0]}"
    if case.charset != CHARSETS[0]:
        yield "another character set than UTF-8"  # the class and the mode only vary the symptom
        return
    if not case.backslash_escapes:
        yield "NO_BACKSLASH_ESCAPES"
    if case.call is ClientMethod.PROCEDURE:
        return  # its values are the procedure's name and incidental arguments
    for leaf in escape.leaves_of(case.rows):
        if isinstance(leaf, Thing | dict | Text | Whole | Real | Octets):
            yield "a value of an unknown class"
        else:
            yield f"a value of the type {kind_of(leaf)}"


def _setting(case: EscapeInput) -> Setting:
    options: dict[str, object] = {}
    if not case.backslash_escapes:
        options["no_backslash_escapes"] = True
    if case.charset != CHARSETS[0]:
        options["charset"] = case.charset
    statements = [f"cursor.max_stmt_length = {escape.SHORT_BYTES}"] if case.short else []
    setting = connections.with_cursor(options).extended((), statements, _CLASSES)
    return dataclasses.replace(setting, rejecting=_REJECTING)


def _written(
    case: EscapeInput, wrong: Wrong | None, call: str, error: BaseException
) -> tuple[str, Script]:
    """Return the right outcome in words, and the script."""
    setting = _setting(case)
    may_reject = case.charset != CHARSETS[0] or escape.wrong_refusal(case, Refused("")) is None
    if not can_repeat(error):
        answers = Answers(error, may_reject=True)
        return "a statement or an error", writing.script(setting, call, answers)
    if wrong is None or not wrong.statements:
        expected = "a statement with the parameters"
        if may_reject:
            expected = "a statement, or a pymysql.MySQLError"
        return expected, writing.script(setting, call, Answers(may_reject=may_reject))
    expected = "the application's statement, with one literal for each value"
    condition = f"{_SENT} != {literal(wrong.statements)}"
    if allowed := _right_statements(case):
        expected = f"one literal with the value, as in {literal(allowed[0])}"
        condition = f"{_SENT}[0] in {literal(allowed)}"
    if may_reject:
        expected += ", or a rejection"
    owed = Holds(condition, may_reject=may_reject)
    return expected, writing.script(setting, {"_": call}, owed, [call, _SENT])


def _right_statements(case: EscapeInput) -> list[bytes]:
    """Return the usual spellings of the plain query with one text, and none for any other case."""
    value, *others = case.rows[0]
    leaves = [*escape.leaves_of(value)]
    if others or case.call is not ClientMethod.EXECUTE or case.wording or len(leaves) != 1:
        return []
    (leaf,) = leaves
    if isinstance(leaf, bytes | bytearray):
        texts = {bytes(leaf)}
    elif isinstance(leaf, _TEXTS) and type(leaf) not in (Whole, Real):
        texts = encoded(str.__str__(leaf) if isinstance(leaf, str) else str(leaf), case.charset)
    else:
        return []
    lexer = Lexer(case.charset, case.backslash_escapes)
    found = []
    for text in sorted(texts):
        for spelling in _spellings(text):
            with contextlib.suppress(Wrong):
                if read_value(text, lexer, spelling, 0) == len(spelling):
                    found.append(b"SELECT " + (spelling if leaf is value else b"(%b)" % spelling))
    return [*dict.fromkeys(found)]


def _spellings(text: bytes) -> Iterator[bytes]:
    doubled = text.replace(b"\\", b"\\\\")
    escaped = doubled.replace(b"'", b"\\'")
    full = escaped
    for character, letter in zip(b'"\0\n\r\x1a', b'"0nrZ', strict=True):
        full = full.replace(bytes([character]), b"\\%c" % letter)
    for body in (full, escaped, doubled.replace(b"'", b"''"), text.replace(b"'", b"''")):
        yield b"'%b'" % body
    digits = text.hex().encode()
    yield from (b"X'%b'" % digits, b"X'%b'" % digits.upper(), b"0x" + digits)


def _source(value: object) -> str:
    """Return the expression for a parameter, with the classes of `_CLASSES`."""
    if isinstance(value, Thing):
        return f'type("Thing", (), {{"__str__": lambda _: {literal(value.text)}}})()'
    if isinstance(value, Text | Whole | Real | Octets):
        return f"{type(value).__name__}({literal(value.__getnewargs__()[0])})"
    if isinstance(value, time.struct_time):
        return f"time.struct_time({tuple(value)})"
    if isinstance(value, dict):
        return f"{{{', '.join(f'{_source(key)}: {_source(item)}' for key, item in value.items())}}}"
    if isinstance(value, tuple):
        return sources.of_tuple([*map(_source, value)])
    if isinstance(value, list):
        return f"[{', '.join(map(_source, value))}]"
    if isinstance(value, set | frozenset):
        return f"{type(value).__name__}({_source(list(value))})"
    if isinstance(value, decimal.Decimal):
        return f'Decimal("{value}")'
    return literal(value)
