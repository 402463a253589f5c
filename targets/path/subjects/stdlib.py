"""The adapter for `http.server.SimpleHTTPRequestHandler`, on in-memory streams."""

from __future__ import annotations

import dataclasses
import functools
import http.server
import socketserver
from typing import Any, Final

from fuzzfarm.targets.path.checks.response import Answer, read
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import Site, make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket, Script

MOUNTS: Final = {b"": Mount(index=True, listing=True)}


class _Handler(http.server.SimpleHTTPRequestHandler):
    """The request handler with logging disabled."""

    def log_message(self, format: str, *args: Any) -> None:
        """Discard the log message."""


def server() -> FileServer:
    """Return a server that serves one root at `/`."""
    site = make()
    return FileServer("http-server", functools.partial(_ask, site), site, MOUNTS)


def _ask(site: Site, request: Request) -> Answer:
    client = Script([request.wire()])
    end: Any = MemorySocket(client)
    owner: Any = object.__new__(socketserver.BaseServer)
    error: BaseException | None = None
    try:
        _Handler(end, ("127.0.0.1", 50000), owner, directory=str(site.lenient))
    # The real server would drop the connection; `total` raises the error again.
    except Exception as raised:
        error = raised
    answer = read(bytes(client.heard), request.method, closed=True)
    return answer if error is None else dataclasses.replace(answer, status=500, error=error)
