"""The adapter for aiohttp's static routes, driven through its own protocol object."""

from __future__ import annotations

import importlib
import logging
from typing import Any, Final

from fuzzfarm.targets.path.checks.response import Answer, read
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.path.subjects.logged_errors import Log, capture
from fuzzfarm.targets.toolkit.world.memory_network import Loop, Pipe, Script

MOUNTS: Final = {
    b"/static": Mount(),
    b"/follow": Mount(),
    b"/list": Mount(listing=True),
    b"/both": Mount(listing=True),
}


def server() -> FileServer:
    """Return a server with static routes, with and without symbolic links and listings."""
    site = make()
    log = capture("aiohttp.server", "aiohttp.web", "asyncio")
    web: Any = importlib.import_module("aiohttp.web")
    # sendfile needs a real socket. Without it, the same bytes go through the transport.
    responses: Any = importlib.import_module("aiohttp.web_fileresponse")
    responses.NOSENDFILE = True
    loop = Loop()
    log.setLevel(logging.ERROR)
    app = web.Application(
        middlewares=[web.normalize_path_middleware(append_slash=True, merge_slashes=True)]
    )
    app.router.add_static("/static", site.strict)
    app.router.add_static("/follow", site.lenient, follow_symlinks=True)
    app.router.add_static("/list", site.strict, show_index=True)
    app.router.add_static("/both", site.lenient, show_index=True, follow_symlinks=True)
    app.router.add_get("/page/", _page(web))
    app.add_subapp("/trim", _trimmed(web))
    runner = web.AppRunner(app, access_log=None)
    loop.run_until_complete(runner.setup())
    return FileServer("aiohttp", _Asker(loop, log, runner).ask, site, MOUNTS)


def _trimmed(web: Any) -> Any:
    """Return an application that redirects to paths without a trailing slash."""
    trim = web.normalize_path_middleware(append_slash=False, remove_slash=True)
    app = web.Application(middlewares=[trim])
    app.router.add_get("/page", _page(web))
    return app


def _page(web: Any) -> Any:
    async def page(_request: Any) -> Any:
        return web.Response(text="a page")

    return page


class _Asker:
    """Sends each request on a new connection."""

    def __init__(self, loop: Loop, log: Log, runner: Any) -> None:
        self._loop = loop
        self._log = log
        self._runner = runner

    def ask(self, request: Request) -> Answer:
        """Pass the request to a new protocol object and return its response."""
        self._log.take()
        loop = self._loop
        protocol = self._runner.server()
        client = Script()
        pipe = Pipe(client, protocol)
        loop.call_soon(protocol.connection_made, pipe)
        loop.call_soon(protocol.data_received, request.wire())
        loop.turn_until(lambda: pipe.closed)
        protocol.connection_lost(None)
        loop.turn_until(lambda: False)
        answer = read(bytes(client.heard), request.method, closed=pipe.closed)
        error = self._log.take() or loop.take_trouble()
        return answer.because(error)
