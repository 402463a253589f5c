"""The parts that the adapters of all client libraries share.

Each client runs against an in-memory server. An error that the server reported becomes an `Answer`.
Any other documented error ends the connection and is stored in its outcome. All remaining
exceptions are crashes.
"""

from __future__ import annotations

import contextlib
import inspect
import warnings
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.mysql.checks.answers import Answer
from fuzzfarm.targets.mysql.inputs.dialog import Options

PACKET_BYTES: Final = (1 << 24) + (1 << 20)
"""The memory for one packet of maximum size, which Python's buffered reader allocates in
advance."""


def known(call: Callable[..., Any], options: dict[str, Any]) -> dict[str, Any]:
    """Return the options that the installed release of `call` accepts."""
    names = inspect.signature(call).parameters
    return {name: value for name, value in options.items() if name in names}


def server_code(error: BaseException) -> int | None:
    """Return the server's error code, or None for a client-side error, which ends the
    connection."""
    code = error.args[0] if error.args else None
    code = getattr(error, "errno", code)
    if isinstance(code, int) and code != -1 and not 2000 <= code < 3000:
        return code
    return None


class Results:
    """The answers collected on one connection."""

    def __init__(self, options: Options) -> None:
        self.options = options
        self.events: list[object] = []
        self.left: list[Any] = []
        """Cursors that are deliberately left open; the next command must cope with them."""

    def leaves(self) -> bool:
        """Return whether the application abandons an unbuffered result without closing its
        cursor."""
        return self.options.command == "early" and self.options.parameters % 2 == 1

    def failed(self, error: Exception) -> None:
        """Record an error from the server as an answer, or re-raise a client-side error."""
        code = server_code(error)
        if code is None:
            raise error
        text = getattr(error, "msg", None)
        self.events.append(Answer(code=code, text=text if text is not None else error.args[1]))


@contextlib.contextmanager
def quiet() -> Iterator[None]:
    """Suppress warnings within the block, because new releases deprecate APIs that old ones
    need."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        yield


def fetched(cursor: Any, options: Options) -> Any:
    """Return the rows of a PEP 249 cursor, in the way that the options ask for."""
    if options.command == "early":
        row = cursor.fetchone()
        return [] if row is None else [row]
    if options.command != "fetch-some":
        return cursor.fetchall()
    first = cursor.fetchone()
    return ([] if first is None else [first]) + [*cursor.fetchmany(2), *cursor.fetchall()]
