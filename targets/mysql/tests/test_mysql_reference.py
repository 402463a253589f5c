"""The reference codec follows the protocol at the boundaries of every encoding."""

from __future__ import annotations

import datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.targets.mysql.checks.servers.well_behaved import greeting
from fuzzfarm.targets.mysql.inputs.dialog import MAX_PAYLOAD
from fuzzfarm.targets.mysql.reference import handshake, packets, statements
from fuzzfarm.targets.mysql.reference.classify import classify_mysql_query
from fuzzfarm.targets.mysql.reference.packets import PacketReader, ProtocolError


@pytest.mark.integration
@given(st.lists(st.binary(max_size=300), max_size=5), st.integers(1, 40))
def test_packets_round_trip_in_chunks_of_any_size(payloads: list[bytes], size: int) -> None:
    stream, sequence = b"", 0
    for payload in payloads:
        data, sequence = packets.write_packets(payload, sequence)
        stream += data
    reader = PacketReader()
    found = [
        packet
        for at in range(0, len(stream), size)
        for packet in reader.feed(stream[at : at + size])
    ]
    assert [packet.payload for packet in found] == payloads


@pytest.mark.parametrize("size", [MAX_PAYLOAD - 1, MAX_PAYLOAD, MAX_PAYLOAD + 1])
def test_a_payload_of_16_mib_is_continued(size: int) -> None:
    """A payload of at least 2^24-1 bytes needs a further packet, which may be empty."""
    data, sequence = packets.write_packets(bytes(size), 0)
    assert sequence == 1 + (size >= MAX_PAYLOAD)
    (packet,) = PacketReader().feed(data)
    assert len(packet.payload) == size


@pytest.mark.parametrize("cut", [2, 9, MAX_PAYLOAD + 4, MAX_PAYLOAD + 6, MAX_PAYLOAD + 11])
def test_a_continued_payload_is_reassembled_from_two_chunks(cut: int) -> None:
    """It has the sequence number of its last part, and does not leak into the next packet."""
    payload = b"a" * MAX_PAYLOAD + b"end"
    stream = packets.write_packets(payload, 7)[0] + packets.write_packets(b"next", 9)[0]
    reader = PacketReader()
    found = reader.feed(stream[:cut]) + reader.feed(stream[cut:])
    assert [(one.sequence, one.payload == payload) for one in found] == [(8, True), (9, False)]
    assert found[1].payload == b"next"


def test_an_announced_length_allocates_no_memory() -> None:
    """After a header alone, the reader holds only those four bytes."""
    reader = PacketReader()
    assert reader.feed(b"\xff\xff\xff\0") == []
    assert len(reader._buffer) == 4


@pytest.mark.parametrize("number", [0, 250, 251, 252, 65535, 65536, 2**24 - 1, 2**24, 2**64 - 1])
def test_length_encoded_integers_round_trip_at_each_boundary(number: int) -> None:
    """An encoding that lacks its last byte is rejected."""
    data = packets.write_integer(number)
    assert packets.read_integer(data, 0) == (number, len(data))
    assert packets.read_integer(data[:-1], 0) is None


def test_numbers_without_a_length_encoding_are_rejected() -> None:
    for number in (-1, 2**64):
        with pytest.raises(ValueError, match="no length-encoding"):
            packets.write_integer(number)


@pytest.mark.parametrize(
    ("payload", "number"),
    [
        (b"", None),
        (b"\x17\0\0\0", None),
        (b"\x17\x01\0\0\0", 1),
        (b"\x17\xff\xff\xff\xff", 2**32 - 1),
    ],
)
def test_a_statement_id_needs_five_bytes(payload: bytes, number: int | None) -> None:
    """A shorter payload has no ID, and further bytes are ignored."""
    assert packets.parse_stmt_id(payload) == number


def test_a_truncated_greeting_is_parsed_or_raises_protocol_error() -> None:
    hello = greeting()
    read = 0
    for size in range(len(hello) + 1):
        try:
            read += handshake.parse_greeting(hello[:size]).challenge.startswith(b"abcdefgh")
        except ProtocolError:
            continue
    assert read > 30


def test_a_login_round_trips() -> None:
    """This includes an attribute of more than 255 bytes."""
    login = handshake.Response(
        handshake.WANTED | handshake.CONNECT_WITH_DB,
        1 << 24,
        45,
        b"root",
        b"p" * 32,
        b"d" * 64,
        b"caching_sha2_password",
        ((b"program_name", b"x" * 300),),
    )
    assert handshake.parse_response(handshake.write_response(login)) == login


@pytest.mark.parametrize(
    ("values", "encoded"),
    [
        ((), b""),
        ((None, "a"), b"\1\1\x06\0\xfd\0\1a"),
        ((-1,), b"\0\1\x08\0" + b"\xff" * 8),
        ((datetime.date(2024, 2, 29),), b"\0\1\x0a\0\4\xe8\x07\x02\x1d"),
    ],
)
def test_parameters_follow_the_null_bits_and_the_types(values, encoded):
    assert statements.write_execute(7, values) == b"\x17\7\0\0\0\0\1\0\0\0" + encoded


@pytest.mark.parametrize(
    ("statement", "kind"),
    [
        (b"select 1", "read"),
        (b"\tSHOW TABLES", "read"),
        (b"SELECT 'for share'", "write"),
        (b"SELECT 1 for update", "write"),
        (b"BEGIN", "begin"),
        (b"BEGIN;", "write"),
        (b"START TRANSACTION", "begin"),
        (b"ROLLBACK TO SAVEPOINT x", "end"),
        (b"/*c*/ SELECT 1", "write"),
        (b"(SELECT 1)", "write"),
        (b"", "write"),
    ],
)
def test_statements_are_classified_by_their_first_word(statement: bytes, kind: str) -> None:
    """The expected values follow the contract, including its quirks."""
    assert classify_mysql_query(statement) == kind
