"""The adapter for Litestar's static files router, or `StaticFilesConfig` in older releases."""

from __future__ import annotations

import importlib
from typing import Any, Final

from fuzzfarm.targets.path.inputs.site import Site, make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.path.subjects import asgi
from fuzzfarm.targets.path.subjects.logged_errors import capture
from fuzzfarm.targets.path.subjects.starlette import run_in_place
from fuzzfarm.targets.toolkit.world.memory_network import Loop

MOUNTS: Final = {b"/static": Mount(), b"/html": Mount(index=True), b"/down": Mount()}


def server() -> FileServer:
    """Return a server with and without HTML mode. Litestar always follows symbolic links."""
    site = make()
    log = capture()
    run_in_place()
    litestar: Any = importlib.import_module("litestar")
    static: Any = importlib.import_module("litestar.static_files")
    options: dict[str, Any] = {"openapi_config": None, "logging_config": None}

    def note(error: Exception, *_: Any) -> None:
        log.trouble = error

    if hasattr(static, "create_static_files_router"):
        options["route_handlers"] = _mounts(static.create_static_files_router, site)
    else:
        config: Any = importlib.import_module("litestar.static_files.config").StaticFilesConfig
        options.update(route_handlers=[], static_files_config=_mounts(config, site))
    app = litestar.Litestar(after_exception=[note], **options)
    return FileServer("litestar", asgi.asker(app, Loop(), log), site, MOUNTS)


def _mounts(make_one: Any, site: Site) -> list[Any]:
    return [
        make_one(path="/static", directories=[site.lenient]),
        make_one(path="/html", directories=[site.lenient], html_mode=True),
        make_one(path="/down", directories=[site.lenient], send_as_attachment=True),
    ]
