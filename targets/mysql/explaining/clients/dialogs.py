"""Explains the failures of the checks `packets`, `split` and `roundtrip` on a client."""

from __future__ import annotations

import contextlib
import dataclasses
import io
import traceback
import warnings
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.reduction import shorter, smallest
from fuzzfarm.targets.mysql.checks import expected_values, packets, roundtrip, rules, scan, split
from fuzzfarm.targets.mysql.checks.answers import Part
from fuzzfarm.targets.mysql.checks.expected_answers import keeps_protocol
from fuzzfarm.targets.mysql.checks.payload_cursor import Cursor
from fuzzfarm.targets.mysql.checks.roundtrip import WrongAnswer
from fuzzfarm.targets.mysql.checks.servers import well_behaved
from fuzzfarm.targets.mysql.explaining.clients import dialog_scripts
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, InputPacket, Options, grown
from fuzzfarm.targets.mysql.interface import Implementation
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.same_failure import can_repeat, error_of, is_same

MOST_LOGIN_PACKETS: Final = 4
MOST_SHORTENED_BYTES: Final = 300
_MESSAGE: Final = b"Failed"
_NULL: Final = b"\xfb"
_CHECKS: Final = {"packets": packets.check, "roundtrip": roundtrip.check, "split": split.check}
_COST_OF_LARGE: Final = 40
"""The number of attempts for which a dialog with a packet of 16 MiB counts."""
_OPTIONS: Final = {
    "plugin": "caching_sha2_password",
    "long_names": "long names in the login",
    "charset": "another character set",
    "upper": "a character set in upper case",
    "debug": "the debug mode",
}


def assess(failed: FailedCase) -> Assessment:
    """Classify a dialog by the protocol and by its values."""
    dialog = failed.subject.read(failed.data)
    violation = failed.violation
    rule = None
    if violation is not None and not violation.rule:
        rule = rules.CHUNKS if failed.check == "split" else rules.REPLIES
    # Only an answer that comes before any malformed packet is judged.
    if not (isinstance(failed.facts, WrongAnswer) or _is_valid(dialog, failed.subject)):
        return Assessment(InputClass.MALFORMED, rule, is_convincing=keeps_protocol(dialog))
    return Assessment(InputClass.EXTREME if dialog.large else InputClass.VALID, rule)


def _is_valid(dialog: Dialog, subject: Implementation) -> bool:
    expected = subject.expect(dialog) if subject.expect is not None else None
    return expected is not None and expected.settled


def explain(failed: FailedCase) -> Explanation:
    """Return PyMySQL's calls for the simplest dialog that fails alike."""
    subject: Implementation = failed.subject
    dialog = subject.read(failed.data)
    error = failed.error
    is_valid = _is_valid(dialog, subject)

    def error_for(other: Dialog) -> Exception | None:
        if is_valid and not _is_valid(other, subject):
            return None
        reading = dataclasses.replace(subject, read=lambda _: other)
        return error_of(_CHECKS[failed.check], failed.data, reading)

    with warnings.catch_warnings(), contextlib.redirect_stderr(io.StringIO()):
        warnings.simplefilter("ignore")
        needed = dialog.options
        if can_repeat(error):
            dialog = smallest(
                dialog, _simpler, lambda other: is_same(error_for(other), error), cost=_cost
            )
            error = error_for(dialog) or error
            needed = _needed_options(dialog, error_for)
        expected, script = dialog_scripts.written(dialog, subject, error)
    function = "pymysql.cursors.Cursor.execute"
    if dialog.options.own_start or dialog.options.numbered or not dialog.packets:
        function = "pymysql.Connection.connect"
    return Explanation(
        function=function,
        summary=error.symptom if isinstance(error, Violation) else "",
        expected=expected,
        needs=tuple(
            _needs(Dialog(needed, dialog.packets), error, is_valid=_is_valid(dialog, subject))
        ),
        script=script,
    )


def _cost(dialog: Dialog) -> int:
    return _COST_OF_LARGE if dialog.large else 1


def _needed_options(dialog: Dialog, error_for: Callable[[Dialog], Exception | None]) -> Options:
    """Return the options without those that only the crash key names, but no failure needs."""
    options = dialog.options
    for name in ("charset", "command"):
        plain = dataclasses.replace(options, **{name: getattr(Options(), name)})
        if plain != options and error_for(Dialog(plain, dialog.packets)):
            options = plain
    return options


def _needs(dialog: Dialog, error: BaseException, *, is_valid: bool) -> Iterator[str]:
    if isinstance(error, Violation) and error.__cause__ is not None:
        # A client that omits validation in one place of a module omits it in many.
        frames = (frame for frame, _ in traceback.walk_tb(error.__cause__.__traceback__))
        modules = [frame.f_globals.get("__name__") for frame in frames]
        if "pymysql.converters" in modules:
            yield "a value that does not suit its column"
        else:
            is_login = dialog.options.own_start or dialog.options.numbered
            yield "a malformed login" if is_login else "a malformed reply"
        return
    facts = error.facts if isinstance(error, Violation) else None
    if isinstance(facts, WrongAnswer):
        if facts.part is not Part.VALUES:
            yield f"an answer with a certain {facts.part} field"
    elif isinstance(error, Violation):
        yield f"a case in which {error.symptom}"
    elif not is_valid:
        return
    options = dialog.options
    yield from (
        need
        for name, need in _OPTIONS.items()
        if getattr(options, name) != getattr(Options(), name)
    )
    if options.command != Options().command:
        yield f"a command of the kind {options.command}"
    for reply in scan.replies(dialog, 0):
        for table in reply.results:
            if isinstance(table, scan.Table) and table.rows and len(table.columns) == 1:
                yield f"a value of the type {expected_values.kind(table.columns[0].type)}"


def _simpler(dialog: Dialog) -> Iterator[Dialog]:
    """Yield dialogs with fewer options, replies, results, columns, rows or bytes.

    Those whose replies stay well-formed come first.
    """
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
