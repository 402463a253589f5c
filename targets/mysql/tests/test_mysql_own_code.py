"""`mysql@MODULE:NAME` recognizes a packet reader, a statement-ID parser and a classifier."""

import re
import struct

import pytest

from fuzzfarm.targets.mysql.checks.packets import check
from fuzzfarm.targets.mysql.inputs import dialog
from fuzzfarm.targets.mysql.reference import packets
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.own_code import failures, finds, jobs

BOUNDARY = "packets: the reader finds the wrong end of a packet"
WRONG_ID = "packets: number of a statement"


def _read(read, width=3, is_checked=True):
    header = read(4)
    if len(header) < 4:
        return None
    size = int.from_bytes(header[:width], "little")
    payload = read(size)
    if len(payload) < size and is_checked:
        raise ConnectionError("short payload")
    return header[3], payload


def from_stream(stream):
    return _read(stream.read)


async def from_asyncio(reader):
    header = await reader.readexactly(4)
    return await reader.readexactly(int.from_bytes(header[:3], "little"))


def from_bytes(data):
    end = 4 + int.from_bytes(data[:3], "little")
    return None if len(data) < end else (data[3], data[4:end], data[end:])


def short_length(stream):
    return _read(stream.read, width=2)


def unchecked_end(stream):
    return _read(stream.read, is_checked=False)


def single_recv(connection):
    return _read(connection.recv)


def signed_number(stream):
    packet = _read(stream.read)
    return packet and (packet[0] & 0x7F, packet[1])


def statement_id(payload):
    return struct.unpack_from("<I", payload, 1)[0] if len(payload) >= 5 else None


def id_without_command(body):
    if len(body) < 4:
        raise ValueError("too short")
    return {"id": int.from_bytes(body[:4], "little")}


def signed_id(payload):
    return struct.unpack_from("<i", payload, 1)[0] if len(payload) >= 5 else None


def unchecked_id(payload):
    return int.from_bytes(payload[1:5], "little")


def first_word(sql):
    return sql.upper().split()[:1] in (["SELECT"], ["SHOW"])


def careful(sql: bytes):
    is_read = first_word(sql.decode()) and not re.search(rb"(?i)update|share|;\s*\w", sql)
    return "replica" if is_read else "primary"


def upper_case_only(sql):
    return sql.split()[:1] == ["SELECT"]


def with_is_a_read(sql):
    return first_word(sql) or sql.upper().startswith("WITH")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "declarations"),
    [
        (from_stream, ""),
        pytest.param(from_asyncio, "", marks=pytest.mark.nightly),
        pytest.param(from_bytes, "", marks=pytest.mark.nightly),
        pytest.param(packets.PacketReader, "joins", marks=pytest.mark.nightly),
        (statement_id, ""),
        (id_without_command, ""),
        (first_word, ""),
        (careful, "locks&multi-statements"),
    ],
)
def test_a_correct_part_passes(code, declarations):
    assert failures("mysql", code, declarations, executions=200) == {}


@pytest.mark.parametrize(
    ("code", "declarations", "key"),
    [
        (short_length, "", BOUNDARY),
        (unchecked_end, "", BOUNDARY),
        (single_recv, "", "packets: the reader rejects valid packets"),
        (signed_number, "", "packets: the reader returns a wrong sequence number"),
        (from_stream, "max-payload-bytes=99", "packets: the reader returns a payload beyond max-"),
        (signed_id, "", WRONG_ID),
        (unchecked_id, "", WRONG_ID),
        (upper_case_only, "", "classify: a plain SELECT counts as no read"),
        (with_is_a_read, "", "classify: a write counts as a read"),
        (first_word, "locks", "classify: a SELECT that locks rows counts as a read"),
        (first_word, "multi-statements", "classify: a query whose second statement writes"),
    ],
)
def test_a_broken_promise_is_found(code, declarations, key):
    assert finds("mysql", code, declarations, key)


@pytest.mark.integration
def test_joining_is_demanded_only_if_it_is_declared():
    data = dialog.enlarged(dialog.write(b"", [(b"\x03", dialog.LARGE + 5)]))
    check(data, jobs("mysql", from_stream)[1])
    with pytest.raises(AssertionError, match="wrong payload"):
        check(data, jobs("mysql", from_stream, "joins")[1])


def test_a_wrong_shape_gets_the_call_and_the_next_step():
    with pytest.raises(FarmError, match=r"mysql.md\n  tried: escape.*\n.*\n.*--for re:escape"):
        jobs("mysql", re.escape)
