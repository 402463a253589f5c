"""Yields simpler dialogs, first those whose replies stay well-formed."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.reduction import shorter
from fuzzfarm.targets.mysql.checks import scan
from fuzzfarm.targets.mysql.checks.payload_cursor import Cursor
from fuzzfarm.targets.mysql.checks.servers import well_behaved
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, InputPacket, Options, grown

MOST_LOGIN_PACKETS: Final = 4
MOST_SHORTENED_BYTES: Final = 300
_MESSAGE: Final = b"Failed"
_NULL: Final = b"\xfb"


def simpler(dialog: Dialog) -> Iterator[Dialog]:
    """Yield dialogs with fewer options, replies, results, columns, rows or bytes."""
    options = dialog.options
    packets = dialog.packets
    if options.own_start or options.numbered:
        usual = dataclasses.replace(options, own_start=False, numbered=False)
        plain = packets
        if options.numbered:
            plain = tuple(dataclasses.replace(packet, fourth=0) for packet in packets)
        for start in range(MOST_LOGIN_PACKETS + 1):
            yield Dialog(usual, tuple(plain[start:]))
    for field in dataclasses.fields(Options):
        if field.name not in ("own_start", "numbered"):
            yield Dialog(
                dataclasses.replace(options, **{field.name: getattr(Options(), field.name)}),
                packets,
            )
    yield from (Dialog(options, tuple(other)) for other in _fewer(dialog))
    yield from (Dialog(options, tuple(other)) for other in _shorter(packets))


def _fewer(dialog: Dialog) -> Iterator[Sequence[InputPacket]]:
    packets = dialog.packets
    yield ()
    for reply in scan.replies(dialog, 0):
        yield packets[reply.start : reply.end]
        yield packets[: reply.start] + packets[reply.end :]
        if reply.complete:
            yield from _single_cells(packets, reply)
        for result in reply.results:
            failed = getattr(result, "failed", result)
            if isinstance(failed, scan.Failed):
                yield [InputPacket(well_behaved.error(_MESSAGE, failed.code))]
    for index, packet in enumerate(packets):
        yield packets[:index] + packets[index + 1 :]
        if packet.fourth and not dialog.options.numbered:
            yield (*packets[:index], dataclasses.replace(packet, fourth=0), *packets[index + 1 :])


def _single_cells(packets: Sequence[InputPacket], reply: scan.Reply) -> Iterator[list[InputPacket]]:
    """Yield a result with one plain column for the end, and for each cell, of each table."""
    tables = (result for result in reply.results if isinstance(result, scan.Table))
    for table, end in zip(tables, reply.column_ends, strict=False):
        rows = [Cursor(grown(packet)) for packet in packets[end + 1 :][: len(table.rows)]]
        last = packets[end + 1 + len(rows)].payload
        eof = well_behaved.eof()
        for index, column in enumerate(table.columns):
            plain = well_behaved.column(b"a", column.type, column.charset)
            cells = [[], *([_next_cell(row)] for row in rows)]
            for definition in (plain, grown(packets[end - len(table.columns) + index])):
                for cell in cells:
                    for final in (eof, last if table.failed else last[:3] + eof[3:]):
                        yield [*map(InputPacket, (b"\x01", definition, eof, *cell, final))]


def _next_cell(row: Cursor) -> bytes:
    start = row.at
    if row.data.startswith(_NULL, start):
        return row.take(1)
    row.string()
    return row.data[start : row.at]


def _shorter(packets: Sequence[InputPacket]) -> Iterator[Sequence[InputPacket]]:
    """Yield the packets with a shorter last one, which is usually the malformed one."""
    is_error = packets and packets[-1].payload.endswith(_MESSAGE)
    if packets and len(packets[-1].payload) <= MOST_SHORTENED_BYTES and not is_error:
        for payload in shorter(packets[-1].payload):
            yield (*packets[:-1], dataclasses.replace(packets[-1], payload=payload))
