"""The adapter for Tornado's `StaticFileHandler`, driven over a socket pair."""

from __future__ import annotations

import asyncio
import importlib
import socket
from typing import Any, Final

from fuzzfarm.targets.path.checks.response import Answer, read
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.path.subjects.logged_errors import Log, capture
from fuzzfarm.targets.toolkit.world.memory_network import Loop

MOUNTS: Final = {
    b"/static": Mount(),
    b"/also": Mount(),
    b"/html": Mount(index=True),
    b"": Mount(index=True, withheld=("page",)),
}


def server() -> FileServer:
    """Return a server with handlers with and without an index, at prefixes and at `/`.

    Tornado documents that "Symlinks are not followed out of the directory being served".
    """
    site = make()
    log = capture("tornado.access", "tornado.application", "tornado.general")
    loop = Loop()
    asyncio.set_event_loop(loop)
    web: Any = importlib.import_module("tornado.web")
    files = web.StaticFileHandler
    plain = {"path": str(site.strict)}
    index = {**plain, "default_filename": "index.html"}
    app = web.Application(
        [
            (r"/static/(.*)", files, plain),
            (r"/html/(.*)", files, index),
            (r"/page/", _page(web)),
            (r"/(.*)", files, index),
        ],
        static_path=str(site.strict),
        static_url_prefix="/also/",
    )
    made = importlib.import_module("tornado.httpserver").HTTPServer(app)
    return FileServer("tornado", _Asker(loop, log, made).ask, site, MOUNTS)


def _page(web: Any) -> Any:
    def get(handler: Any) -> None:
        handler.write("a page")

    return type("Page", (web.RequestHandler,), {"get": web.addslash(get)})


class _Asker:
    """Sends each request on a new connection."""

    def __init__(self, loop: Loop, log: Log, server_: Any) -> None:
        self._loop = loop
        self._log = log
        self._server = server_
        self._stream: Any = importlib.import_module("tornado.iostream").IOStream

    def ask(self, request: Request) -> Answer:
        """Send the request over a socket pair and return the response."""
        self._log.take()
        ours, theirs = socket.socketpair()
        try:
            ours.setblocking(False)
            ours.sendall(request.wire())
            sent = bytearray()
            self._loop.turn_until(self._start(theirs))
            closed = self._loop.turn_until(lambda: _receive(ours, sent))
            if not closed:
                ours.shutdown(socket.SHUT_WR)
                self._loop.turn_until(lambda: _receive(ours, sent))
        finally:
            ours.close()
            self._loop.turn_until(lambda: False)
            theirs.close()
        answer = read(bytes(sent), request.method, closed=closed)
        error = self._log.take() or self._loop.take_trouble()
        return answer.because(error)

    def _start(self, theirs: socket.socket) -> Any:
        async def start() -> None:
            # A stream binds to the loop that is running when it is created.
            self._server.handle_stream(self._stream(theirs), ("127.0.0.1", 50000))

        return self._loop.create_task(start()).done


def _receive(ours: socket.socket, sent: bytearray) -> bool:
    """Append the available bytes to `sent`. Return True at the end of the stream."""
    while True:
        try:
            data = ours.recv(65536)
        except BlockingIOError:
            return False
        except ConnectionError:
            return True
        if not data:
            return True
        sent += data
