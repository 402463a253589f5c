"""Plays a dialog with the reference client, which logs in and sends one command for each reply."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Final, TypeVar

from fuzzfarm.targets.mysql.checks import expected_values, scan
from fuzzfarm.targets.mysql.checks.answers import Answer
from fuzzfarm.targets.mysql.checks.servers.replaying import ReplayingServer
from fuzzfarm.targets.mysql.inputs.credentials import PASSWORD, user
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, Options
from fuzzfarm.targets.mysql.inputs.parameters import SETS
from fuzzfarm.targets.mysql.interface import ConnectionOutcome
from fuzzfarm.targets.mysql.reference import handshake, packets, results, statements
from fuzzfarm.targets.mysql.reference.packets import ProtocolError

T = TypeVar("T")
PING: Final = b"\x0e"
QUERY: Final = b"\x03"
PREPARE: Final = b"\x16"
MAX_PACKET: Final = 1 << 24
"""The size in bytes of the longest command, as the client announces it at login."""
UTF8MB4: Final = 45
"""The ID of the client's character set."""
RULES: Final = expected_values.Rules()


class _Connection:
    """A connection that reads and writes whole packets."""

    def __init__(self, server: ReplayingServer) -> None:
        self.server = server
        self._reader = packets.PacketReader()
        self._waiting: list[packets.Packet] = []
        self.sequence = 0

    def read(self) -> bytes:
        """Return the next payload. Raise ProtocolError at the end of the stream."""
        while not self._waiting:
            chunk = self.server.wanted()
            if not chunk:
                raise ProtocolError("the connection ends")
            self._waiting = self._reader.feed(chunk)
        packet = self._waiting.pop(0)
        self.sequence = packet.sequence + 1
        return packet.payload

    def write(self, payload: bytes, *, command: bool = True) -> None:
        """Send a payload. A command resets the sequence number to 0."""
        data, _ = packets.write_packets(payload, 0 if command else self.sequence)
        self.server.received(data)

    def run(self, replies: Generator[None, bytes, T]) -> T:
        """Send payloads to a reply parser until it finishes, and return its result."""
        next(replies)
        while True:
            try:
                replies.send(self.read())
            except StopIteration as stop:
                result: T = stop.value
                return result


def converse(dialog: Dialog, sizes: Sequence[int] = ()) -> ConnectionOutcome:
    """Play a dialog on a new connection, as `Implementation.converse` describes."""
    server = ReplayingServer(dialog, sizes)
    connection = _Connection(server)
    events: list[object] = []
    error = None
    try:
        _connect(connection, dialog.options)
        server.begin()
        _play(connection, dialog.options, events)
    except (ProtocolError, results.ServerError) as refused:
        error = type(refused).__name__
    return ConnectionOutcome(tuple(events), error, bytes(server.sent))


def _connect(connection: _Connection, options: Options) -> None:
    greeting = handshake.parse_greeting(connection.read())
    who = user(options)
    wanted = handshake.WANTED
    if who.database:
        wanted |= handshake.CONNECT_WITH_DB
    response = handshake.Response(  # keyword arguments would take twice as long
        wanted & greeting.capabilities,
        MAX_PACKET,
        UTF8MB4,
        who.name.encode(),
        handshake.proof(greeting.plugin, PASSWORD.encode(), greeting.challenge),
        who.database.encode(),
        greeting.plugin,
        ((b"program_name", who.program.encode()),),
    )
    connection.write(handshake.write_response(response), command=False)
    while True:
        payload = connection.read()
        results.check_error(payload)
        if payload[0] == 0:
            results.read_ok(payload)
            return
        if payload[0] == 0xFE:
            plugin, _, challenge = payload[1:].partition(b"\0")
            answer = handshake.proof(plugin, PASSWORD.encode(), challenge)
            connection.write(answer, command=False)
        elif payload != b"\x01\x03":
            raise ProtocolError("neither a result of the login nor a step of it")


def _play(connection: _Connection, options: Options, events: list[object]) -> None:
    """Send one command for each reply that the server has."""
    if options.command == "prepare":
        _prepared(connection, options, events)
        return
    for number in range(len(connection.server.replies)):
        if options.command == "ping":
            connection.write(PING)
        else:
            connection.write(QUERY + f"SELECT {number}".encode())
        _reply(connection, options, events, binary=False)


def _prepared(connection: _Connection, options: Options, events: list[object]) -> None:
    if not connection.server.replies:
        return
    values = SETS[options.parameters % len(SETS)]
    connection.write(PREPARE + b"SELECT " + b",".join([b"?"] * len(values)))
    try:
        number, count = connection.run(results.read_prepared())
    except results.ServerError as error:
        events.append(Answer(code=error.code, text=error.text))
        return
    for _ in connection.server.replies[1:]:
        connection.write(statements.write_execute(number, values[:count]))
        _reply(connection, options, events, binary=True)


def _reply(
    connection: _Connection, options: Options, events: list[object], *, binary: bool
) -> None:
    found: list[results.ResultSet] = []
    error: results.ServerError | None = None
    ping = options.command == "ping"
    try:
        connection.run(results.read_pong() if ping else results.read_reply(found, binary=binary))
    except results.ServerError as reported:
        error = reported
    shown = found[:1] if options.command == "early" else found
    events.extend(_answer(result, options) for result in shown)
    if error is not None:
        events.append(Answer(code=error.code, text=error.text))
    elif ping:
        events.append(Answer())


def _answer(result: results.ResultSet, options: Options) -> Answer:
    if not result.fields:
        return Answer(
            affected=result.affected, insert_id=result.insert_id, warnings=result.warnings
        )
    columns = tuple(
        scan.Column(field.name, field.type, field.flags, field.charset, field.decimals)
        for field in result.fields
    )
    rows = result.rows[:1] if options.command == "early" else result.rows
    table = scan.Table(columns, rows, result.binary, result.warnings)
    answer = expected_values.expected(table, options, RULES)
    if answer is None:
        raise ProtocolError("no answer")
    return answer
