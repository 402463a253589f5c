"""The encoders of `events` and `commands` match published examples, and both checks detect bugs."""

from __future__ import annotations

import datetime
import json
import types
import zlib
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.targets.mysql.subjects.binlog import columns, json_values
from fuzzfarm.targets.mysql.subjects.binlog import events_check as events
from fuzzfarm.targets.mysql.subjects.binlog.choices import Choices
from fuzzfarm.targets.mysql.subjects.binlog.columns import _time_bytes, decimal_bytes
from fuzzfarm.targets.mysql.subjects.binlog.events import draw_event, packed
from fuzzfarm.targets.mysql.subjects.binlog.replication import Reader, Setting
from fuzzfarm.targets.mysql.subjects.binlog.tables import bits, draw_table, length
from fuzzfarm.targets.mysql.subjects.mimic import commands, session
from fuzzfarm.targets.mysql.subjects.mimic.commands_input import draw_talk
from fuzzfarm.targets.mysql.subjects.mimic.server import (
    MimicServer,
    ScriptedOutcome,
    SessionOutcome,
)
from fuzzfarm.targets.mysql.subjects.mimic.values import (
    binary_cell,
    binary_means,
    draw_value,
    parameter,
)
from fuzzfarm.targets.toolkit.oracles import Violation


def test_decimals_are_encoded_as_documented() -> None:
    """The example is from `decimal.c`: 1234567890.1234 as decimal(14,4), and its negative."""
    data = bytes.fromhex("810dfb38d204d2")
    assert decimal_bytes("12345678901234", 4, negative=False) == data
    assert decimal_bytes("12345678901234", 4, negative=True) == bytes(b ^ 0xFF for b in data)


@pytest.mark.parametrize(
    ("hundredths", "data"),
    # These values are from the table at my_time_packed_to_binary in MySQL's source.
    [(-1, "7fffffff"), (-99, "7fffff9d"), (-100, "7fffff00"), (-101, "7ffffeff"), (0, "80000000")],
)
def test_negative_times_are_encoded_as_in_mysql(hundredths: int, data: str) -> None:
    """The fraction of a negative time borrows from its seconds."""
    seconds, rest = divmod(abs(hundredths), 100)
    packed_time = (seconds << 24 | rest * 10_000) * (-1 if hundredths < 0 else 1)
    assert _time_bytes(packed_time, 2).hex() == data


def test_lengths_and_bitmaps() -> None:
    """Lengths are tested at each size boundary, and bitmaps in both bit orders."""
    assert [length(n).hex() for n in (250, 251, 65535, 65536)] == [
        "fa",
        "fcfb00",
        "fcffff",
        "fd000001",
    ]
    assert bits([True, False, True]) == b"\5"
    assert bits([True, False, True], high_first=True) == b"\xa0"


def test_event_carries_its_size_and_checksum() -> None:
    """The header holds the size, and the last four bytes are the CRC32 of the rest."""
    data = packed(draw_event(Choices(b"")), checksum=True)
    assert int.from_bytes(data[9:13], "little") == len(data)
    assert zlib.crc32(data[:-4]).to_bytes(4, "little") == data[-4:]


def test_json_offsets_lead_to_their_values() -> None:
    """In a small object, offsets count from the start of the value and short numbers are inline."""
    data = json_values.encode_json({"a": 1, "bc": "x"})
    assert data[0] == json_values.SMALL_OBJECT
    body = data[1:]
    assert int.from_bytes(body[2:4], "little") == len(body)
    start = int.from_bytes(body[4:6], "little")
    assert body[start : start + 1] == b"a"
    assert body[-2:] == b"\1x"


@pytest.mark.integration
@settings(max_examples=100, deadline=None)
@given(st.binary(max_size=200))
def test_any_bytes_give_an_event_a_table_and_valid_json(data: bytes) -> None:
    assert draw_event(Choices(data)).name
    assert draw_table(Choices(data)).columns
    assert json.dumps(json_values.draw_json(Choices(data)))
    assert draw_talk(Choices(data)).turns


def _reader(read: Any) -> Reader:
    return Reader("test", read, (ValueError,))


def test_truncated_query_is_detected() -> None:
    """mysql-replication 1.0.6 truncated queries to 255 bytes."""

    def read(data: bytes, _table: object, _tables: object, _setting: Setting) -> object:
        return types.SimpleNamespace(query=data[20:-4][:255].decode(), dump=lambda: None)

    short, long = (bytes([0, 0, 0, 0, 255, 1, 0, size, 0]) for size in (5, 56))
    events.check(short, _reader(read))
    with pytest.raises(Violation, match="rows query: query differs"):
        events.check(long, _reader(read))


def test_an_event_whose_dump_fails_is_detected() -> None:
    """mysql-replication 1.0.7 had this bug for heartbeat events."""

    def read(data: bytes, _table: object, _tables: object, _setting: Setting) -> object:
        def dump() -> None:
            raise AttributeError("indent")

        return types.SimpleNamespace(query=data[20:-4].decode(), dump=dump)

    with pytest.raises(Violation, match="AttributeError"):
        events.check(bytes([0, 0, 0, 0, 255, 1, 0, 5, 0]), _reader(read))


def test_an_error_on_a_valid_event_is_named_by_its_class() -> None:
    """Errors are documented only for corrupt events."""

    def read(*_arguments: object) -> object:
        raise ZeroDivisionError

    with pytest.raises(Violation, match="events: table map: ZeroDivisionError"):
        events.check(bytes(8), _reader(read))


def test_values_are_compared_by_type() -> None:
    """True differs from 1, but bytes equal the string that they encode."""
    assert events.same({b"k": [b"x", 1]}, {"k": ["x", 1]})
    assert not events.same(1, True)
    assert not events.same(None, "")


@pytest.mark.integration
@settings(max_examples=200, deadline=None)
@given(st.binary(max_size=40))
def test_parameters_round_trip_as_binary_cells(data: bytes) -> None:
    value = draw_value(Choices(data))
    kind, body = parameter(value)
    if value is not None:
        cell, end = binary_cell(kind, body, 0)
        assert end == len(body)
        assert binary_means(cell, value)
    assert not binary_means(b"another", datetime.timedelta(1))
    assert columns.MEMBERS


def test_a_server_that_does_not_answer_a_login_is_detected() -> None:
    nothing = ScriptedOutcome(b"", (), True)
    silent = MimicServer(
        "silent", lambda _chunks, _answers: nothing, lambda _chunks: SessionOutcome(b"", ())
    )
    with pytest.raises(Violation, match="a valid login is rejected"):
        commands.check(b"", silent)
    with pytest.raises(Violation, match="a valid login is rejected"):
        session.check(b"", silent)


@pytest.mark.integration
def test_current_mysql_mimic_and_replication_read_simple_inputs() -> None:
    pytest.importorskip("mysql_mimic")
    pytest.importorskip("pymysqlreplication")
    import logging

    from fuzzfarm.targets.mysql.subjects.binlog.replication import mysql_replication
    from fuzzfarm.targets.mysql.subjects.mimic.server import mysql_mimic

    try:
        commands.check(b"\3\0\0", mysql_mimic())
        events.check(bytes(8), mysql_replication())
    finally:
        logging.disable(logging.NOTSET)
