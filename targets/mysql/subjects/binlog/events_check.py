"""The check `events`: generated binary log events are decoded to the values that they were built
from.

An input is a sequence of decisions (`binlog/choices.py`). The first ones select whether events have
checksums, whether the bytes are corrupted, and whether the event is a row event. For a corrupted
event, the parser only has to terminate and must not accept a wrong checksum.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import io
import math
import traceback
import zlib
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.mysql.subjects.binlog.choices import Choices
from fuzzfarm.targets.mysql.subjects.binlog.columns import BinlogColumn
from fuzzfarm.targets.mysql.subjects.binlog.events import Event, draw_event, packed
from fuzzfarm.targets.mysql.subjects.binlog.replication import Reader, Setting
from fuzzfarm.targets.mysql.subjects.binlog.tables import BinlogTable, draw_table
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation, extended

MISSING: Final = object()


def check(data: bytes, subject: Reader) -> None:
    """Raise Violation if a decoded value is wrong. Undocumented errors propagate."""
    choices = Choices(data)
    setting = _setting(choices)
    note("settings", setting)
    try:
        _check(choices, subject, setting)
    except Violation as violation:
        how = _how(data, subject, setting, violation.oracle)
        raise extended(violation, how) from None


def _setting(choices: Choices) -> Setting:
    """Draw the options with which events are written and read.

    Each option always consumes one byte, so an irrelevant option can be reset to its default
    without shifting the later decisions.
    """
    checksum = not choices.chance(0.2)
    verified = choices.chance(0.3) and checksum
    extra = choices.choice((*(0,) * 36, 1, 2, 4, 13))
    return Setting(checksum, verified, extra=extra)


def _how(data: bytes, subject: Reader, setting: Setting, oracle: str) -> str:
    """Return a suffix that describes the simplest setting that reproduces the violation."""
    usual = Setting(checksum=True, verified=False)
    checked = dataclasses.replace(setting, extra=0)
    longer = dataclasses.replace(usual, extra=setting.extra)
    for simpler in (usual, checked, longer):
        if simpler == setting or _violated(data, subject, simpler) == oracle:
            return _words(simpler)
    return _words(setting)


def _words(setting: Setting) -> str:
    how = "" if setting.checksum else " without checksums"
    how += " when checksums are verified" if setting.verified else ""
    return how + (" with longer post-headers" if setting.extra else "")


def _violated(data: bytes, subject: Reader, setting: Setting) -> str:
    """Run an input with a different setting, and return the key of its violation, or "" if there is
    none.
    """
    note("retried with simpler settings", setting)
    choices = Choices(data)
    _setting(choices)
    try:
        _check(choices, subject, setting)
    except Violation as violation:
        return violation.oracle
    except Exception:
        # This is a different crash, which another input will find and report.
        return ""
    return ""


def _check(choices: Choices, subject: Reader, setting: Setting) -> None:
    damage = choices if choices.chance(0.15) else None
    if choices.chance(0.5):
        event = draw_event(choices)
        setting = dataclasses.replace(setting, mariadb=event.mariadb)
        _exchange(subject, event, setting, damage)
    else:
        _exchange_rows(subject, draw_table(choices), setting, damage)


def _exchange(subject: Reader, event: Event, setting: Setting, damage: Choices | None) -> None:
    data = packed(event, checksum=setting.checksum, extra=setting.extra)
    if damage is not None:
        _read_damaged(data, damage, lambda data: subject.read(data, None, {}, setting), subject)
        return
    note("sent", data)
    read = _read_value(event, subject.name, lambda: subject.read(data, None, {}, setting))
    if read is not None:
        _require_fields(event, read)
        _require_checksum(event, read)
        _dumped(event, subject.name, read)


def _exchange_rows(
    subject: Reader, table: BinlogTable, setting: Setting, damage: Choices | None
) -> None:
    tables: dict[int, object] = {}

    def read(data: bytes) -> Any:
        return subject.read(data, table, tables, setting)

    data = packed(table.map, checksum=setting.checksum, extra=setting.extra)
    if damage is not None and damage.chance(0.5):
        _read_damaged(data, damage, read, subject)
        return
    note("sent", data)
    first = data
    _require_fields(table.map, _read_value(table.map, subject.name, lambda: read(first)))
    data = packed(table.rows, checksum=setting.checksum, extra=setting.extra)
    if damage is not None:
        _read_damaged(data, damage, read, subject)
        return
    note("sent", data)
    rows = _read_value(table.rows, subject.name, lambda: read(data))
    if rows is None:
        raise Violation(
            f"events: {table.rows.name}: the reader returns nothing for a valid row event",
            key=f"events: {table.rows.name}: the event is left out",
        )
    _read_value(table.rows, subject.name, lambda: rows.rows)
    _require_rows(table, rows)
    _require_checksum(table.rows, rows)
    _require_dumped(table, _dumped(table.rows, subject.name, rows))


def _read_value(event: Event, package: str, read: Callable[[], Any]) -> Any:
    """Return `read()`, and turn any exception into a Violation.

    The violation is named after the event type and the innermost library function outside the
    packet module, because all such errors are raised by the same few lines that read bytes.
    """
    try:
        return read()
    except Exception as error:
        # No error is documented for a valid event, so every exception is a crash.
        frames = [
            frame.f_code.co_qualname
            for frame, _line in traceback.walk_tb(error.__traceback__)
            if package.replace("-", "") in str(frame.f_globals.get("__name__")).replace("_", "")
            and not str(frame.f_globals.get("__name__")).endswith(".packet")
        ]
        where = f" in {frames[-1]}" if frames else ""
        raise Violation(
            f"events: {event.name}: {type(error).__name__}{where}", str(error)[:300]
        ) from error


def _read_damaged(
    data: bytes, damage: Choices, read: Callable[[bytes], Any], subject: Reader
) -> None:
    """Corrupt or truncate the body of an event and parse it.

    The header is kept, because servers always send it whole.
    """
    body = bytearray(data[19:])
    for _ in range(damage.choice((1, 1, 2, 5))):
        if body:
            body[damage.integer(0, len(body) - 1)] = damage.integer(0, 255)
    if damage.chance(0.3):
        del body[damage.integer(0, len(body)) :]
    changed = data[:19] + bytes(body)
    note("sent (corrupted)", changed)
    try:
        event = read(changed)
        getattr(event, "rows", None)
    except Exception as error:
        # PyMySQL raises a bare Exception for some corrupted events, so that is accepted too.
        if type(error) is Exception or isinstance(error, subject.errors):
            return
        raise
    called_right = getattr(event, "_is_event_valid", None)
    if called_right and zlib.crc32(changed[:-4]).to_bytes(4, "little") != changed[-4:]:
        raise Violation(
            "events: a wrong checksum is accepted", key="events: a wrong checksum is called right"
        )


def _require_checksum(event: Event, read: Any) -> None:
    if getattr(read, "_is_event_valid", None) is False:
        raise Violation(
            f"events: {event.name}: a correct checksum is rejected",
            key=f"events: {event.name}: a right checksum is called wrong",
        )


def _dumped(event: Event, package: str, read: Any) -> str:
    """Return the text that the library's `dump()` prints for the event."""
    shown = io.StringIO()
    with contextlib.redirect_stdout(shown):
        _read_value(event, package, read.dump)
    return shown.getvalue()


def _require_dumped(table: BinlogTable, text: str) -> None:
    """Require that every integer in the rows appears in the output of `dump()`."""
    rows = table.rows.fields["rows"]
    assert isinstance(rows, list), "drawn as a list"
    for row in rows:
        for values in row.values():
            for value in values.values():
                if type(value) is int and str(value) not in text:
                    raise Violation(
                        f"events: {table.rows.name}: dump() omits a value",
                        f"{value}: {text:.300}",
                        key=f"events: {table.rows.name}: a value is not shown",
                    )


def _require_fields(event: Event, read: Any) -> None:
    """Require that each field has the expected value.

    Fields that this release lacks are skipped.
    """
    for name, wanted in event.fields.items():
        found = _field(read, name)
        if found is not MISSING and not same(found, wanted):
            raise Violation(f"events: {event.name}: {name} differs", expected=wanted, actual=found)


def _field(read: Any, name: str) -> object:
    several, _, inner = name.partition("[].")
    found = getattr(read, several, MISSING)
    if inner and found is not MISSING:
        assert isinstance(found, list), "the library documents a list"
        return [getattr(item, inner) for item in found]
    return found


def _require_rows(table: BinlogTable, read: Any) -> None:
    wanted = table.rows.fields["rows"]
    assert isinstance(wanted, list), "drawn as a list"
    found = read.rows
    if len(found) != len(wanted):
        raise Violation(
            f"events: {table.rows.name}: wrong number of rows",
            expected=len(wanted),
            actual=len(found),
        )
    for row, expected in zip(found, wanted, strict=True):
        for image, values in expected.items():
            _require_row(table, row[image], values)


def _require_row(table: BinlogTable, row: dict[str, object], values: dict[str, object]) -> None:
    if set(row) != set(values):
        raise Violation("events: names of columns differ", expected=list(values), actual=list(row))
    for column, (name, wanted) in zip(table.columns, values.items(), strict=True):
        if not same(row[name], wanted):
            raise Violation(
                f"events: {_described(column, wanted)} differs in a row",
                f"the column type is {column.sql:.60}",
                expected=wanted,
                actual=row[name],
            )


def _described(column: BinlogColumn, wanted: object) -> str:
    """Return a description of a value that is shared by all values that are encoded the same
    way."""
    words = [column.kind]
    if isinstance(wanted, datetime.timedelta):
        words.insert(0, "negative" if wanted.days < 0 else "positive")
        words += ["with a fraction"] if wanted.microseconds else []
    elif isinstance(wanted, datetime.datetime) and wanted.microsecond:
        words.append("with a fraction")
    elif wanted is None:
        words.insert(0, "absent or zero")
    return " ".join(words)


def same(found: object, wanted: object) -> bool:
    """Return whether a decoded value equals the expected one.

    Bytes equal their UTF-8 text, and a bool only equals a bool.
    """
    if isinstance(wanted, dict) and isinstance(found, dict):
        mine = {_text(key): value for key, value in found.items()}
        return set(mine) == set(wanted) and all(same(mine[key], wanted[key]) for key in wanted)
    if isinstance(wanted, (list, tuple)) and isinstance(found, (list, tuple)):
        return len(found) == len(wanted) and all(
            same(one, two) for one, two in zip(found, wanted, strict=True)
        )
    if isinstance(wanted, float) and isinstance(found, float):
        return found == wanted or (math.isnan(found) and math.isnan(wanted))
    if isinstance(wanted, bool) or isinstance(found, bool):
        return found is wanted
    return _text(found) == _text(wanted)


def _text(value: object) -> object:
    return value.decode("utf-8", "surrogateescape") if isinstance(value, bytes) else value
