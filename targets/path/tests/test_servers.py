"""Every installed server serves the test site, and serves nothing outside its root."""

from __future__ import annotations

import asyncio
import concurrent.futures
import http.server
import sys
import threading
import types
from collections.abc import Iterator
from typing import Any

import pytest

from fuzzfarm.targets.path.checks import contain, total
from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.inputs.site import ORDINARY, make
from fuzzfarm.targets.path.subjects.attached import attach
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import Violation


def app(environ: dict[str, Any], start_response: Any) -> list[bytes]:
    """Serve any file on the machine, as a vulnerable WSGI application."""
    start_response("200 OK", [("Content-Type", "text/plain")])
    try:
        with open(environ["PATH_INFO"], "rb") as file:  # noqa: PTH123 - careless on purpose
            return [file.read()]
    except (OSError, ValueError):
        return [b"nothing"]


async def slow(scope: Any, receive: Any, send: Any) -> None:
    """Serve `/` as an ASGI application, and fail on any other path."""
    assert scope["path"] == "/"
    await send({"type": "http.response.start", "status": 200, "headers": []})
    await send({"type": "http.response.body", "body": b"fine"})


async def threaded(scope: Any, receive: Any, send: Any) -> None:
    """Get the body from a thread, and stop if the client has left before it is sent."""
    await receive()
    leaving = asyncio.ensure_future(receive())
    body: concurrent.futures.Future[bytes] = concurrent.futures.Future()
    threading.Timer(0.01, body.set_result, [b"late"]).start()
    await asyncio.wrap_future(body)
    if not leaving.done():
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": body.result()})
    await leaving


def test_an_application_may_wait_for_a_thread() -> None:
    assert attach(f"asgi://{__name__}:threaded").ask(parse(b"/")).body == b"late"


def test_an_application_is_attached_by_its_name(monkeypatch: pytest.MonkeyPatch) -> None:
    """This works for WSGI and ASGI, and the application's bugs are detected."""
    module: Any = types.ModuleType("careless")
    module.app, module.slow, module.no = app, slow, 5
    monkeypatch.setitem(sys.modules, "careless", module)
    with pytest.raises(Violation, match="shows a file of the system"):
        contain.check(b"/etc/passwd", attach("wsgi://careless:app"))
    contain.check(b"/nothing", attach("wsgi://careless:app"))
    total.check(b"/", attach("asgi://careless:slow"))
    with pytest.raises(AssertionError):
        total.check(b"/x", attach("asgi://careless:slow"))
    for address in ("careless:app", "http://x", "wsgi://careless:none", "asgi://careless:no"):
        with pytest.raises(FarmError):
            attach(address)


class _Quiet(http.server.SimpleHTTPRequestHandler):
    def __init__(self, *args: Any, **more: Any) -> None:
        super().__init__(*args, directory=str(make().lenient), **more)

    def log_message(self, *_: Any) -> None:
        """Suppress the request log."""


@pytest.fixture(name="port")
def _port() -> Iterator[int]:
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), _Quiet) as running:
        thread = threading.Thread(target=running.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield running.server_address[1]
        running.shutdown()
        thread.join()


def test_a_running_server_is_attached_by_its_address(port: int) -> None:
    """An address without a server is a configuration error."""
    server = attach(f"tcp://127.0.0.1:{port}")
    assert server.ask(parse(b"/hello.txt")).body == ORDINARY["hello.txt"]
    contain.check(b"/../secret.txt", server)
    total.check(b"/docs", server)
    for address in ("tcp://127.0.0.1", "tcp://127.0.0.1:1"):
        with pytest.raises(FarmError):
            attach(address)
