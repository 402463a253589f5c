"""Runs HashiCorp `serf` agents and controls them through their MessagePack RPC protocol."""

from __future__ import annotations

import pathlib
import socket
from collections.abc import Sequence
from typing import Any, Final

import msgpack

from fuzzfarm.targets.gossip.members.system import SilentError
from fuzzfarm.targets.toolkit.world.process import ServerProcess

PORT: Final = 27946
"""The gossip port at each agent's address.

It differs from the default port, on which a system service may be listening at all addresses.
"""
ASKED_AT: Final = 27373
"""The TCP port on which an agent accepts commands."""
ANSWERS_S: Final = 2.0
"""The wall-clock seconds within which an agent must reply."""
GOODBYE_S: Final = 10.0
"""The wall-clock seconds allowed for leaving.

An agent waits up to 5 s for its message to spread.
"""
_LEFT: Final = b"left"
_THERE: Final = b"alive"


class Agent:
    """One serf agent. `key` is the cluster's 32-byte secret in base64, or empty for no
    encryption."""

    def __init__(self, name: str, address: str, folder: pathlib.Path, key: str) -> None:
        self.identity = name
        self._address = address
        words = (
            *("serf", "agent", f"-node={name}", f"-bind={address}:{PORT}"),
            *(f"-rpc-addr={address}:{ASKED_AT}", f"-snapshot={folder / name}", "-profile=local"),
            *((f"-encrypt={key}",) if key else ()),
        )
        self.process = ServerProcess(lambda _port: words, lambda _port: self._answers())

    def join(self, addresses: Sequence[str]) -> None:
        """Join the agents at these addresses."""
        known = [f"{address}:{PORT}" for address in addresses]
        self._ask("join", {"Existing": known, "Replay": False}, has_reply=True)

    def sees(self) -> dict[str, bool]:
        """Return whether each member is alive, by name, omitting members that have left."""
        members = self._ask("members", has_reply=True)[b"Members"]
        return {
            member[b"Name"].decode(): member[b"Status"] == _THERE
            for member in members
            if member[b"Status"] != _LEFT
        }

    def leave(self) -> None:
        """Leave the cluster gracefully and exit."""
        self._ask("leave", patience_s=GOODBYE_S)

    def forget(self, identity: str) -> None:
        """Do nothing, because serf announces a departure itself."""

    def _answers(self) -> bool:
        try:
            self.sees()
        except SilentError:
            return False
        return True

    def _ask(
        self,
        command: str,
        body: dict[str, Any] | None = None,
        *,
        has_reply: bool = False,
        patience_s: float = ANSWERS_S,
    ) -> Any:
        """Send a command, and return its reply body if `has_reply` is set.

        Raise SilentError on failure.
        """
        sent = [{"Command": "handshake", "Seq": 0}, {"Version": 1}, {"Command": command, "Seq": 1}]
        data = b"".join(map(msgpack.packb, sent if body is None else [*sent, body]))
        try:
            with socket.create_connection((self._address, ASKED_AT), patience_s) as connection:
                connection.sendall(data)
                replies = msgpack.Unpacker(connection.makefile("rb", buffering=0), raw=True)
                for header in (replies.unpack(), replies.unpack()):
                    if header[b"Error"]:
                        raise SilentError(f"{command}: {header[b'Error'].decode()}")
                return replies.unpack() if has_reply else None
        except (OSError, msgpack.OutOfData) as error:
            raise SilentError(f"{command}: {error or 'the connection ended'}") from None


class Serf:
    """The `serf` program on PATH, run with its fastest timing profile."""

    notices_s = 6.0

    def __init__(self, key: str = "") -> None:
        self.key = key

    def start(self, name: str, address: str, folder: pathlib.Path) -> Agent:
        """Start an agent."""
        return Agent(name, address, folder, self.key)
