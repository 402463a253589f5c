"""The adapter for CherryPy's `tools.staticdir`, with cheroot's request parser."""

from __future__ import annotations

import importlib
import re
import socket
import threading
from typing import Any, Final

from fuzzfarm.targets.path.checks.response import Answer, read
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import Site, make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.path.subjects.logged_errors import Log, capture

MOUNTS: Final = {
    b"/static": Mount(),
    b"/html": Mount(index=True),
    b"/etags": Mount(),
    b"/match": Mount(only=re.compile(rb"\.txt$")),
}


def server() -> FileServer:
    """Return a server with and without an index and ETags. `/match` serves only text files."""
    site = make()
    log = capture("cherrypy.error", "cherrypy.access", "cherrypy")
    cherrypy: Any = importlib.import_module("cherrypy")
    cherrypy.config.update({"environment": "embedded", "log.screen": False})
    app = cherrypy.tree.mount(_root(), "", _config(site))
    app.log.error_log.handlers.clear()
    # CherryPy's subclass of the cheroot server parses some targets differently from cheroot.
    wsgi: Any = importlib.import_module("cherrypy._cpwsgi_server")
    made = wsgi.CPWSGIServer()
    made.error_log = lambda *_args, **_more: None
    return FileServer("cherrypy", _Asker(log, made).ask, site, MOUNTS)


def _config(site: Site) -> dict[str, dict[str, Any]]:
    plain = {"tools.staticdir.on": True, "tools.staticdir.dir": str(site.lenient)}
    return {
        "/static": plain,
        "/html": {**plain, "tools.staticdir.index": "index.html"},
        "/etags": {**plain, "tools.etags.on": True, "tools.etags.autotags": True},
        "/match": {**plain, "tools.staticdir.match": r"\.txt$"},
    }


def _root() -> Any:
    def index(_self: Any) -> str:
        return "a page"

    # CherryPy routes requests only to functions with this attribute.
    index.exposed = True  # type: ignore[attr-defined]
    page = type("Page", (), {"index": index})
    return type("Root", (), {"index": index, "page": page()})()


class _Asker:
    """Sends each request on a new connection."""

    def __init__(self, log: Log, server_: Any) -> None:
        self._log = log
        self._server = server_

    def ask(self, request: Request) -> Answer:
        """Send the request over a socket pair and return the response."""
        self._log.take()
        ours, theirs = socket.socketpair()
        with ours, theirs:
            ours.sendall(request.wire())
            ours.shutdown(socket.SHUT_WR)
            connection = self._server.ConnectionClass(self._server, theirs)
            # A large response fills the socket buffer, so a thread must read while the server
            # writes.
            sent = bytearray()
            reader = threading.Thread(target=_drain, args=(ours, sent), daemon=True)
            reader.start()
            connection.communicate()
            connection.close()
            theirs.close()
            reader.join()
        answer = read(bytes(sent), request.method, closed=True)
        error = self._log.take()
        return answer.because(error)


def _drain(stream: socket.socket, into: bytearray) -> None:
    """Read the stream to its end."""
    while data := stream.recv(65536):
        into += data
