"""HTTP clients for the user's own runtime and for the reference runtime as a separate process."""

from __future__ import annotations

import contextlib
import http.client
import os
import secrets
import select
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.functions import tokens
from fuzzfarm.targets.functions.runtime import Runtime
from fuzzfarm.targets.support.errors import FarmError, ServerGoneError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes.python_children import module_command, python_variables
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers import liveness
from fuzzfarm.targets.toolkit.servers.launcher import Launched
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings

_KEY_SOURCES: Final = (
    f'${tokens.KEY}, or in the variable that password = "…" of [{TABLE}.NAME] names'
)
CHECK_THE_KEY: Final = f"check the signing key in {_KEY_SOURCES}"


class Remote(Runtime):
    """A client for the runtime at `host:port`. `pid` is the runtime's process ID, if known."""

    def __init__(self, address: str, key: str, pid: int | None = None) -> None:
        super().__init__(key)
        self._address = address
        self._pid = pid
        self._idle: list[http.client.HTTPConnection] = []
        self._is_up = False
        """Whether the last attempt to connect succeeded.

        Only then does the client wait for a restart.
        """
        self._last: bytes | None = None
        """The last request that was answered, or the first unanswered request after it."""
        self._is_answered = True

    def send(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        """Send a request, and return the status and body.

        Raise a violation if no response arrives, and ServerGoneError if the connection fails.
        """
        connection = self._connection()
        if self._is_answered:
            self._last = b"%b %b %b" % (method.encode(), path.encode(), body)
        self._is_answered = False
        try:
            with contextlib.suppress(BrokenPipeError):  # the runtime may reject a body unread
                connection.request(method, path, body, headers)
            # Wait one second at a time, so that a pause of this worker counts as only one second.
            if not any(_is_readable(connection, 1000) for _ in range(self.silent_s)):
                raise TimeoutError
            response = connection.getresponse()
            found = response.status, response.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            what = "hangs" if isinstance(error, TimeoutError) else "ends a connection unanswered"
            wording = what if what == "hangs" else "closes the connection without a response"
            raise Violation(
                f"functions: the runtime {wording}",
                f"{method} {path}",
                key=f"functions: the runtime {what}",
            ) from None
        self._is_answered = True
        self._idle.append(connection)
        return found

    def clear(self) -> None:
        """Delete the functions and tables that this worker created in the runtime under test.

        If the runtime is down, ignore that, because the next request will report it.
        """
        with contextlib.suppress(FarmError):
            super().clear()

    def memory_bytes(self) -> int | None:
        """Return the resident memory of the runtime's process in bytes, or None if it is
        unknown."""
        return None if self._pid is None else host.resident_bytes(self._pid)

    def close(self) -> None:
        """Close the idle connections."""
        while self._idle:
            self._idle.pop().close()

    def _connection(self) -> http.client.HTTPConnection:
        with contextlib.suppress(IndexError):
            while (found := self._idle.pop()).sock is None or _is_readable(found, 0):
                found.close()
            return found
        found = http.client.HTTPConnection(self._address, timeout=10 * self.silent_s)
        try:
            if self._is_up:
                liveness.patiently(found.connect, ConnectionError)
            else:
                found.connect()
        except OSError as error:
            self._is_up = False
            raise liveness.gone(f"the runtime at {self._address}", error, self._last) from None
        self._is_up = True
        return found


def _is_readable(connection: http.client.HTTPConnection, milliseconds: int) -> bool:
    poll = select.poll()
    poll.register(connection.sock, select.POLLIN)
    return bool(poll.poll(milliseconds))


def at_address(address: str) -> Remote:
    """Return a client for the runtime at `host:port`.

    Raise FarmError if no key is set, the runtime does not respond, or it rejects the tokens.
    """
    key = signing_key(address, attached_servers.at(address, "functions"))
    greet(address, key, CHECK_THE_KEY)
    runtime = Remote(address, key)
    runtime.name = address
    return runtime


def signing_key(address: str, entry: ServerSettings | None) -> str:
    """Return the key of a runtime that the user started. Raise FarmError if none is set."""
    key = (entry and entry.secret()) or os.environ.get(tokens.KEY)
    if not key:
        raise FarmError(f"the runtime at {address} needs a signing key: put it in {_KEY_SOURCES}")
    return key


def greet(address: str, key: str, fix: str) -> None:
    """Raise FarmError unless the runtime responds and accepts tokens. `fix` is for a wrong key."""
    with contextlib.closing(Remote(address, key)) as runtime:
        try:
            status = runtime.ask("GET", runtime.named("a")).status
        except ServerGoneError as error:
            cause = error.__context__
            raise FarmError(f"no runtime answers at {address}: {cause}; start it") from None
        except Violation:
            raise FarmError(
                f"the runtime at {address} accepts a connection and sends no HTTP response: "
                "check the port, and turn TLS off"
            ) from None
    if status in (401, 403):
        raise FarmError(f"the runtime at {address} rejects fuzzfarm's token: {fix}")


@contextlib.contextmanager
def program(*words: str) -> Iterator[Remote]:
    """Run the reference runtime as a process with these arguments and any injected bug."""
    key = secrets.token_hex(16)
    command = module_command(f"{__package__}.server", "--folder", "{dir}", *words)
    server = Launched(
        ServerSettings(
            "reference",
            command=(*command, "--fault", faults.name(), "--port", "{port}"),
            environment={**python_variables(), tokens.KEY: key, "MALLOC_ARENA_MAX": "4"},
        )
    )
    try:
        host, port = server.address
        with contextlib.closing(Remote(f"{host}:{port}", key, server.pid)) as made:
            yield made
    finally:
        server.stop()
