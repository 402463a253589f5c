"""The host functions that a guest can import, which are its only access to the outside.

A function that produces text stores it as the pending result and returns its size. The guest then
copies the result into its memory with `read`.
"""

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
"""The most log lines that are kept per call."""
LINE_BYTES: Final = 4096
SIGNATURES: Final = {
    **dict.fromkeys(("event", "text", "env", "db_query"), (2, 1)),
    **dict.fromkeys(("respond", "panic"), (2, 0)),
    **dict.fromkeys(("read", "sleep"), (1, 0)),
    "log": (3, 0),
    "out_of_memory": (0, 0),
}
"""The numbers of i32 parameters and results of each `Host` method that a guest can import."""


class Host:
    """The host state of one call. A Failure raised by a method aborts the call."""

    memory: memoryview
    """The guest's memory, which is valid only during a host function."""
    is_late: Callable[[], bool]

    def __init__(self, function: Function, event: Json, caller: Caller, database: Database) -> None:
        self.function = function
        self.lines: list[tuple[str, str]] = []
        """The level and message of each logged line."""
        self.response = b"null"
        self.failure: Exception | None = None
        self._event = event | ({"body": None} if faults.on("body-lost") else {})
        self._caller = caller
        self._database = database
        self._answer = b""

    def event(self, at: int, size: int) -> int:
        """Store the JSON at a path of the event as the pending result, and return its size."""
        return self._answered(_json(self._field(at, size)))

    def text(self, at: int, size: int) -> int:
        """Store the text at a path of the event as the pending result, and return its size.

        Values other than strings are encoded as JSON. A missing value gives an empty result.
        """
        found = self._field(at, size)
        return self._answered(found or "" if isinstance(found, str | None) else _json(found))

    def env(self, at: int, size: int) -> int:
        """Store a configured variable, or an empty string, as the pending result.

        Return its size.
        """
        own = {} if faults.on("variables-lost") else self.function.config["environment"]
        known = os.environ | own if faults.on("process-variables") else own
        return self._answered(known.get(self._text(at, size), ""))

    def db_query(self, at: int, size: int) -> int:
        """Run a statement, store its rows as the pending result, and return the result's size.

        A parameter that is an object or a list is bound as JSON text.
        """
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
        """Copy the pending result into the guest's memory."""
        self._span(at, len(self._answer))[:] = self._answer

    def log(self, level: int, at: int, size: int) -> None:
        """Record a log line."""
        require(level < len(LEVELS), "log: the levels are 0 to 3", 500)
        self.lines.append((LEVELS[level], self._text(at, min(size, LINE_BYTES))))
        del self.lines[MOST_LINES:]

    def respond(self, at: int, size: int) -> None:
        """Set the body of the response."""
        self.response = bytes(self._span(at, size))

    def sleep(self, milliseconds: int) -> None:
        """Sleep, but abort the call when it exceeds its time limit."""
        for left in range(milliseconds, 0, -50):
            time.sleep(min(left, 50) / 1000)
            require(not self.is_late(), "timeout", 504)

    def panic(self, at: int, size: int) -> None:
        """Abort the call with an error message."""
        raise Failure(500, f"panic: {self._text(at, min(size, LINE_BYTES))}")

    def out_of_memory(self) -> None:
        """Abort the call of a guest whose request for more memory was denied."""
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
