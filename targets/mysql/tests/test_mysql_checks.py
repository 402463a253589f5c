"""The checks detect each injected bug, and each way in which a client can be wrong."""

from __future__ import annotations

import dataclasses
import pathlib
import re
import struct
from collections.abc import Sequence
from typing import Any, Final

import pytest

from fuzzfarm.targets.mysql import CLIENTS, TARGET
from fuzzfarm.targets.mysql.checks import expected_values, packets, roundtrip, split
from fuzzfarm.targets.mysql.checks.answers import MALFORMED, Answer
from fuzzfarm.targets.mysql.checks.scan import Column
from fuzzfarm.targets.mysql.checks.servers.replaying import greeting
from fuzzfarm.targets.mysql.inputs import parameters
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, Options
from fuzzfarm.targets.mysql.interface import ConnectionOutcome, Implementation
from fuzzfarm.targets.mysql.subjects import sqlparse_types
from fuzzfarm.targets.mysql.subjects.reference import reference
from fuzzfarm.targets.mysql.tests.dialogs import (
    EOF,
    ERROR,
    MORE,
    OK,
    ROWS,
    column,
    dialog,
    growth,
    prepared,
    table,
)
from fuzzfarm.targets.toolkit import faults, references, resource
from fuzzfarm.targets.toolkit.kinds import Fuzz
from fuzzfarm.targets.toolkit.oracles import Violation

CORPUS: Final = pathlib.Path(__file__).parents[3] / "corpus" / "mysql"
_CUT_GREETING: Final = b"\x0a8.0.36\0\x07\0\0\0abcdefgh\0\xff\xf7"
FOUND_BY: Final[dict[str, tuple[str, bytes]]] = {
    "claimed-length": ("packets", bytes(4) + b"\xff\xff\xff\0abc"),
    "greeting-cut": ("packets", dialog(_CUT_GREETING, options=b"\x01\0\0\0")),
    "short-statement": ("packets", b"\x17\x01"),
    "three-byte-length": ("packets", b"\xfd\x01\x02\x03"),
    "length-251": ("packets", b"\xfc\xfb\0"),
    "torn-header": ("split", dialog(OK)),
    "continuation": (
        "roundtrip",
        dialog(b"\x01", column(b"a", 252), EOF, (b"", growth(total=0xFFFFFF)), EOF),
    ),
    "first-eof": ("roundtrip", dialog(*table(*ROWS))),
    "one-result": ("roundtrip", dialog(*table(*ROWS, end=MORE), OK)),
    "end-of-rows": (
        "roundtrip",
        dialog(b"\x01", column(b"a", 252), EOF, (b"", growth(value=0x1000000)), EOF),
    ),
    "null-bits": (
        "roundtrip",
        dialog(
            *prepared(1),
            *table(b"\0\x04" + b"\x01a", kinds=(253, 253)),
            options=bytes((0, 0, 2, 0)),
        ),
    ),
    "error-state": ("roundtrip", dialog(b"\xff\x28\x04Too many connections")),
    "sequence-255": ("packets", dialog((greeting(Options()), 255), options=b"\x02\0\0\0")),
    "first-word": ("classify", b"SELECT\t1"),
    "lock-case": ("classify", b"select 1 for update"),
}


def _check(name: str) -> Any:
    check = TARGET.checks[name]
    assert isinstance(check, Fuzz)
    return references.load(check.check, name)


@pytest.fixture(autouse=True)
def _measure_all(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resource, "every", 1)


def test_every_injected_bug_has_a_test_input() -> None:
    checks = {"packets", "split", "roundtrip", "classify"}
    named = {name for name, each in TARGET.faults.items() if checks & set(each.checks or ())}
    assert set(FOUND_BY) == named


@pytest.mark.parametrize("fault", sorted(FOUND_BY))
def test_an_input_fails_only_with_its_injected_bug(fault: str) -> None:
    check, data = FOUND_BY[fault]
    assert TARGET.faults[fault].checks == (check,)
    _check(check)(data, reference())
    with faults.planted(fault), pytest.raises(Exception) as caught:  # any failure is a crash
        _check(check)(data, reference())
    assert not isinstance(caught.value, TypeError)


@pytest.mark.parametrize("path", sorted((CORPUS / "seeds").iterdir()), ids=lambda path: path.name)
def test_every_seed_passes_on_the_reference(path: pathlib.Path) -> None:
    for name in ("packets", "split", "roundtrip"):
        _check(name)(path.read_bytes(), reference())


def test_an_operand_or_a_rejected_statement_need_not_be_classified() -> None:
    undecided = dataclasses.replace(sqlparse_types.sqlparse(), classify=lambda _: "")
    _check("classify")(b"SELECT\t. a", undecided)
    _check("classify")(b"UPDATE :: a", undecided)
    _check("classify")(b"SELECT " + b"a[" * 150 + b"]" * 150, sqlparse_types.sqlparse())
    with pytest.raises(Violation, match="read taken for nothing"):
        _check("classify")(b"SELECT .5", undecided)


VALID: Final = dialog(*table(*ROWS), OK, ERROR, *table(*ROWS, end=MORE), *table())


@pytest.mark.parametrize("name", CLIENTS)
@pytest.mark.parametrize("command", range(8))
def test_every_client_handles_valid_replies(name: str, command: int) -> None:
    """Result sets, OK packets and errors are parsed for each client command."""
    subject = references.load(TARGET.subjects[name].adapter, name)()
    payloads = [OK, ERROR, OK] if command == 4 else list(Dialog.read(VALID).packets)
    plain = [each if isinstance(each, bytes) else each.payload for each in payloads]
    if command == 2:
        plain = [*prepared(1), OK, ERROR, OK]
    data = dialog(*plain, options=bytes((0, 0, command, 0)))
    roundtrip.check(data, subject)
    split.check(data, subject)


def _wrong(change: Any) -> Implementation:
    """Return the reference with `change` applied to its outcome."""
    good = reference()

    def converse(found: Dialog, sizes: Sequence[int]) -> ConnectionOutcome:
        outcome: ConnectionOutcome = change(good.converse(found, sizes), sizes)
        return outcome

    return dataclasses.replace(good, converse=converse, name="wrong")


def _first(outcome: ConnectionOutcome, **parts: object) -> ConnectionOutcome:
    first = outcome.events[0]
    assert isinstance(first, Answer)
    changed = dataclasses.replace(first, **parts)  # type: ignore[arg-type]
    return dataclasses.replace(outcome, events=(changed, *outcome.events[1:]))


@pytest.mark.parametrize(
    ("change", "oracle"),
    [
        (lambda o, _: _first(o, rows=((12, "abc"), (5, None))), "text: values of integer"),
        (lambda o, _: _first(o, rows=((12, "abc"), (-5, ""))), "text: values of text"),
        (lambda o, _: _first(o, rows=((True, "abc"), (-5, None))), "values of integer .int, bool"),
        (lambda o, _: _first(o, rows=((12, "abc"),)), "query: number of rows"),
        (lambda o, _: _first(o, names=("c0", "c2")), "text: names"),
        (lambda o, _: _first(o, affected=3), "query: affected"),
        (
            lambda o, _: dataclasses.replace(o, events=o.events[:2], error="Lost"),
            "refused with Lost",
        ),
        (lambda o, _: dataclasses.replace(o, events=(*o.events, Answer())), "an answer to nothing"),
        (lambda o, _: dataclasses.replace(o, error="Lost"), "a valid dialog ends with Lost"),
        (lambda o, _: dataclasses.replace(o, sent=o.sent[:-1]), "cut short"),
        (
            lambda o, _: dataclasses.replace(o, sent=o.sent.replace(b"root", b"toor")),
            "another user",
        ),
    ],
)
def test_a_wrong_client_is_detected(change: Any, oracle: str) -> None:
    """The violation names the part of the outcome that is wrong."""
    with pytest.raises(Violation) as raised:
        roundtrip.check(VALID, _wrong(change))
    assert re.search(oracle, raised.value.oracle)


def test_a_client_whose_result_depends_on_chunking_is_detected() -> None:
    subject = _wrong(lambda outcome, sizes: _first(outcome, affected=9) if sizes else outcome)
    with pytest.raises(Violation, match="split: answers differ"):
        split.check(VALID, subject)


def _fails(when: Any) -> Implementation:
    """Return the reference with a hook `when` that runs first and may raise an error."""
    good = reference()

    def converse(found: Dialog, sizes: Sequence[int]) -> ConnectionOutcome:
        when(found, sizes)
        return good.converse(found, sizes)

    return dataclasses.replace(good, converse=converse, name="failing")


MALFORMED_DIALOG: Final = dialog(*table(*ROWS), b"\xff")
"""An input whose last packet is an error without a code."""


def test_an_error_for_malformed_packets_is_named_by_its_class() -> None:
    """The message is ignored. An error that no packet causes propagates unchanged."""

    def always(_dialog: Dialog, _sizes: Sequence[int]) -> None:
        raise IndexError("login")

    def with_packets(found: Dialog, _sizes: Sequence[int]) -> None:
        if found.packets:
            raise IndexError("some place")

    with pytest.raises(Violation) as raised:
        packets.check(MALFORMED_DIALOG, _fails(with_packets))
    assert raised.value.oracle == "packets: IndexError for malformed packets"
    with pytest.raises(IndexError, match="login"):
        packets.check(MALFORMED_DIALOG, _fails(always))


@pytest.mark.parametrize("name", ["pymysql", "mysql-connector-python", "aiomysql"])
@pytest.mark.parametrize(("kind", "value"), [(246, b"\1x"), (253, b"\2\xff\xff"), (3, b"\1x")])
def test_an_invalid_value_may_be_rejected_regardless_of_other_packets(
    name: str, kind: int, value: bytes
) -> None:
    """Converters such as `int` raise an error if a value does not match its column's type."""
    subject = references.load(TARGET.subjects[name].adapter, name)()
    packets.check(dialog(*table(value, kinds=(kind,)), b"\xff"), subject)


def test_only_value_converters_may_raise_conversion_errors() -> None:
    """The same error from another function is a finding."""

    def read_greeting(found: Dialog, _sizes: Sequence[int]) -> None:
        if found.packets:
            b"\xff".decode("ascii")

    subject = _fails(read_greeting)
    with pytest.raises(
        Violation, match="malformed packets cause an undocumented UnicodeDecodeError"
    ):
        packets.check(MALFORMED_DIALOG, subject)
    packets.check(
        MALFORMED_DIALOG, dataclasses.replace(subject, converts=frozenset({"read_greeting"}))
    )


@pytest.mark.parametrize(
    ("command", "value", "seen"), [(6, b"\1\xff", False), (0, b"\1\xff", True), (6, b"\1x", True)]
)
def test_a_client_may_convert_the_next_row_early(command: int, value: bytes, seen: bool) -> None:
    """This is allowed only if the caller leaves rows unread and the value is one that no server
    sends.
    """

    def looks_ahead(_dialog: Dialog, sizes: Sequence[int]) -> None:
        if not sizes:
            b"\xff".decode("utf-8")

    data = dialog(*table(b"\1x", value, kinds=(253,)), options=bytes((0, 0, command, 0)))
    if seen:
        with pytest.raises(Violation, match="split: undocumented errors differ"):
            split.check(data, _fails(looks_ahead))
    else:
        split.check(data, _fails(looks_ahead))


def test_excessive_memory_use_is_detected() -> None:
    """The limit depends on the number of bytes received."""
    subject = _wrong(lambda outcome, _: (bytes(1 << 22), outcome)[1])
    with pytest.raises(Violation, match="memory"):
        packets.check(VALID, subject)


LONG: Final = bytes((0, 0, 2, 8))
"""The options for a prepared statement that is executed with 128 KiB of parameters."""


@pytest.mark.parametrize("executions", [1, 30])
def test_each_execution_raises_the_memory_limit_by_its_parameters(executions: int) -> None:
    """The copies that the check's server keeps must not count against the client."""
    data = dialog(*prepared(2), *[OK] * executions, options=LONG)
    packets.check(data, reference())


def test_holding_many_copies_of_the_parameters_is_detected() -> None:
    size = parameters.size_bytes(LONG[3])
    subject = _wrong(lambda outcome, _: (bytes(32 * size), outcome)[1])
    with pytest.raises(Violation, match="memory"):
        packets.check(dialog(*prepared(2), OK, options=LONG), subject)


def test_a_datetime_with_invalid_microseconds_is_malformed() -> None:
    """A value that overflows a C int raises a different error from other invalid datetimes."""
    for micros in (1_000_000, (1 << 31) - 1, 1 << 31, (1 << 32) - 1):
        raw = struct.pack("<HBBBBBI", 2024, 2, 29, 1, 2, 3, micros)
        assert expected_values._binary_datetime(12, raw, expected_values.Rules()) is MALFORMED


def test_a_bit_column_with_a_text_charset_is_malformed() -> None:
    """No server sends such a column in either protocol, so a client may decode it as text."""
    for value in (expected_values.text_value, expected_values.binary_value):
        for charset, wanted in ((63, b"\xff"), (45, MALFORMED)):
            of = Column(b"a", 16, 0, charset, 0)
            assert value(of, b"\xff", "utf-8", expected_values.Rules()) == wanted
