"""Turns the URL in the `client` setting into the location of one node's server."""

from __future__ import annotations

import dataclasses
import urllib.parse

from fuzzfarm.targets.frontends.cluster.settings import TABLE, ClusterSettings
from fuzzfarm.targets.support.errors import FarmError

_DEFAULT_PORTS = {"resp": 6379, "mysql": 3306}
_HOST = "node.invalid"


@dataclasses.dataclass(frozen=True, slots=True)
class Location:
    """The parts of a client's URL. The host is always the node's own address."""

    scheme: str
    port: int
    user: str
    password: str
    database: str


def parse(settings: ClusterSettings) -> Location:
    """Return the parts of the `client` URL. Raise FarmError if it is not valid."""
    try:
        url = urllib.parse.urlsplit(settings.client.replace("{address}", _HOST))
        # Any other host could be a server with real data, which the clients would overwrite.
        if url.scheme in _DEFAULT_PORTS and url.hostname == _HOST:
            return Location(
                url.scheme,
                url.port or _DEFAULT_PORTS[url.scheme],
                urllib.parse.unquote(url.username or ""),
                urllib.parse.unquote(url.password or ""),
                url.path.strip("/"),
            )
    except ValueError:
        pass
    raise FarmError(
        f"[{TABLE}.{settings.name}]: client is not valid: write resp://{{address}}:PORT, "
        "mysql://USER@{address}:PORT/SCHEMA or module:Class"
    )
