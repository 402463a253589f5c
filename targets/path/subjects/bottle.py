"""The adapter for Bottle's `static_file`, called through Bottle's routing."""

from __future__ import annotations

import importlib
from typing import Any, Final

from fuzzfarm.targets.path.inputs.site import make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.path.subjects import wsgi
from fuzzfarm.targets.path.subjects.logged_errors import capture

MOUNTS: Final = {b"/static": Mount(), b"/down": Mount()}


def server() -> FileServer:
    """Return a server for an application that propagates its exceptions."""
    site = make()
    log = capture()
    bottle: Any = importlib.import_module("bottle")
    app = bottle.Bottle()
    app.config["catchall"] = False

    def static(name: str) -> Any:
        return bottle.static_file(name, root=str(site.lenient))

    def down(name: str) -> Any:
        return bottle.static_file(name, root=str(site.lenient), download=True)

    app.route("/static/<name:path>", ["GET", "HEAD"], static)
    app.route("/down/<name:path>", ["GET", "HEAD"], down)
    return FileServer("bottle", wsgi.asker(app, log), site, MOUNTS)
