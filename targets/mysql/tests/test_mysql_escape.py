"""The check `escape` tokenizes SQL as a server does, and detects escaping bugs."""

from __future__ import annotations

import dataclasses
import datetime
import decimal
from collections.abc import Sequence
from typing import Final

import pytest
import sqlparse
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.targets.mysql.checks import escape
from fuzzfarm.targets.mysql.checks.literals.expected import Wrong, is_finite, read_value
from fuzzfarm.targets.mysql.checks.literals.lexer import Lexer, NotALiteral
from fuzzfarm.targets.mysql.checks.servers.well_behaved import WellBehavedServer
from fuzzfarm.targets.mysql.inputs import escape_grammar, escape_input
from fuzzfarm.targets.mysql.reference.escaping import LiteralWriter
from fuzzfarm.targets.mysql.subjects.pymysql import pymysql
from fuzzfarm.targets.mysql.subjects.reference import reference
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.memory_network import Peer


def text(letter: str, value: str | bytes) -> bytes:
    data = value.encode() if isinstance(value, str) else value
    return letter.encode() + bytes([len(data)]) + data


FOUND: Final[dict[str, tuple[bytes, str]]] = {
    "escape-dict-in-list": (b"\0\0[{" + text("s", "x") + b"n]]", "dict in a list"),
    "escape-wide-charset": (b"\2\0" + text("s", "¥'"), "in a charset of wide characters"),
    "escape-mode-ignored": (b"\x10\0" + text("s", "\\'"), "with NO_BACKSLASH_ESCAPES"),
    "escape-raw-bytes": (b"\1\0" + text("y", b"\xbf'"), "bytes is not one literal"),
    "escape-negative-time": (b"\0\0E\0\0\0\1\0\0\1", "negative timedelta has another value"),
    "escape-batch-loses-row": (
        b"\x40\1" + b"/".join([text("s", "x" * 60)] * 3),
        "does not come for each row",
    ),
    "escape-procedure": (b"\0\3" + text("s", "p`q") + b"n", "name of a procedure"),
}


@pytest.fixture(autouse=True)
def fresh() -> None:
    """Drop the cached connections, because each one looks up the injected bugs only once."""
    escape._sessions.clear()


@pytest.mark.parametrize("name", FOUND)
def test_an_input_fails_only_with_its_injected_bug(name: str) -> None:
    data, words = FOUND[name]
    escape.check(data, reference())
    escape._sessions.clear()
    with faults.planted(name), pytest.raises(Violation) as raised:
        escape.check(data, reference())
    assert words in raised.value.oracle


@pytest.mark.parametrize(
    ("sql", "kind", "value"),
    [
        (b"'it''s\\n'", "text", b"it's\n"),
        (b'"a""b"', "text", b'a"b'),
        (b"_binary 'x'", "text", b"x"),
        (b"X'4142'", "hex", b"AB"),
        (b"0x41f", "hex", b"\x04\x1f"),
        (b"b'101'", "hex", b"\5"),
        (b"-1.5e+3", "number", b"-1.5e+3"),
        (b"null", "null", b""),
        (b"TRUE", "number", b"1"),
        (b"'\\%\\_\\q\\Z'", "text", b"\\%\\_q\x1a"),
    ],
)
def test_each_documented_form_of_literal_is_parsed(sql: bytes, kind: str, value: bytes) -> None:
    literal = Lexer().literal(sql, 0)
    assert (literal.kind, literal.value, literal.end) == (kind, value, len(sql))


def test_a_backslash_inside_a_multibyte_character_escapes_nothing() -> None:
    """In GBK, 0xBF5C is one character, so the next quote ends the string. In UTF-8 it does not."""
    assert Lexer("gbk").literal(b"'\xbf\\' OR 1=1", 0).end == 4
    with pytest.raises(NotALiteral):
        Lexer("utf8mb4").literal(b"'\xbf\\' OR 1=1", 0)


def test_an_unquoted_name_may_contain_multibyte_characters() -> None:
    """In GBK, 0xBF5C is part of the name. In UTF-8, the backslash ends the name."""
    assert Lexer("gbk").name(b"\xbf\\a(", 0) == (b"\xbf\\a", 3)
    assert Lexer("utf8mb4").name(b"\xbf\\a(", 0) == (b"\xbf", 1)
    assert Lexer("latin1").name("é(".encode("latin1"), 0) == (b"\xe9", 1)
    with pytest.raises(NotALiteral):
        Lexer("gbk").name(b"(", 0)


@pytest.mark.integration
@settings(max_examples=100, deadline=None)
@given(st.text(st.sampled_from("ab'\\\n%_;-é"), max_size=12), st.sampled_from(["'", '"']))
def test_strings_end_where_sqlparse_ends_them(inner: str, quote: str) -> None:
    """sqlparse is compared only on strings with doubled quotes and no backslashes."""
    body = inner.replace("\\", "").replace(quote, quote * 2)
    sql = f"{quote}{body}{quote}"
    tokens = list(sqlparse.parse(f"SELECT {sql} , 1")[0].flatten())
    assert str(tokens[2]) == sql
    assert Lexer().literal(f"{sql} , 1".encode(), 0).end == len(sql.encode())


@pytest.mark.integration
@settings(max_examples=150, deadline=None)
@given(
    st.one_of(
        st.none(),
        st.booleans(),
        st.integers(),
        st.text(),
        st.binary(),
        st.floats(allow_nan=False, allow_infinity=False),
        st.datetimes(),
        st.dates(),
        st.times(),
        st.decimals(allow_nan=False, allow_infinity=False, places=3),
        st.lists(st.integers() | st.text(st.characters(codec="utf-8")), min_size=1),
    ),
    st.booleans(),
)
def test_literals_written_by_the_reference_round_trip(value: object, backslashes: bool) -> None:
    """The writer and the lexer share no code.

    They agree on every type, with and without backslash escapes.
    """
    if isinstance(value, datetime.date) and value.year < 1000:
        return
    writer = LiteralWriter("utf8mb4", backslash_escapes=backslashes)
    try:
        data = writer.write(value)
    except UnicodeEncodeError:
        return
    assert read_value(value, Lexer("utf8mb4", backslashes), data, 0) == len(data)


@pytest.mark.parametrize(
    ("value", "sql"),
    [
        ("a'b", b"'a'b'"),
        ([1, "x"], b"(1,'x'"),
        ({1, 2}, b"1,3"),
        (b"\xff", b"'\\xff'"),
        (float("inf"), b"inf"),
        (decimal.Decimal("NaN"), b"NaN"),
        (datetime.timedelta(seconds=-1), b"'-23:59:59'"),
        ({"k": 1}, b"{'k': 1}"),
        (1, b"1 OR 1=1"),
    ],
)
def test_wrong_sql_is_rejected(value: object, sql: bytes) -> None:
    """SQL that encodes a different value, or more than one value, never matches."""
    try:
        end = read_value(value, Lexer(), sql, 0)
    except Wrong:
        return
    assert end < len(sql), "what follows is then seen by what must follow"


@given(st.binary(max_size=200))
def test_any_bytes_are_a_test_case_and_tokenize_losslessly(data: bytes) -> None:
    case = escape_input.read(data)
    assert case.rows
    assert b"".join(escape_input.tokens(data)) == data


@pytest.mark.integration
@settings(max_examples=50, deadline=None)
@given(escape_grammar.GRAMMAR.strategy())
def test_the_reference_passes_on_generated_inputs(data: bytes) -> None:
    escape.check(data, reference())


class Careless:
    """A client that quotes its parameters without escaping them."""

    def __init__(self, peer: Peer) -> None:
        self._peer = peer

    def execute(self, query: str, parameters: object) -> object:
        assert isinstance(parameters, tuple)
        text = query % tuple(f"'{value}'" for value in parameters)
        if isinstance(self._peer, WellBehavedServer):
            self._peer.statements.append(text.encode())
        return []

    def executemany(self, query: str, rows: Sequence[object]) -> object:
        return [self.execute(query, row) for row in rows]

    def callproc(self, name: str, parameters: Sequence[object]) -> object:
        raise NotImplementedError

    def ping(self) -> None:
        pass

    def reset(self) -> None:
        pass

    def close(self) -> None:
        pass


def test_injection_is_detected() -> None:
    """The crash key names the parameter's type and not its text."""
    subject = dataclasses.replace(
        reference(), name="careless", connect=lambda peer, _settings: Careless(peer)
    )
    with pytest.raises(Violation) as raised:
        escape.check(b"\0\0" + text("s", "x' OR 1=1 -- "), subject)
    assert raised.value.oracle.startswith("escape: str ")
    assert "OR" not in raised.value.oracle


def test_current_pymysql_rejects_dicts() -> None:
    """This is CVE-2024-36039, which was fixed in 1.1.1."""
    pytest.importorskip("pymysql", minversion="1.1.1")
    escape.check(b"\0\0{" + text("s", "x' OR 1=1 -- ") + b"i\1\1]", pymysql())


def test_the_numbers_of_values_and_rows_are_limited() -> None:
    case = escape_input.read(b"\0\0" + b"n" * 5000 + b"/n")
    assert 0 < sum(map(len, case.rows)) <= escape_input.MAX_VALUES * escape_input.MAX_ROWS


def test_an_int_too_large_for_a_float_is_finite_and_round_trips() -> None:
    assert is_finite(1 << 5000)
    escape.check(b"\0\0i\xff" + b"\x7f" * 255, reference())


class Tupled(Careless):
    """A client that ignores the SQL mode inside tuples, and does not collapse `%%`."""

    def execute(self, query: str, parameters: object) -> object:
        assert isinstance(parameters, tuple)
        if any(isinstance(value, (list, set)) for value in parameters):
            raise TypeError("tuples only")
        template = query.replace("%%", "%%%%")
        text = template % tuple(map(self._literal, parameters))
        if isinstance(self._peer, WellBehavedServer):
            self._peer.statements.append(text.encode())
        return []

    def _literal(self, value: object) -> str:
        if isinstance(value, tuple):
            inside = ",".join("'" + str(each).replace("'", "\\'") + "'" for each in value)
            return f"({inside})"
        return "'" + str(value).replace("'", "''") + "'"


@pytest.mark.parametrize("wording", [0, 5])
def test_a_wrong_value_is_isolated_from_other_bugs(wording: int) -> None:
    """The call is reduced to the one value, in a container that the client accepts.

    The statement's text does not affect the crash key.
    """
    subject = dataclasses.replace(
        reference(), name="tupled", connect=lambda peer, _settings: Tupled(peer)
    )
    case = dataclasses.replace(
        escape_input.read(b"\x10\1"),
        wording=wording,
        rows=(("x", ("'",)),),
        call=escape_input.ClientMethod.ROWS,
    )
    wrong = escape.wrong_in(subject, case)
    assert wrong is not None
    alone = escape._alone(subject, case)
    assert alone is not None
    assert alone[0].rows == ((("'",),),)
    where = escape._where(subject, *alone)
    assert f"{alone[1].location}{where}" == "str in a list with NO_BACKSLASH_ESCAPES"
