"""Every installed server serves the test site, and serves nothing outside its root."""

from __future__ import annotations

import http.server
import sys
import threading
import types
from collections.abc import Iterator
from typing import Any

import pytest

from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.path import TARGET
from fuzzfarm.targets.path.checks import contain, serve, total
from fuzzfarm.targets.path.inputs.request import Request, parse
from fuzzfarm.targets.path.inputs.site import ORDINARY, make
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.path.subjects.attached import attach
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import references
from fuzzfarm.targets.toolkit.oracles import Violation

SUBJECTS = [
    name
    for name, subject in TARGET.subjects.items()
    if not (subject.argument or requirements.check_requirements(subject))
]


@pytest.fixture(name="server", params=SUBJECTS, scope="module")
def _server(request: pytest.FixtureRequest) -> FileServer:
    made: FileServer = references.load(TARGET.subjects[request.param].adapter)()
    return made


@pytest.mark.integration
def test_ordinary_files_are_served_at_every_mount(server: FileServer) -> None:
    """This includes names with spaces, dots, escapes and non-ASCII characters."""
    for prefix in server.mounts:
        for name in (b"hello.txt", b"a..b.txt", b"with%20space.txt", b"%C3%BCn%C3%AF.txt"):
            answer = server.ask(Request(b"GET", prefix + b"/" + name))
            assert answer.status == 200, (prefix, name)
        data = b"GET " + prefix + b"/hello.txt"
        assert server.ask(parse(data)).body == ORDINARY["hello.txt"]
        serve.check(data, server)
        serve.check(b"GET " + prefix + b"/missing", server)


@pytest.mark.parametrize("climb", [b"../", b"%2e%2e/", b"..%2f", b"..\\", b"docs/../../"])
def test_files_next_to_the_root_are_not_served_at_any_mount(
    server: FileServer, climb: bytes
) -> None:
    for prefix in server.mounts:
        for name in (b"secret.txt", b"secret/secret.txt"):
            data = prefix + b"/" + climb + name
            contain.check(data, server)
            assert server.ask(parse(data)).status != 200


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
