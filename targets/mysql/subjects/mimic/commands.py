"""The check `commands`: a server answers each command once, with the rows that its session
returned.

The server's output must not depend on how the client's bytes are split. If the server interpolates
a parameter of a prepared statement into the SQL text, it must write one literal with that value.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.mysql.checks.literals.expected import Wrong, kind_of, read_value
from fuzzfarm.targets.mysql.checks.literals.lexer import Lexer
from fuzzfarm.targets.mysql.checks.servers.well_behaved import Packets
from fuzzfarm.targets.mysql.subjects.binlog.choices import Choices
from fuzzfarm.targets.mysql.subjects.mimic.commands_input import (
    DEPRECATE_EOF,
    Conversation,
    Turn,
    draw_talk,
)
from fuzzfarm.targets.mysql.subjects.mimic.server import MimicServer, Rows, ScriptedOutcome
from fuzzfarm.targets.mysql.subjects.mimic.values import (
    binary_cell,
    binary_means,
    read_length,
    text_means,
)
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

CUTS: Final = (1, 2, 3, 4, 5, 7, 16, 64, 1000)
MOST_PIECES: Final = 400
"""The number of chunks after which the rest of the stream is sent as one chunk."""
NOT_SUPPORTED: Final = 1235
LAST_ROW_SENT: Final = 0x80


def check(data: bytes, subject: MimicServer) -> None:
    """Raise Violation if a reply is wrong or missing, or depends on how the stream is split."""
    choices = Choices(data)
    size = choices.choice(CUTS)
    headers = choices.chance(0.3)
    talk = draw_talk(choices)
    answers: list[Rows | None] = [turn.rows for turn in talk.turns if turn.statement is not None]
    note("commands", lambda: [turn.name for turn in talk.turns])
    note("sent", talk.packets)
    note("rows from the session", answers)
    whole = subject.serve((b"".join(talk.packets()),), answers)
    note("reply", lambda: _without_salt(whole.sent))
    _require_answers(talk, whole)
    note("sent again in chunks of", size)
    pieces = subject.serve(list(_cut(talk.packets(), size, headers=headers)), answers)
    if _without_salt(pieces.sent) != _without_salt(whole.sent) or pieces.queries != whole.queries:
        where = "a header" if headers else "a payload"
        raise Violation(
            f"commands: the answers differ when the stream is cut within {where}",
            "the output without splitting is expected",
            expected=whole.sent[-200:],
            actual=pieces.sent[-200:],
        )


def _cut(packets: Sequence[bytes], size: int, *, headers: bool) -> Iterator[bytes]:
    """Yield the packets in chunks of `size` bytes. Headers are only split if `headers` is true."""
    pieces: list[bytes] = []
    for number, data in enumerate(packets):
        # A split login makes every server read past its end, which would hide other bugs.
        start = 0 if headers else 4 + size if number else len(data)
        pieces += [data[:start]] if start else []
        pieces += [data[at : at + size] for at in range(start, len(data), size)]
    yield from pieces[:MOST_PIECES]
    yield b"".join(pieces[MOST_PIECES:])


def _without_salt(sent: bytes) -> bytes:
    """Return the server's output without the greeting, whose salt and connection ID vary."""
    return sent[4 + int.from_bytes(sent[:3], "little") :]


def _require_answers(talk: Conversation, outcome: ScriptedOutcome) -> None:
    packets = Packets().feed(outcome.sent)
    if len(packets) < 2 or packets[1][1][:1] != b"\0":
        raise Violation(
            "commands: a valid login is rejected",
            repr(outcome.sent[-200:]),
            key="commands: a login is refused",
        )
    replies = ReplyReader(packets[2:], eof=not talk.flags & DEPRECATE_EOF)
    queries = iter(outcome.queries)
    kinds: list[int] = []
    for turn in talk.turns:
        code = replies.error_code()
        if turn.statement is not None and code == NOT_SUPPORTED:
            # The server reports an unsupported feature, so what its session received is
            # unspecified.
            return
        if turn.statement is not None and code:
            raise Violation(
                f"commands: {turn.name} is answered with an error", repr(replies.left[:1])[:300]
            )
        if turn.statement is not None:
            _require_statement(turn, next(queries, None))
        _require_reply(turn, replies, kinds)
    if replies.left:
        raise Violation("commands: more answers than commands", repr(replies.left[:3])[:300])


def _require_statement(turn: Turn, query: str | None) -> None:
    """Require that the session received the statement, with one literal for each placeholder."""
    if query is None:
        raise Violation(f"commands: {turn.name}: the statement does not reach the session")
    if not turn.parameters:
        if query != turn.statement:
            raise Violation(
                f"commands: {turn.name}: the session receives a changed statement",
                expected=turn.statement,
                actual=query,
                key=f"commands: {turn.name}: another statement",
            )
        return
    data = query.encode("utf-8", "surrogatepass")
    at = len("SELECT ")
    value: object = None
    try:
        for number, value in enumerate(turn.parameters):
            if number:
                if data[at : at + 2] != b", ":
                    raise Wrong(kind_of(turn.parameters[number - 1]), "is not one literal")
                at += 2
            at = read_value(value, Lexer(), data, at)
        if at != len(data):
            raise Wrong(kind_of(value), "is not one literal")
    except Wrong as wrong:
        raise Violation(
            f"commands: a parameter of type {wrong.summary}",
            f"{data!r:.300}",
            **wrong.values,
            key=f"commands: a parameter, {wrong.location}, {wrong.what}",
        ) from None


def _require_reply(turn: Turn, replies: ReplyReader, kinds: list[int]) -> None:
    try:
        match turn.kind:
            case "none":
                return
            case "any":
                replies.skip()
            case "maybe":
                replies.skip_error()
            case "ok":
                replies.ok(turn.name)
            case "prepared":
                replies.prepared(len(turn.parameters))
            case "open":
                # A cursor's rows arrive when they are fetched, and are decoded with these column
                # types.
                kinds[:] = replies.columns(ends=True)
            case "fetched":
                _require_rows(turn, replies.fetched(kinds, len(turn.rows or ()), last=turn.last))
            case _:
                _require_rows(turn, replies.rows(binary=turn.binary))
    except (IndexError, KeyError, struct.error, ValueError) as error:
        raise Violation(
            f"commands: {turn.name}: the reply is truncated or malformed",
            f"{error}",
            key=f"commands: {turn.name}: an answer that is cut or wrong",
        ) from None


def _require_rows(turn: Turn, found: list[list[object]]) -> None:
    wanted = turn.rows or ()
    if len(found) != len(wanted):
        raise Violation(
            f"commands: {turn.name}: wrong number of rows", expected=len(wanted), actual=len(found)
        )
    for row, values in zip(found, wanted, strict=True):
        for cell, value in zip(row, values, strict=True):
            if turn.binary:
                means = binary_means(cell, value)
            else:
                assert cell is None or isinstance(cell, bytes), "a cell of the text protocol"
                means = text_means(cell, value)
            if not means:
                protocol = "binary" if turn.binary else "text"
                raise Violation(
                    f"commands: {kind_of(value)} in a {protocol} row has the wrong value",
                    expected=value,
                    actual=cell,
                    key=f"commands: {kind_of(value)} in a {protocol} row has another value",
                )


class ReplyReader:
    """A parser that consumes a server's output one reply at a time."""

    def __init__(self, packets: Sequence[tuple[int, bytes]], *, eof: bool) -> None:
        self.left = list(packets)
        self._eof = eof

    def _take(self, expected: int | None = None) -> bytes:
        if not self.left:
            raise Violation("commands: a reply is missing", key="commands: an answer does not come")
        sequence, payload = self.left.pop(0)
        if expected is not None and sequence != expected & 0xFF:
            raise Violation(
                "commands: a wrong sequence number", expected=expected & 0xFF, actual=sequence
            )
        return payload

    def error_code(self) -> int:
        """Return the error code if the next packet is an error, and otherwise 0."""
        head = self.left[0][1] if self.left else b""
        return int.from_bytes(head[1:3], "little") if head[:1] == b"\xff" else 0

    def skip(self) -> None:
        """Consume one reply, however many packets it has."""
        self._take(1)
        while self.left and self.left[0][0] > 1:
            self._take()

    def skip_error(self) -> None:
        """Consume the next packet if it is an error."""
        if self.left and self.left[0][1][:1] == b"\xff":
            self._take(1)

    def ok(self, name: str) -> None:
        """Consume an OK packet, or raise Violation if the next packet is something else."""
        payload = self._take(1)
        if payload[:1] != b"\0":
            raise Violation(f"commands: {name} is not answered with OK", repr(payload[:100]))

    def prepared(self, count: int) -> None:
        """Consume the reply to a prepare command, which must announce `count` parameters."""
        head = self._take(1)
        if head[:1] != b"\0" or int.from_bytes(head[7:9], "little") != count:
            raise Violation(
                "commands: prepare counts its parameters wrongly",
                repr(head[:100]),
                expected=count,
                actual=int.from_bytes(head[7:9], "little"),
            )
        for number in range(count):
            self._take(2 + number)
        # Some servers end the definitions with EOF even though the client asked for no EOF packets.
        if count and self.left and self.left[0][1][:1] == b"\xfe" and len(self.left[0][1]) < 9:
            self._take(2 + count)

    def columns(self, *, ends: bool) -> list[int]:
        """Consume the column definitions and return their types.

        A closing packet is consumed too if EOF packets are in use or `ends` is true.
        """
        head = self._take(1)
        if head[:1] == b"\xff":
            raise Violation(
                "commands: the server sends an error instead of rows",
                repr(head[:200]),
                key="commands: an error in the place of rows",
            )
        width, _ = read_length(head, 0)
        kinds = [_kind(self._take(2 + number)) for number in range(width)]
        if self._eof or ends:
            self._take(2 + width)
        return kinds

    def fetched(self, kinds: Sequence[int], most: int, *, last: bool) -> list[list[object]]:
        """Consume and return the rows of a fetch.

        If `last` is true, the server must flag them as the last rows.
        """
        rows: list[list[object]] = []
        at = 1
        while True:
            data = self._take(at)
            at += 1
            if data[:1] == b"\xff":
                raise Violation("commands: fetch is answered with an error", repr(data[:200]))
            if data[:1] == b"\xfe" and len(data) < 0xFFFFFF:
                break
            if len(rows) >= most:
                raise Violation("commands: fetch: more rows than were asked for")
            rows.append(_binary_row(kinds, data))
        status = data[3:5] if self._eof else data[read_length(data, read_length(data, 1)[1])[1] :]
        if last and not int.from_bytes(status[:2], "little") & LAST_ROW_SENT:
            raise Violation(
                "commands: fetch: the last rows lack the LAST_ROW_SENT flag",
                key="commands: fetch: the last row is not called the last",
            )
        return rows

    def rows(self, *, binary: bool) -> list[list[object]]:
        """Consume a whole result set and return its rows."""
        kinds = self.columns(ends=False)
        width = len(kinds)
        at = 2 + width + self._eof
        rows: list[list[object]] = []
        while True:
            data = self._take(at)
            at += 1
            if data[:1] == b"\xfe" and len(data) < 0xFFFFFF and self._ends(data):
                return rows
            if data[:1] == b"\xff":
                raise Violation(
                    "commands: the server sends an error instead of rows",
                    repr(data[:200]),
                    key="commands: an error in the place of rows",
                )
            rows.append(_binary_row(kinds, data) if binary else _text_row(width, data))

    def _ends(self, data: bytes) -> bool:
        return len(data) < 9 if self._eof else True


def _kind(definition: bytes) -> int:
    """Return the type code from a column definition."""
    at = 0
    for _ in range(6):
        size, at = read_length(definition, at)
        at += size
    return definition[at + 7]


def _text_row(width: int, data: bytes) -> list[object]:
    cells: list[object] = []
    at = 0
    for _ in range(width):
        if data[at] == 0xFB:
            cells.append(None)
            at += 1
            continue
        size, at = read_length(data, at)
        cells.append(data[at : at + size])
        at += size
    if at != len(data):
        raise ValueError("a row that goes on")
    return cells


def _binary_row(kinds: Sequence[int], data: bytes) -> list[object]:
    nulls = data[1 : 1 + (len(kinds) + 9) // 8]
    at = 1 + len(nulls)
    cells: list[object] = []
    for number, kind in enumerate(kinds):
        if nulls[(number + 2) // 8] >> (number + 2) % 8 & 1:
            cells.append(None)
            continue
        cell, at = binary_cell(kind, data, at)
        cells.append(cell)
    if at != len(data):
        raise ValueError("a row that goes on")
    return cells
