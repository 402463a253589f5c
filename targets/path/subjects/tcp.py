"""The HTTP clients for a user's server, whether the user or the farm starts it."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable
from typing import Final, TypeVar

from fuzzfarm.targets.path.checks import untested_server
from fuzzfarm.targets.path.checks.response import Answer, read
from fuzzfarm.targets.path.inputs import mount_prefixes
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.support.errors import FarmError, ServerGoneError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.servers import failures, liveness
from fuzzfarm.targets.toolkit.servers.launcher import Server

T = TypeVar("T")
TIMEOUT_S = 5.0
"""The time without a received byte after which a request counts as unanswered."""
PROBE_S = 7.0
"""The timeout for `PROBE`. After 15 s without progress, the worker itself would count as hung."""
GUESS_S: Final = 0.5
"""The timeout for each request that looks for a mount prefix."""
SLICES: Final = 10
MAX_ANSWER: Final = 16 << 20
CLOSED: Final = Answer(0, problem=untested_server.CLOSED)
PROBE: Final = Request(b"GET", b"/fuzzfarm-probe")
"""A harmless request, which shows whether the server still works."""


class Client:
    """Sends each request on a connection of its own, and notices when the server is gone."""

    def __init__(self, address: tuple[str, int], name: str) -> None:
        """Raise FarmError if nothing listens, and ServerGoneError if the server never responds."""
        self._address = address
        self._name = f"the server at {name}"
        self._last: bytes | None = None
        """The last request of a check that the server accepted, in the format of an input."""
        self._gone = ""
        """The message of the error, once the server is gone."""
        self._has_restarted = self._timed_out = False
        try:
            first = _exchange(self._connect(), PROBE, PROBE_S)
        except OSError as error:
            raise FarmError(f"no server answers at {name}: {error}; start it first") from error
        if first.problem == untested_server.TIMED_OUT and not first.body:
            raise ServerGoneError(
                f"{self._name} accepts a connection and does not respond within "
                f"{PROBE_S:g} s: restart it, and check that the port serves plain HTTP"
            )
        self._answers_probe = not _outage(first)

    def ask(self, request: Request) -> Answer:
        """Return the response. Raise ServerGoneError if the server is gone before or after it."""
        if self._gone:
            raise ServerGoneError(self._gone)
        try:
            if self._timed_out:  # not sooner, because a replay has time for only one timeout
                self._patiently(self._probe)
            connection = self._patiently(self._connect)
        except OSError as error:
            raise liveness.gone(self._name, error, self._last) from None
        lines = [b"%b %b" % (request.method, request.target)]
        self._last = b"\n".join(lines + [b"%b: %b" % header for header in request.headers])
        answer = _exchange(connection, request, TIMEOUT_S)
        self._timed_out = answer.problem == untested_server.TIMED_OUT
        if _outage(answer) and not self._timed_out:
            try:
                self._patiently(self._probe)
            except OSError as error:
                self._gone = str(liveness.gone(self._name, error, self._last))
                raise untested_server.KilledError(self._gone, answer) from None
        return answer

    def guess_mounts(self) -> tuple[bytes, ...]:
        """Return the usual prefixes at which the server seems to have a folder."""
        return _guess_mounts(self._address) if self._answers_probe else ()

    def _connect(self) -> socket.socket:
        return socket.create_connection(self._address, timeout=TIMEOUT_S)

    def _probe(self) -> None:
        """Raise OSError unless the server treats `PROBE` as well as it did at the start.

        A connection alone proves nothing: a port forwarder or a reverse proxy outlives the server.
        """
        answer = _exchange(self._connect(), PROBE, PROBE_S)
        if self._answers_probe and (outage := _outage(answer)):
            raise (
                TimeoutError if answer.problem == untested_server.TIMED_OUT else ConnectionError
            )(outage)

    def _patiently(self, attempt: Callable[[], T]) -> T:
        """Return the result of `attempt`. If the server had to restart first, record the outage."""
        with contextlib.suppress(ConnectionError):
            return attempt()
        result = liveness.patiently(attempt, ConnectionError)
        if self._last is None or self._has_restarted:
            remarks.remark("other outages of the server")
        else:
            remarks.remark(f"outage of the server after the input {liveness.shown(self._last)}")
        self._has_restarted = True
        return result


class LaunchedClient:
    """Sends each request on a connection of its own to a server that the farm starts."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._answers_probe: bool | None = None

    def ask(self, request: Request) -> Answer:
        """Return the response. Raise ServerFailure if the server has died or stopped answering."""
        server = self._server
        if self._answers_probe is None:
            self._answers_probe = not _outage(_send(server.address, PROBE, PROBE_S))
        answer = _send(server.address, request, TIMEOUT_S)
        if answer.problem:
            # Servers also close connections on purpose, and waiting for a death each time is slow.
            probed = _send(server.address, PROBE, PROBE_S)
            has_timed_out = answer.problem == untested_server.TIMED_OUT
            is_down = bool(_outage(probed)) if has_timed_out else probed.status == 0
            server.examine(suspect=is_down)
            if is_down and self._answers_probe:
                server.give_up(failures.STOPPED)
            if is_down:
                server.stop()
        return answer

    def guess_mounts(self) -> tuple[bytes, ...]:
        """Return the usual prefixes at which the server seems to have a folder."""
        return _guess_mounts(self._server.address)


def _guess_mounts(address: tuple[str, int]) -> tuple[bytes, ...]:
    """Return the usual prefixes whose status differs from that of a missing folder.

    Each is listed twice, so that the grammar prefers it to the empty prefix.
    """

    def status(prefix: bytes) -> int:
        return _send(address, Request(b"GET", prefix + b"/"), GUESS_S).status

    if not (missing := status(PROBE.target)):
        return ()
    found = [prefix for prefix in mount_prefixes.USUAL if prefix and status(prefix) != missing]
    return (*found, *found, b"") if found else ()


def _send(address: tuple[str, int], request: Request, timeout_s: float) -> Answer:
    try:
        connection = socket.create_connection(address, timeout=timeout_s)
    except OSError:
        return CLOSED
    return _exchange(connection, request, timeout_s)


def _outage(answer: Answer) -> str:
    """Return why this answer may come from a server that is down, or an empty string."""
    if answer.status in untested_server.UNAVAILABLE:
        return f"status {answer.status}"
    return "" if answer.status or answer.body else answer.problem


def _receive(connection: socket.socket, timeout_s: float) -> bytes:
    """Receive bytes. Wait in slices, so that a pause of this worker counts as only one of them."""
    connection.settimeout(timeout_s / SLICES)
    for _ in range(SLICES - 1):
        with contextlib.suppress(TimeoutError):
            return connection.recv(65536)
    return connection.recv(65536)


def _exchange(connection: socket.socket, request: Request, timeout_s: float) -> Answer:
    received = bytearray()
    closed = False
    with connection:
        try:
            connection.settimeout(timeout_s)
            connection.sendall(request.wire())
            while len(received) < MAX_ANSWER and not closed:
                data = _receive(connection, timeout_s)
                received += data
                closed = not data
        except TimeoutError:
            return Answer(0, body=bytes(received), problem=untested_server.TIMED_OUT)
        except ConnectionError:
            closed = True
    return read(bytes(received), request.method, closed=closed) if received else CLOSED
