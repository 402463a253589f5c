"""An adapter that passes single events to python-mysql-replication's parser, without a server.

The library documents two errors, both for events that it does not understand. It does not document
what a corrupted event raises, so any ordinary exception is accepted for those (a known deviation).
"""

from __future__ import annotations

import dataclasses
import inspect
import logging
import struct
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.mysql.subjects.binlog.columns import CHARSET_NAMES, COLLATION_NAMES
from fuzzfarm.targets.mysql.subjects.binlog.events import post_header_lengths
from fuzzfarm.targets.mysql.subjects.binlog.gtids import Gtids
from fuzzfarm.targets.mysql.subjects.binlog.tables import TABLE_MAP, BinlogTable

DAMAGED: Final = (
    ValueError,
    LookupError,
    TypeError,
    AssertionError,
    AttributeError,
    struct.error,
    NotImplementedError,
    ArithmeticError,
    EOFError,
)


@dataclasses.dataclass(frozen=True, slots=True)
class Setting:
    """The options with which events are written and read."""

    checksum: bool
    verified: bool
    """Whether the reader is asked to verify checksums."""
    mariadb: bool = False
    extra: int = 0
    """The number of bytes by which the server has announced longer post-headers than usual."""


@dataclasses.dataclass(frozen=True, slots=True)
class Reader:
    """A binary log parser under test."""

    name: str
    read: Callable[..., Any]
    """`read(data, table, tables, setting)` returns the parsed event, or None if it is skipped."""
    errors: tuple[type[BaseException], ...]
    """The exceptions that the parser may raise for unknown or corrupted events."""
    gtids: Gtids | None = None


class _Control:
    """A stand-in for the control connection that the library queries while it parses events."""

    def __init__(self, table: BinlogTable | None, *, mariadb: bool) -> None:
        self.charset = "utf8mb4"
        self._table = table
        self._dbms = "mariadb" if mariadb else "mysql"

    def _get_dbms(self) -> str:
        return self._dbms

    def _get_table_information(self, _schema: str, _table: str) -> Sequence[Mapping[str, object]]:
        """Return the information schema rows from which releases before 1.0 take column names and
        types.
        """
        if self._table is None:
            return []
        return [
            {
                "COLUMN_NAME": name,
                "COLLATION_NAME": COLLATION_NAMES.get(column.collation or 0),
                "CHARACTER_SET_NAME": CHARSET_NAMES.get(column.collation or 0),
                "COLUMN_COMMENT": "",
                "COLUMN_TYPE": column.sql,
                "COLUMN_KEY": "PRI" if at in self._table.key else "",
                "ORDINAL_POSITION": at + 1,
                "DATA_TYPE": column.sql.partition("(")[0],
                "CHARACTER_OCTET_LENGTH": _length(column.sql),
            }
            for at, (name, column) in enumerate(
                zip(self._table.names, self._table.columns, strict=True)
            )
        ]


def _length(sql: str) -> int | None:
    """Return the length in an SQL type such as `varchar(10)`, or None if it has none."""
    digits = sql.partition("(")[2].rstrip(")")
    return int(digits) if digits.isdigit() else None


def mysql_replication() -> Reader:
    """Return the adapter for python-mysql-replication."""
    from pymysqlreplication import event as events
    from pymysqlreplication import gtid, row_event
    from pymysqlreplication.packet import BinLogPacketWrapper

    # The library writes to the root logger for each event that it rejects.
    logging.disable(logging.CRITICAL)
    try:
        from pymysql.protocol import MysqlPacket
    except ImportError:  # PyMySQL before 0.9
        from pymysql.connections import MysqlPacket
    base = events.BinLogEvent
    allowed = {
        thing
        for module in (events, row_event)
        for thing in vars(module).values()
        if isinstance(thing, type) and issubclass(thing, base)
    }
    names = set(inspect.signature(BinLogPacketWrapper.__init__).parameters)
    options: dict[str, Any] = {
        "mysql_version": (8, 0, 36),
        "allowed_events": allowed,
        "only_tables": None,
        "ignored_tables": None,
        "only_schemas": None,
        "ignored_schemas": None,
        "freeze_schema": False,
        "fail_on_table_metadata_unavailable": True,
        "ignore_decode_errors": False,
        "optional_meta_data": True,
        "enable_logging": False,
    }
    options = {name: value for name, value in options.items() if name in names}

    def read(
        data: bytes, table: BinlogTable | None, tables: dict[int, object], setting: Setting
    ) -> Any:
        packet = MysqlPacket(b"\0" + data, "utf-8")
        control = _Control(table, mariadb=setting.mariadb)
        more: dict[str, Any] = {
            "verify_checksum": setting.verified,
            "post_header_lengths": post_header_lengths(setting.extra) if setting.extra else None,
        }
        more = {name: value for name, value in more.items() if name in names}
        wrapper = BinLogPacketWrapper(
            packet, tables, control, use_checksum=setting.checksum, **options, **more
        )
        event = wrapper.event
        if event is not None and data[4] == TABLE_MAP:
            # The library's stream reader normally does this, but it needs a server.
            tables[event.table_id] = event.get_table()
        return event

    sets = Gtids(
        gtid.Gtid,
        lambda each: gtid.GtidSet(list(each)),
        gtid.Gtid.decode,
        gtid.GtidSet.decode,
    )
    return Reader("mysql-replication", read, _own_errors() + DAMAGED, sets)


def _own_errors() -> tuple[type[BaseException], ...]:
    """Return the library's own exception classes. Early releases have none."""
    try:
        from pymysqlreplication import exceptions
    except ImportError:
        return ()
    return tuple(
        thing
        for thing in vars(exceptions).values()
        if isinstance(thing, type) and issubclass(thing, Exception)
    )
