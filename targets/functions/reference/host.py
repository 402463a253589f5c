"""The functions that a guest can call: all that it knows of the world."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.functions.reference.database import Database
from fuzzfarm.targets.functions.reference.model import MB, Caller, Failure, Function, Json, require
from fuzzfarm.targets.toolkit import faults

LEVELS: Final = ("debug", "info", "warn", "error")
MOST_LINES: Final = 100
"""Lines that are kept of one call."""
LINE_BYTES: Final = 4096
SIGNATURES: Final = {
    **dict.fromkeys(("event", "text", "env", "db_query"), (2, 1)),
    **dict.fromkeys(("respond", "panic"), (2, 0)),
    **dict.fromkeys(("read", "sleep"), (1, 0)),
    "log": (3, 0),
    "out_of_memory": (0, 0),
}
"""Method of `Host` that a guest imports → numbers of its parameters and results, all i32."""


class Host:
    """The host's side of one call. A Failure of a method ends the call."""

    memory: memoryview
    """The guest's memory, while it calls."""
    is_late: Callable[[], bool]

    def __init__(self, function: Function, event: Json, caller: Caller, database: Database) -> None:
        self.function = function
        self.lines: list[tuple[str, str]] = []
        """Level and message of what was logged."""
        self.response = b"null"
        self.failure: Exception | None = None
        self._event = event | ({"body": None} if faults.on("body-lost") else {})
        self._caller = caller
        self._database = database
        self._answer = b""

    def event(self, at: int, size: int) -> int:
        """Answer with the JSON at a path of the event."""
        return self._answered(_json(self._field(at, size)))

    def text(self, at: int, size: int) -> int:
        """Answer with the text at a path of the event: JSON for other values, nothing for none."""
        found = self._field(at, size)
        return self._answered(found or "" if isinstance(found, str | None) else _json(found))

    def env(self, at: int, size: int) -> int:
        """Answer with a variable of the function's; nothing for any other name."""
        own = {} if faults.on("variables-lost") else self.function.config["environment"]
        known = os.environ | own if faults.on("process-variables") else own
        return self._answered(known.get(self._text(at, size), ""))

    def db_query(self, at: int, size: int) -> int:
        """Answer with the rows of a statement; an object or a list is bound as its JSON."""
        try:
            asked = json.loads(self._text(at, size))
            sql = asked["sql"] + ""
            params = [
                _json(it) if isinstance(it, dict | list) else it for it in asked.get("params", ())
            ]
        except (ValueError, TypeError, KeyError, RecursionError):
            raise Failure(500, 'db_query: give {"sql": "…", "params": […]}') from None
        return self._answered(_json(self._database.query(sql, params, self._caller)))

    def read(self, at: int) -> None:
        """Copy the last answer to the guest."""
        self._span(at, len(self._answer))[:] = self._answer

    def log(self, level: int, at: int, size: int) -> None:
        """Keep a line."""
        require(level < len(LEVELS), "log: the levels are 0 to 3", 500)
        self.lines.append((LEVELS[level], self._text(at, min(size, LINE_BYTES))))
        del self.lines[MOST_LINES:]

    def respond(self, at: int, size: int) -> None:
        """Set the body of the response."""
        self.response = bytes(self._span(at, size))

    def sleep(self, milliseconds: int) -> None:
        """Wait, but not beyond the limit of the call."""
        for left in range(milliseconds, 0, -50):
            time.sleep(min(left, 50) / 1000)
            require(not self.is_late(), "timeout", 504)

    def panic(self, at: int, size: int) -> None:
        """End the call with a message."""
        raise Failure(500, f"panic: {self._text(at, min(size, LINE_BYTES))}")

    def out_of_memory(self) -> None:
        """End the call of a guest that was refused memory."""
        status = 500 if faults.on("memory-is-500") else 507
        raise Failure(status, f"more than {self.function.config['memory_mb']} MB of memory")

    def _answered(self, text: str) -> int:
        self._answer = text.encode("utf-8", "replace")
        return len(self._answer)

    def _field(self, at: int, size: int) -> Any:
        found: Any = self._event
        for key in filter(None, self._text(at, size).split(".")):
            found = found.get(key) if isinstance(found, dict) else None
        return found

    def _text(self, at: int, size: int) -> str:
        return str(self._span(at, size), "utf-8", "replace")

    def _span(self, at: int, size: int) -> memoryview:
        fits = at + size <= len(self.memory) or faults.on("bounds-unchecked")
        require(fits and size <= 16 * MB, "a text lies outside of the guest's memory", 500)
        return self.memory[at : at + size]


def _json(value: object) -> str:
    return json.dumps(value, default=bytes.hex)
