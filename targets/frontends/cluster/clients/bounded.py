"""Gives each call of a client a time limit, and replaces the client after a failure."""

from __future__ import annotations

import contextlib
import queue
import threading
import weakref
from collections.abc import Callable
from typing import Any

from fuzzfarm.targets.frontends.cluster.clients import user_class
from fuzzfarm.targets.frontends.cluster.interfaces import Rejected, Unreachable
from fuzzfarm.targets.support.errors import FarmError, one_line

_Request = tuple[str, tuple[str, ...]] | None


class NotConnected(Rejected):
    """An operation was never sent, because no connection could be made."""


class BoundedClient:
    """A client whose calls raise only Rejected, Unreachable or FarmError.

    Unreachable is an unknown outcome. FarmError is a bug in the user's class, so callers must let
    it pass. The real client lives in a thread of its own, which is abandoned if a call blocks.
    """

    def __init__(self, make: Callable[[], Any], seconds: float, reference: str = "") -> None:
        """`reference` names the user's class, and is empty for a built-in client."""
        self._make = make
        self._seconds = seconds
        self._reference = reference
        self._session: _Session | None = None

    def read(self, key: str) -> str | None:
        """Return a key's value, or None if it has none."""
        value: str | None = self.call("read", key)
        return value

    def read_local(self, key: str) -> str | None:
        """Return the node's own copy of a value."""
        value: str | None = self.call("read_local", key)
        return value

    def write(self, key: str, value: str) -> None:
        """Set a key's value. Returning acknowledges the write."""
        self.call("write", key, value)

    def call(self, method: str, *arguments: str) -> Any:
        """Call a method of the real client, and return its result."""
        if self._session is None:
            self._session = _Session(self._make, self._reference)
        self._session.requests.put((method, arguments))
        try:
            result, error = self._session.replies.get(timeout=self._seconds)
        except queue.Empty:
            result, error = None, Unreachable(f"no reply within {self._seconds:.3g} s")
        if error is None:
            return result
        if not isinstance(error, Rejected):
            self.close()  # a late reply must not be taken for the reply to the next request
        raise error

    def close(self) -> None:
        """Close the connection without waiting. The next call makes a new one."""
        if self._session is not None:
            self._session.end()
            self._session = None


class _Session:
    """The queues to the thread of one real client."""

    def __init__(self, make: Callable[[], Any], reference: str) -> None:
        self.requests: queue.SimpleQueue[_Request] = queue.SimpleQueue()
        self.replies: queue.SimpleQueue[tuple[Any, Exception | None]] = queue.SimpleQueue()
        self.end = weakref.finalize(self, self.requests.put, None)
        arguments = (make, reference, self.requests, self.replies)
        threading.Thread(target=_serve, args=arguments, daemon=True).start()


def _serve(
    make: Callable[[], Any],
    reference: str,
    requests: queue.SimpleQueue[_Request],
    replies: queue.SimpleQueue[tuple[Any, Exception | None]],
) -> None:
    client = None
    for name, arguments in iter(requests.get, None):
        method = "__init__"
        try:
            client = make() if client is None else client
            method = "read" if name == "read_local" and not hasattr(client, name) else name
            result = getattr(client, method)(*arguments)
            replies.put((user_class.checked_result(reference, method, result), None))
        except BaseException as error:  # even `sys.exit` in a client must reach the caller
            replies.put((None, _translated(error, reference, method)))
    with contextlib.suppress(Exception):  # `close` is optional, and the connection may be broken
        client.close()  # type: ignore[union-attr]


def _translated(error: BaseException, reference: str, method: str) -> Exception:
    if isinstance(error, Rejected | Unreachable | FarmError):
        return error
    if reference and (bug := user_class.bug_in(reference, method, error)):
        return bug
    text = f"{type(error).__name__}: {one_line(error)}"
    return NotConnected(text) if method == "__init__" else Unreachable(text)
