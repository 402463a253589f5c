"""The adapter for Sanic's static routes, driven through its own protocol object."""

from __future__ import annotations

import importlib
import inspect
import itertools
from typing import Any, Final

from fuzzfarm.targets.path.checks.response import Answer, read
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.path.subjects.logged_errors import Log, capture
from fuzzfarm.targets.toolkit.world.memory_network import Loop, Pipe, Script

MOUNTS: Final = {
    b"/static": Mount(),
    b"/range": Mount(),
    b"/stream": Mount(),
    b"/follow": Mount(),
    b"/html": Mount(index=True),
    b"/list": Mount(listing=True),
}

_number = itertools.count(1)
"""A counter that gives every application in a process a unique name."""


def server() -> FileServer:
    """Return a server with and without ranges, streaming, symbolic links, an index and listings."""
    site = make()
    log = capture("sanic.root", "sanic.error", "sanic.access", "sanic.server")
    sanic: Any = importlib.import_module("sanic")
    loop = Loop()
    app = sanic.Sanic(f"site-{next(_number)}", configure_logging=False)
    # TOUCHUP would recompile the request parser without instrumentation.
    app.config.update({"TOUCHUP": False, "AUTO_EXTEND": False, "MOTD": False})
    known = inspect.signature(app.static).parameters
    app.static("/static", str(site.strict), name="static")
    app.static("/range", str(site.strict), name="range", use_content_range=True)
    app.static(
        "/stream", str(site.strict), name="stream", use_content_range=True, stream_large_files=1000
    )
    if "follow_external_symlink_files" in known:
        both = {"follow_external_symlink_files": True, "follow_external_symlink_dirs": True}
        app.static("/follow", str(site.lenient), name="follow", **both)
    if "directory_view" in known:
        app.static("/list", str(site.strict), name="list", directory_view=True)
        app.static("/html", str(site.strict), name="html", index="index.html")
    mounts = {
        prefix: mount
        for prefix, mount in MOUNTS.items()
        if prefix in (b"/static", b"/range", b"/stream")
        or (b"follow" in prefix and "follow_external_symlink_files" in known)
        or (prefix in (b"/list", b"/html") and "directory_view" in known)
    }
    return FileServer("sanic", _Asker(loop, log, app).ask, site, mounts)


class _Asker:
    """Sends each request on a new connection."""

    def __init__(self, loop: Loop, log: Log, app: Any) -> None:
        self._loop = loop
        self._log = log
        self._app = app
        try:
            protocol: Any = importlib.import_module("sanic.server.protocols.http_protocol")
        except ModuleNotFoundError:  # releases before 21.6
            protocol = importlib.import_module("sanic.server")
        self._protocol = protocol.HttpProtocol
        if hasattr(app, "_startup"):
            loop.run_until_complete(app._startup())
        elif hasattr(app.router, "finalize"):  # releases before 21.9
            app.router.finalize()

    def ask(self, request: Request) -> Answer:
        """Pass the request to a new protocol object and return its response."""
        self._log.take()
        loop = self._loop
        client = Script()
        pipe = Pipe(client)
        holder: list[Any] = []

        def connect() -> None:
            protocol = self._protocol(loop=loop, app=self._app, connections=set())
            pipe.set_protocol(protocol)
            holder.append(protocol)
            protocol.connection_made(pipe)
            protocol.data_received(request.wire())

        loop.call_soon(connect)
        loop.turn_until(lambda: pipe.closed)
        if holder:
            holder[0].connection_lost(None)
        loop.turn_until(lambda: False)
        answer = read(bytes(client.heard), request.method, closed=pipe.closed)
        error = self._log.take() or loop.take_trouble()
        return answer.because(error)
