"""The adapter for Flask's static folder, a blueprint's static folder and `send_from_directory`."""

from __future__ import annotations

import importlib
from typing import Any, Final

from fuzzfarm.targets.path.inputs.site import make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.path.subjects import wsgi
from fuzzfarm.targets.path.subjects.logged_errors import capture

MOUNTS: Final = {
    b"/static": Mount(),
    b"/send": Mount(),
    b"/down": Mount(),
    b"/blue/static": Mount(),
}


def server() -> FileServer:
    """Return a server for an application that propagates its exceptions."""
    site = make()
    log = capture("site")
    flask: Any = importlib.import_module("flask")
    app = flask.Flask(
        "site", root_path=str(site.base), static_folder="pub", static_url_path="/static"
    )
    app.config["PROPAGATE_EXCEPTIONS"] = True
    blue = flask.Blueprint(
        "blue",
        "blue",
        root_path=str(site.base),
        static_folder="pub",
        url_prefix="/blue",
        static_url_path="/static",
    )

    def send(name: str) -> Any:
        return flask.send_from_directory(str(site.lenient), name)

    def down(name: str) -> Any:
        return flask.send_from_directory(str(site.lenient), name, as_attachment=True)

    def page(**_: Any) -> str:
        return "a page"

    app.add_url_rule("/send/<path:name>", "send", send)
    app.add_url_rule("/down/<path:name>", "down", down)
    app.add_url_rule("/page/", "page", page)
    app.add_url_rule("/file/<path:name>/", "file", page)
    app.register_blueprint(blue)
    return FileServer("flask", wsgi.asker(app, log), site, MOUNTS)
