"""The adapters and the check of the target `wire`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.toolkit.servers.launcher import open_server
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, from_record
from fuzzfarm.targets.toolkit.wire.player import Exchange, Player


def configured(record: Mapping[str, Any]) -> Player:
    """Return a client for a server in the project's settings."""
    return Player(open_server(from_record(record)))


def at_address(address: str) -> Player:
    """Return a client for the server at `HOST:PORT`."""
    entry = attached_servers.at(address, "wire")
    return Player(open_server(entry or ServerSettings(address, "wire", address)))


def check(data: bytes, player: Player) -> Exchange:
    """Send one message sequence. Raise ServerFailure if the server dies, panics or hangs."""
    return player.play(data)
