"""Explains the failures of the check `escape`."""

from __future__ import annotations

import contextlib
import dataclasses
import decimal
import time
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.kit.reader_scripts import is_repeatable
from fuzzfarm.targets.mysql.checks import escape, rules
from fuzzfarm.targets.mysql.checks.client_session import Refused
from fuzzfarm.targets.mysql.checks.escape import Misescaped
from fuzzfarm.targets.mysql.checks.literals.expected import Wrong, encoded, kind_of, read_value
from fuzzfarm.targets.mysql.checks.literals.lexer import Lexer
from fuzzfarm.targets.mysql.checks.servers import well_behaved
from fuzzfarm.targets.mysql.explaining import sources
from fuzzfarm.targets.mysql.explaining.clients import connections
from fuzzfarm.targets.mysql.explaining.reducing import is_alike, reduced, shorter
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
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import Script, Setting

_TEXTS: Final = (str, bytes, bytearray, dict, Thing, Whole, Real)
"""The values whose text an attacker may choose."""
_SENT: Final = "[call.args[0][5:] for call in connection._sock.sendall.call_args_list]"
"""The expression for the statements that were sent, without their headers and command bytes."""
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
    "class Thing:\n    def __init__(self, text):\n        self.text = text\n\n"
    "    def __str__(self):\n        return self.text",
)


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

    def fails(other: EscapeInput) -> bool:
        nonlocal wrong
        try:
            found = escape.wrong_in(failed.subject, other)
        except Exception as error:  # any error is only compared
            return is_alike(error, failed.error)
        if found is None or wrong is None or found.what != wrong.what:
            return False
        wrong = found
        return True

    if is_repeatable(failed.error):
        case = reduced(case, _simpler, fails)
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
    status = 0
    remark = ""
    if not case.backslash_escapes:
        status = well_behaved.NO_BACKSLASH_ESCAPES
        remark = "  # NO_BACKSLASH_ESCAPES"
    count = len(case.rows)
    if case.call is ClientMethod.PROCEDURE:
        count = 2  # `callproc` sends a SET and a CALL
    replies = literal(well_behaved.packet(1, well_behaved.ok(status)))
    if count > 1:
        replies += f" * {count}"
    options = {} if case.charset == CHARSETS[0] else {"charset": case.charset}
    setting = connections.after_login([f"replies = {replies}  # OK"], options)
    statements = [
        *setting.statements,
        f"connection.server_status = {status}{remark}",
        "cursor = connection.cursor()",
    ]
    if case.short:
        statements.append(f"cursor.max_stmt_length = {escape.SHORT_BYTES}")
    return Setting(setting.imports, statements, _CLASSES)


def _written(
    case: EscapeInput, wrong: Wrong | None, call: str, error: BaseException
) -> tuple[str, Script]:
    """Return the right outcome in words, and the script."""
    setting = _setting(case)
    may_reject = case.charset != CHARSETS[0] or escape.wrong_refusal(case, Refused("")) is None
    if not is_repeatable(error):
        return "a statement or an error", scripts.raising(setting, call, error, may_reject=True)
    if wrong is None or not wrong.statements:
        if not may_reject:
            return "a statement with the parameters", setting.script([call], [call])
        test = connections.suppressing("pymysql.MySQLError, TypeError", call)
        return "a statement, or a pymysql.MySQLError", setting.script([call], [test])
    expected = "the application's statement, with one literal for each value"
    assertion = f"sent != {literal(wrong.statements)}"
    if allowed := _right_statements(case):
        expected = f"one literal with the value, as in {literal(allowed[0])}"
        assertion = f"sent[0] in {literal(allowed)}"
    calls = [call]
    if may_reject:
        expected += ", or a rejection"
        calls = ["try:", f"    {call}", "except Exception:  # a rejection is fine", "    return"]
    return expected, setting.script(
        [call, _SENT], [*calls, f"sent = {_SENT}", f"assert {assertion}"]
    )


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
        return f"Thing({literal(value.text)})"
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
