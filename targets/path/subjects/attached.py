"""Adapters for a user's WSGI or ASGI application or running server, selected by an address.

The content of such a subject is unknown, so only properties of every server are checked.
"""

from __future__ import annotations

import pathlib
import pkgutil
import sys
from typing import Final

from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.checks.untested_server import ResponseMonitor
from fuzzfarm.targets.path.inputs import mount_prefixes
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import make
from fuzzfarm.targets.path.interface import Ask, FileServer
from fuzzfarm.targets.path.subjects import asgi, tcp, wsgi
from fuzzfarm.targets.path.subjects.logged_errors import capture
from fuzzfarm.targets.support.errors import FarmError, MissingError, one_line

FORM: Final = "write wsgi://package.module:app, asgi://package.module:app or tcp://127.0.0.1:8080"


def attach(address: str) -> FileServer:
    """Return the server at `wsgi://module:app`, `asgi://module:app` or `tcp://host:port`.

    Raise FarmError if the address is malformed, the application is not callable, or no server
    responds.
    """
    scheme, separator, rest = address.partition("://")
    if not separator or scheme not in ("wsgi", "asgi", "tcp"):
        raise FarmError(f"{address!r} is not a server address: {FORM}")
    if scheme == "tcp":
        return server_at(rest)
    if str(pathlib.Path.cwd()) not in sys.path:
        sys.path.append(str(pathlib.Path.cwd()))
    try:
        app = pkgutil.resolve_name(rest)
    except (Exception, SystemExit) as error:
        kind = MissingError if _lacks_package(error, rest) else FarmError
        cause = f"{type(error).__name__}: {one_line(error)}"
        raise kind(f"{address} cannot be loaded: {cause}: correct the name or the code") from error
    if not callable(app):
        raise FarmError(f"{address!r} is a {type(app).__name__}, which cannot be called: {FORM}")
    log = capture()
    ask = wsgi.asker(app, log) if scheme == "wsgi" else asgi.asker(app, log)
    return _watched(address, ask, _folder_around(rest))


def _folder_around(name: str) -> pathlib.Path | None:
    """Return the folder from which an object's package was imported, if it has one."""
    package = sys.modules.get(name.partition(":")[0].partition(".")[0])
    locations = (*getattr(package, "__path__", ()), getattr(package, "__file__", None))
    return pathlib.Path(locations[0]).parent if locations[0] else None


def _lacks_package(error: BaseException, name: str) -> bool:
    missing = error.name if isinstance(error, ModuleNotFoundError) else None
    return bool(missing) and not f"{name.partition(':')[0]}.".startswith(f"{missing}.")


def wsgi_app(name: str) -> FileServer:
    """Return the WSGI application `module:app`, which may be in the current directory."""
    return attach(f"wsgi://{name}")


def asgi_app(name: str) -> FileServer:
    """Return the ASGI application `module:app`, which may be in the current directory."""
    return attach(f"asgi://{name}")


def server_at(address: str) -> FileServer:
    """Return the server that is running at `host:port`."""
    host, _, port = address.rpartition(":")
    if not host or not port.isdecimal():
        raise FarmError(f"'tcp://{address}' lacks a host or port: {FORM}")
    client = tcp.Client((host.strip("[]"), int(port)), address)
    made = _watched(f"tcp://{address}", client.ask)
    mount_prefixes.announce(client.guess_mounts())
    return made


def _watched(address: str, ask: Ask, project: pathlib.Path | None = None) -> FileServer:
    mount_prefixes.announce(())
    monitor = ResponseMonitor()

    def noted(request: Request) -> Answer:
        return monitor.note(ask(request))

    return FileServer(address, noted, make(), monitor=monitor, project=project)
