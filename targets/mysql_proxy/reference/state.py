"""Tracks a client's server-side session state, so that it can be restored on any connection."""

from __future__ import annotations

import dataclasses
import struct
from typing import Final

from fuzzfarm.targets.mysql.reference.packets import read_string
from fuzzfarm.targets.mysql_proxy.line import (
    AUTOCOMMIT,
    EXECUTE,
    IN_TRANSACTION,
    PREPARE,
    QUERY,
    USE,
    UTF8,
)
from fuzzfarm.targets.mysql_proxy.reference.classify import Effect
from fuzzfarm.targets.mysql_proxy.reference.pool import Link
from fuzzfarm.targets.toolkit import faults

INSERT_ID: Final = b"last_insert_id"
_OF_LOGIN: Final = b"character_set_client=%d, character_set_results=%d, collation_connection=%d"


@dataclasses.dataclass(slots=True)
class Statement:
    """A prepared statement. `number` is the ID that the client knows it by."""

    number: int
    text: bytes
    effect: Effect
    columns: int = 0
    parameters: int = 0
    types: bytes = b""
    """The parameter types, which a client sends only once but every server connection needs."""
    long_data: list[bytes] = dataclasses.field(default_factory=list)
    """The long data chunks, buffered until the next execution selects a connection."""

    async def compile(self, link: Link) -> list[bytes]:
        """Prepare the statement on `link` and return the reply with the client's statement ID.

        Raise ServerError if that fails.
        """
        first, *rest = await link.ask(PREPARE + self.text)
        link.statements[self.number], link.is_dirty = first[1:5], True
        self.columns, self.parameters = struct.unpack_from("<HH", first, 5)
        return [struct.pack("<xI", self.number) + first[5:], *rest]

    def execution(self, command: bytes, link: Link) -> bytes:
        """Return the client's execute command with the statement ID and types that `link` needs."""
        at = 10 + (self.parameters + 7) // 8
        if command[at : at + 1] == b"\1":
            self.types = command[at + 1 : at + 1 + 2 * self.parameters]
        elif self.types and not faults.on("types-forgotten"):
            command = command[:at] + b"\1" + self.types + command[at + 1 :]
        return EXECUTE + link.statements[self.number] + command[5:]


class State:
    """The state of a session between two resets."""

    def __init__(self, schema: bytes, collation: int) -> None:
        self.schema = schema
        self.collation = collation
        self.settings: dict[bytes, bytes] = {}
        """The assignment for each variable, in the order in which they were made."""
        if collation != UTF8:
            self.settings[b"names"] = _OF_LOGIN % (collation, collation, collation)
        self.statements: dict[int, Statement] = {}
        self.status = AUTOCOMMIT
        self.is_pinned = False
        self.has_written = False
        """Whether the session has written since it last released a connection."""
        self.warnings: list[bytes] = []
        """The saved reply to SHOW WARNINGS, if the last statement had warnings."""

    @property
    def is_bound(self) -> bool:
        """Whether the session must keep its connection.

        Error packets have no status flags, so with autocommit off a transaction may be open at any
        time.
        """
        return self.is_pinned or self.status & (IN_TRANSACTION | AUTOCOMMIT) != AUTOCOMMIT

    async def move_to(self, link: Link, *, is_replica: bool) -> None:
        """Apply the session's schema and settings to a connection.

        Raise ServerError if the server rejects them.
        """
        if link.schema != self.schema and not (is_replica and faults.on("replica-keeps-schema")):
            await link.ask(USE + self.schema)
            link.schema = self.schema
        if is_replica and link.settings and faults.on("replica-keeps-settings"):
            return
        if self.settings and [*link.settings.items()] != [*self.settings.items()]:
            link.is_dirty = True
            await link.ask(QUERY + b";".join(b"SET " + one for one in self.settings.values()))
            link.settings = dict(self.settings)

    async def pin_for(self, effect: Effect, link: Link) -> None:
        """Pin the session if the next statement requires it.

        A prepared statement keeps the schema and SQL mode under which it was prepared, so it cannot
        be prepared again after they change.
        """
        syntax = any(name in (b"names", b"sql_mode") for name, _ in effect.settings)
        if effect.pins or (self.statements and (syntax or effect.schema)):
            self.is_pinned = True
            for statement in self.statements.values():
                if statement.number not in link.statements:
                    await statement.compile(link)

    def learn(self, effect: Effect, link: Link) -> None:
        """Record the schema and settings that a statement has changed on a connection."""
        self.schema = link.schema = effect.schema or self.schema
        for name, assignment in effect.settings:
            if name == b"isolation" and faults.on("isolation-once"):
                continue
            for settings in (self.settings, link.settings):
                settings.pop(name, None)
                settings[name] = assignment
        if effect.settings and len(self.settings) > 3 and faults.on("history-forgets"):
            self.statements.clear()

    async def save_insert_id(self, link: Link) -> None:
        """Save LAST_INSERT_ID() as a setting, because the ID in an OK packet can differ from it."""
        if (number := await value_of(b"LAST_INSERT_ID()", link)) != b"0":
            self.learn(Effect(settings=((INSERT_ID, INSERT_ID + b"=" + number),)), link)


async def value_of(expression: bytes, link: Link) -> bytes:
    """Return the value of an expression as bytes, whatever the connection's settings.

    NULL becomes b"".
    """
    payloads = await link.ask(QUERY + b"SELECT CAST(%s AS BINARY) LIMIT 1" % expression)
    return read_string(payloads[-2], 0)[0]
