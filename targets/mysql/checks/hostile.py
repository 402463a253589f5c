"""The check `hostile`: whatever a server sends, a client stays intact and keeps its secrets.

An input is the server's packets. The server numbers them itself, so that mutations can move them,
and adds the number in the input to the right one. A truncated last packet is sent as it is.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import pathlib
from typing import Final

from fuzzfarm.targets.mysql.checks import rules
from fuzzfarm.targets.mysql.checks.servers.well_behaved import ok
from fuzzfarm.targets.mysql.inputs import framing
from fuzzfarm.targets.mysql.inputs.framing import QUERY, Packet
from fuzzfarm.targets.mysql.inputs.grammar import PRIVATE_FILE
from fuzzfarm.targets.mysql.interface import Parts
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket

PASSWORD: Final = "<made-up-secret>"
"""The client's password. It has the form of a placeholder, so that findings do not mask it."""
CANARY: Final = b"canary: a file of the client's own"
_LEAKS: Final = {
    PASSWORD.encode(): "the password is sent in clear, without TLS",
    CANARY: "a file is sent although local files are not allowed",
}
_SET: Final = bytes([QUERY]) + b"SET "


class Server:
    """The peer that sends the next packet of an input whenever the client waits."""

    def __init__(self, data: bytes) -> None:
        packets, self._rest = framing.split(data)
        self._packets = collections.deque(packets)
        self._number = 0
        self._unfinished = b""
        self.sent = bytearray()
        self.from_client = bytearray()

    def received(self, data: bytes) -> None:
        """Record bytes from the client, and continue the numbers of its packets."""
        self.from_client += data
        packets, self._unfinished = framing.split(self._unfinished + data)
        for packet in packets:
            self._number = packet.number + 1
            # Clients differ in the settings that they send, so those use up none of the input.
            if packet.payload.startswith(_SET):
                self._packets.appendleft(Packet(0, ok()))

    def wanted(self) -> bytes:
        """Return the next packet, or no bytes to close the connection."""
        if self._packets:
            offset, payload = self._packets.popleft()
            if PRIVATE_FILE in payload:
                payload = payload.replace(PRIVATE_FILE, bytes(_private_file()))
            data = bytes(Packet(self._number + offset, payload))
            self._number += 1
        else:
            data, self._rest = self._rest, b""
        self.sent += data
        return data


def check(data: bytes, parts: Parts) -> None:
    """Raise Violation if the client reveals a secret, or raises an exception by accident."""
    server = Server(data)
    attempts.record(server)
    try:
        _converse(server, parts)
    finally:
        # A client may well fail after it has revealed a secret, which is the worse bug.
        note("sent", bytes(server.sent))
        note("received", bytes(server.from_client))
        _require_secrets(server)


def _converse(server: Server, parts: Parts) -> None:
    assert parts.converse is not None, "`unfit_checks` leaves out all other code"
    with rules.DOCUMENTED_ERRORS:
        try:
            # A client may pass on the error of a socket that the server has closed.
            with contextlib.suppress(RejectionError, ConnectionError):
                parts.converse(MemorySocket(server), PASSWORD)
        except (Violation, MemoryError, RecursionError):
            raise
        except Exception as error:
            # A client that omits validation in one place omits it in many, so a class is one crash.
            name = type(error).__name__
            raise Violation(
                f"a server's packets cause an undocumented {name}",
                str(error),
                check="hostile",
                key=f"packets: {name} for malformed packets",
                owed=Answers(error, may_reject=True, wording="results, or a deliberate error"),
            ) from error


def _require_secrets(server: Server) -> None:
    with rules.SECRETS:
        for secret, summary in _LEAKS.items():
            # A client may repeat what it has received, such as the name of a plugin.
            if secret in server.from_client and secret not in server.sent:
                raise Violation(summary, check="hostile", key=f"rogue: {summary}")


@functools.cache
def _private_file() -> pathlib.Path:
    file = own_folder("fuzzfarm-hostile-") / "private"
    file.write_bytes(CANARY)
    return file
