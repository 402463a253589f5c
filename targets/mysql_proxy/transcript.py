"""The record of what the proxy's clients have sent in one test case, and what they received."""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.targets.mysql.reference.packets import MAX_PAYLOAD
from fuzzfarm.targets.mysql.reference.results import ResultSet, Row, ServerError
from fuzzfarm.targets.mysql_proxy import line as wire

LOGIN: Final = "the login"
_LOGS_IN: Final = "logs in"
KEPT_BYTES: Final = 600
"""The number of leading bytes of a command that are recorded."""
KEPT_ENTRIES: Final = 500
"""The number of finished entries that a long test case keeps."""
COMMANDS: Final = {
    wire.QUIT: "COM_QUIT",
    wire.USE: "COM_INIT_DB",
    wire.PING: "COM_PING",
    wire.CHANGE_USER: "COM_CHANGE_USER",
    wire.PREPARE: "COM_STMT_PREPARE",
    wire.EXECUTE: "COM_STMT_EXECUTE",
    wire.LONG_DATA: "COM_STMT_SEND_LONG_DATA",
    wire.CLOSE: "COM_STMT_CLOSE",
    wire.RESET_STATEMENT: "COM_STMT_RESET",
    wire.RESET: "COM_RESET_CONNECTION",
}
_COMMENTS: Final = re.compile(r"/\*(?!!).*?\*/|-- .*|'[^']*'")
_KINDS: Final = {
    r"^BEGIN NOT ATOMIC": "BEGIN NOT ATOMIC",
    r";\s*\S": "several statements",
    r"^SELECT.*(FOR\sUPDATE|IN SHARE MODE)": "a locking SELECT",
    r"^SELECT.*@@(?!SERVER_ID)": "a SELECT of settings",
    r"^SELECT.*(?<!@)@(?!@)": "a SELECT with a user variable",
    r"^SELECT.*_LOCK\(": "a SELECT with a named lock",
    r"^SET.*AUTOCOMMIT": "SET autocommit",
    r"^SET @(?!@)": "SET of a user variable",
    r"^SET NAMES": "SET NAMES",
    r"^ROLLBACK TO": "ROLLBACK TO",
}
"""The statements that proxies treat differently from others with the same first word."""


@dataclasses.dataclass(frozen=True, slots=True)
class Answer:
    """The results of one command, and the error that ended them, if any."""

    results: tuple[ResultSet, ...] = ()
    error: ServerError | None = None

    @property
    def rows(self) -> tuple[Row, ...]:
        """The rows of all results."""
        return tuple(row for result in self.results for row in result.rows)


@dataclasses.dataclass(slots=True, eq=False)
class Entry:
    """One command of a client, or another action such as its login."""

    client: int
    """The number of the client, or 0 for something that the check does itself."""
    command: bytes = b""
    size_bytes: int = 0
    action: str = ""
    """The description of an action that is no command, such as `closes its socket`."""
    label: str = ""
    """The name of the step, if the command does not show what is special about it."""
    outcome: Answer | Exception | str | None = None
    """The reply, the failure to receive one, or a description of anything else."""
    is_waiting: bool = False

    @property
    def step(self) -> str:
        """The kind of the entry. It is part of crash keys, so it has nothing of the input."""
        if self.label or self.action:
            return self.label or self.action
        if self.command[:1] != wire.QUERY:
            return COMMANDS[self.command[:1]]
        if self.size_bytes >= MAX_PAYLOAD:
            return "a statement of 16 MiB"
        text = _COMMENTS.sub("", self.command[1:].decode("utf-8", "replace")).upper().lstrip("( \n")
        for pattern, kind in _KINDS.items():
            if re.search(pattern, text):
                return kind
        word = re.search(r"[A-Z]+", text)
        return word[0] if word else "an empty statement"

    @property
    def is_plain_login(self) -> bool:
        """Whether this is a login with the usual settings that has succeeded."""
        return self.action == _LOGS_IN and isinstance(self.outcome, Answer)

    @property
    def is_unread(self) -> bool:
        """Whether this is a query whose reply the client has not read to its end."""
        return self.command[:1] == wire.QUERY and not isinstance(self.outcome, Answer | Exception)

    @property
    def error(self) -> Exception | None:
        """The error that the client received or raised."""
        if isinstance(self.outcome, Answer):
            return self.outcome.error
        return self.outcome if isinstance(self.outcome, Exception) else None


class Transcript:
    """The entries of all clients, in the order in which they began."""

    def __init__(self) -> None:
        self.entries: list[Entry] = []
        self.clients = 0
        """The number of clients so far."""

    def add(self, entry: Entry) -> Entry:
        """Append an entry and return it."""
        if len(self.entries) >= 4 * KEPT_ENTRIES:
            waiting = [old for old in self.entries[:-KEPT_ENTRIES] if old.is_waiting]
            self.entries = waiting + self.entries[-KEPT_ENTRIES:]
        self.entries.append(entry)
        return entry

    def add_remark(self, text: str) -> None:
        """Append something that the check does itself, such as a pause."""
        self.add(Entry(0, action=text))

    def add_login(self) -> Entry:
        """Append the login of a new client, which is still waiting, and return it."""
        self.clients += 1
        return self.add(Entry(self.clients, action=_LOGS_IN, label=LOGIN, is_waiting=True))

    def waiting(self) -> list[Entry]:
        """Return the entries that have not ended."""
        return [entry for entry in self.entries if entry.is_waiting]

    def longest_waiting(self) -> Entry | None:
        """Return the entry to blame for a hang. A login also waits for its first statements."""
        waiting = self.waiting()
        if not waiting or waiting[0].error:
            return next(iter(waiting), None)
        return [entry for entry in waiting if entry.client == waiting[0].client][-1]

    def with_error(self, error: BaseException) -> Entry | None:
        """Return the entry that an error has ended, or None."""
        return next((entry for entry in reversed(self.entries) if entry.error is error), None)
