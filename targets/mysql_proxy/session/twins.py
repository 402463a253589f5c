"""A client of the proxy and its directly connected twin, which send the same commands."""

from __future__ import annotations

import dataclasses
import itertools
import math
import re
import struct
from collections.abc import Callable, Container
from typing import Final

from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.mysql.reference.statements import write_execute
from fuzzfarm.targets.mysql_proxy import failures, rules
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.client import Client
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.mysql_proxy.session import compare
from fuzzfarm.targets.mysql_proxy.session import statements as answer
from fuzzfarm.targets.mysql_proxy.session.compare import Extent
from fuzzfarm.targets.mysql_proxy.transcript import Answer
from fuzzfarm.targets.toolkit import custom_coverage
from fuzzfarm.targets.toolkit.oracles import Violation

_WRITES: Final = re.compile(r"(?:INTO|UPDATE) \{t\} ", re.IGNORECASE)
_ONLY_READS: Final = frozenset((*answer.READS, answer.SETTINGS_SEEN))
_MOVABLE: Final = _ONLY_READS.union(answer.WRITES, answer.LOCKS, answer.CONTROLS, answer.SETTINGS)
_connections: Final = itertools.count()


@dataclasses.dataclass(slots=True)
class Prepared:
    """A statement that both twins have prepared."""

    text: str
    numbers: tuple[int, ...]
    has_types: bool = False
    has_data: bool = False
    is_open: bool = True


@dataclasses.dataclass(slots=True)
class Shared:
    """The state that the pairs of one test case have in common."""

    writers: set[Twins] = dataclasses.field(default_factory=set)
    """The pairs whose writes a replica may not have yet."""
    differences: list[Violation] = dataclasses.field(default_factory=list)
    """The failures after which the comparison could go on."""
    statements: int = 0
    """The number of statements so far."""
    kept: Container[int] | None = None
    """The positions of the only statements to send, while a failure is reduced."""
    column: str = ""
    """The only column of `SETTINGS_SEEN` to ask for, while a failure is reduced."""

    def skips_next(self) -> bool:
        """Count a statement, and return whether a reduction leaves it out."""
        self.statements += 1
        return self.kept is not None and self.statements - 1 not in self.kept


class Twins:
    """The pair of clients that writes row `me`."""

    def __init__(self, rig: Rig, me: int, sides: tuple[Client, Client], shared: Shared) -> None:
        self.sides = sides
        """The proxied client and the direct client."""
        self.prepared: list[Prepared] = []
        self._rig = rig
        self._shared = shared
        self._writers = shared.writers
        self._wrong_details: set[str] = set()
        self._has_only_read = True
        self._may_be_bound = False
        self._is_uncommitted = False
        self._committed_s = self._acted_s = -math.inf
        """The times of the last committed write and of the last command that was not a read."""
        schema, number = rig.stand.endpoints.login.database, next(_connections)
        is_mariadb = b"MariaDB" in sides[1].line.greeting.version
        self._names = [
            {
                "t": f"`{schema}`.{table}",
                "bare": table,
                "me": me,
                "own": f"{table}_{number}",
                "schema": schema,
                "isolation": "tx_isolation" if is_mariadb else "transaction_isolation",
            }
            for table in (rig.tables.proxied, rig.tables.direct)
        ]
        self._compare("at the login", sides[0].welcome, sides[1].welcome)

    def spelled(self, text: str, side: int = 0) -> str:
        """Return a statement with its placeholders filled in for one side."""
        if text == answer.SETTINGS_SEEN and self._shared.column in answer.SETTING_COLUMNS:
            text = f"SELECT {answer.SETTING_COLUMNS[self._shared.column]}"
        return text.format_map(self._names[side])

    async def send(self, *texts: str) -> None:
        """Send each statement as a query on both sides, and compare the replies."""
        for text in texts:
            if self._shared.skips_next():
                continue
            self._may_be_bound |= text not in _MOVABLE
            await self._both(text, [wire.QUERY + self.spelled(text, n).encode() for n in (0, 1)])

    async def command(self, name: str, command: bytes) -> None:
        """Send a command other than a query on both sides, and compare the replies."""
        await self._both(name, [command, command])

    async def begin_anew(self, collation: int | None) -> None:
        """Send COM_CHANGE_USER with this collation, or COM_RESET_CONNECTION if it is None."""
        if collation is None:
            await self.command("COM_RESET_CONNECTION", wire.RESET)
        else:
            login = dataclasses.replace(self._rig.stand.endpoints.login, collation=collation)
            self._compare("COM_CHANGE_USER", *[await it.change_user(login) for it in self.sides])
        self._has_only_read = False
        self.prepared, self._may_be_bound, self._is_uncommitted = [], False, False

    async def prepare(self, text: str) -> Prepared | None:
        """Prepare a statement on both sides. Return None if it is rejected."""
        if self._shared.skips_next():
            return None
        numbers, answers = [], []
        self._may_be_bound = True
        self._has_only_read &= text == answer.ROWS
        for side, client in enumerate(self.sides):
            try:
                numbers.append(await client.prepare(self.spelled(text, side)))
                answers.append(Answer())
            except ServerError as error:
                answers.append(Answer(error=error))
        self._compare(f"COM_STMT_PREPARE {text}", *answers)
        if not numbers:
            return None
        # A statement ID may be reused once its statement is closed.
        self.prepared = [
            *(it for it in self.prepared if it.is_open),
            Prepared(text, tuple(numbers)),
        ]
        return self.prepared[-1]

    async def execute(self, statement: Prepared) -> None:
        """Execute a statement. Like real drivers, send the parameter type only the first time."""

        def command(number: int) -> bytes:
            if "?" not in statement.text:
                return write_execute(number, ())
            types = b"\0" if statement.has_types else b"\1\xfd\0"
            value = b"" if statement.has_data else b"\x0212"
            return write_execute(number, ()) + b"\0" + types + value

        if self._shared.skips_next():
            return
        await self._of(statement, statement.text, command)
        statement.has_types, statement.has_data = True, False

    async def reset(self, statement: Prepared) -> None:
        """Reset a statement, which discards its long data."""
        await self._of(statement, "COM_STMT_RESET", lambda n: _about(wire.RESET_STATEMENT, n))
        statement.has_data = False

    async def send_data(self, statement: Prepared) -> None:
        """Send the statement's parameter in advance as long data, if it has a parameter."""
        if "?" in statement.text and statement.is_open and not statement.has_data:
            statement.has_data = True
            for client, number in zip(self.sides, statement.numbers, strict=True):
                await client.send(_about(wire.LONG_DATA, number) + b"\0\x0034")

    async def close(self, statement: Prepared) -> None:
        """Close a statement. The command has no reply, so a ping confirms that it was processed."""
        statement.is_open = False
        for client, number in zip(self.sides, statement.numbers, strict=True):
            await client.send(_about(wire.CLOSE, number))
        await self.command("COM_PING", wire.PING)

    async def _of(self, statement: Prepared, text: str, command: Callable[[int], bytes]) -> None:
        await self._both(text, [*map(command, statement.numbers)])

    async def _both(self, text: str, commands: list[bytes]) -> None:
        # A client may miss the recent writes of other clients, but never its own.
        if ("FROM {t}" in text or "{bare}" in text) and self._writers - {self}:
            await self._rig.tables.replicate()
            self._writers.clear()
        writes = bool(_WRITES.search(text))
        self._rig.tables.is_changed |= writes
        proxied, direct = [await it.ask(one) for it, one in zip(self.sides, commands, strict=True)]
        status = self.sides[1].status
        custom_coverage.reach(text[:24], status & 3, direct.error is None)
        is_single = len(proxied.results) == 1 and proxied.error is None
        self._has_only_read &= text == answer.ROWS
        if is_single and proxied.rows and answer.SERVER in text:
            self._judge_server(text, proxied.rows[0][0])
        self._compare(text, proxied, direct)
        now_s = self._rig.stand.now_s or 0.0
        if text not in _ONLY_READS:
            self._acted_s = now_s
            if self._rig.tables.is_changed:  # many statements commit implicitly
                self._writers.add(self)
        self._is_uncommitted |= writes and direct.error is None
        if self._is_uncommitted and not status & wire.IN_TRANSACTION:
            self._is_uncommitted = False
            if writes or text in answer.COMMITS:
                self._committed_s = now_s

    def _compare(self, text: str, proxied: Answer, direct: Answer) -> None:
        """Record the differences of two replies. Raise Violation for one that ends the session."""
        details = set()
        for difference in compare.differences(proxied, direct):
            violation = compare.violation_of(difference, self.sides[0].latest, direct, text)
            if difference.extent is Extent.WHOLE:
                raise violation
            if difference.extent is Extent.DETAIL:
                details.add(difference.what)
            # A flag that stays wrong belongs to the step at which it went wrong.
            if difference.what not in self._wrong_details:
                self._record(violation)
        if direct.results:
            self._wrong_details = details

    def _record(self, violation: Violation) -> None:
        violation.facts = dataclasses.replace(
            failures.evidence_of(violation), statements=self._shared.statements
        )
        self._shared.differences.append(failures.with_evidence(violation, self._rig.transcript))

    def _judge_server(self, text: str, server_id: bytes | None) -> None:
        """Record a failure if the wrong server answered a read."""
        if not (server_id or b"").isdigit():
            return  # a reply to another query, which the comparison reports
        is_primary = self._rig.tables.is_primary(server_id)
        problem = self._against_primary(text) if is_primary else self._against_replica(text)
        if problem:
            latest = self.sides[0].latest
            expected = f"the ID of {'a replica' if is_primary else 'the primary'} in front"
            facts = failures.Evidence(expected, latest, rule=rules.ROUTING)
            violation = Violation(problem, text, check="session", facts=facts)
            is_query = latest.command[:1] == wire.QUERY
            self._record(violation if is_query else failures.at_step(violation, latest.step))

    def _against_replica(self, text: str) -> str:
        """Return why a replica must not answer this read, or "" if it may."""
        stand = self._rig.stand
        if self.sides[1].status & wire.IN_TRANSACTION:
            return "a replica answers within a transaction"
        if text in answer.LOCKS:
            return "a replica answers a read that locks"
        if stand.now_s is not None and stand.now_s - self._committed_s < stand.sticky_s:
            return "a replica answers right after the client's write"
        return ""

    def _against_primary(self, text: str) -> str:
        """Return why the primary must not answer this read, or "" if it may."""
        stand, problem = self._rig.stand, "reads stay on the primary without a reason"
        if stand.sticky_s and self._has_only_read:
            return problem
        if stand.now_s is not None and stand.now_s - self._acted_s > stand.sticky_s:
            is_free = not self._may_be_bound and self.sides[1].status & 3 == wire.AUTOCOMMIT
            if is_free and text in _ONLY_READS:
                return problem
        return ""


def _about(kind: bytes, number: int) -> bytes:
    return kind + struct.pack("<I", number)
