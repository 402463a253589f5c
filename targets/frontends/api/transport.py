"""Sends one HTTP request to a server's address. It knows no proxies and follows no redirects."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import http.client
import io
import json
import re
import shlex
import socket
import time
import urllib.parse
from collections.abc import Mapping
from typing import Any, Final, cast

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

WAIT_S = 10.0
"""The seconds that a server may take for a response."""
SLICE_S: Final = 0.25
MAX_BYTES: Final = 64 << 20
SHOWN_BYTES: Final = 1000
SECRET: Final = "{password}"
_NAME: Final = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")
_VALUE: Final = re.compile(r"[^\r\n\0\u0100-\U0010ffff]*")
_FRAMING: Final = frozenset({"connection", "content-length", "expect", "transfer-encoding"})


@dataclasses.dataclass(frozen=True, slots=True)
class Request:
    """A request without the configured headers. `target` is the path with the query."""

    method: str
    target: str
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    body: bytes | None = None
    login: dict[str, str] = dataclasses.field(default_factory=dict)
    """The headers of the user who is logged in."""
    is_anonymous: bool = False
    """Whether the configured headers with the secret are left out."""


class LateError(TimeoutError):
    """No complete response has arrived within `WAIT_S`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Reply:
    """A response. `body` is None if it is a stream or too long to be read."""

    status: int
    headers: list[tuple[str, str]]
    body: bytes | None

    def __str__(self) -> str:
        kinds = [value for name, value in self.headers if name.lower() == "content-type"]
        body = self.body or b""
        text = " ".join(body[:SHOWN_BYTES].decode("utf-8", "replace").split())
        more = " …" if len(body) > SHOWN_BYTES else ""
        return f"{self.status} ({', '.join(kinds) or 'no content type'}) {text}{more}".strip()


def check_settings(settings: ServerSettings) -> None:
    """Raise FarmError if a configured header cannot be sent. No message repeats a value."""
    where = f"server {settings.name}: the header"
    for name, value in settings.headers.items():
        if not is_header(name, value):
            raise FarmError(
                f"{where} {name!r} cannot be sent: give a plain name and one line of Latin-1 text"
            )
        if SECRET in value and not settings.password:
            raise FarmError(
                f"{where} {name} uses {SECRET}: set `password` to the name of the environment "
                "variable that holds the secret"
            )


def is_header(name: object, value: object) -> bool:
    """Return whether a header can be sent."""
    if not (isinstance(name, str) and isinstance(value, str)):
        return False
    return bool(_NAME.fullmatch(name) and _VALUE.fullmatch(value)) and name.lower() not in _FRAMING


def encoded(text: str) -> str:
    """Percent-encode what a request line cannot hold, and keep existing escapes."""
    return urllib.parse.quote(text, safe="%/?:@!$&'()*+,;=")


class Client:
    """A sender of requests with the headers and the login of an entry."""

    def __init__(self, settings: ServerSettings) -> None:
        self._settings = settings
        self._templates: dict[str, str] = dict(settings.headers)
        secret = settings.secret().strip()
        if not _VALUE.fullmatch(secret):
            raise FarmError(
                f"server {settings.name}: the value of {settings.password} cannot be sent in a "
                "header: set it to one line of Latin-1 text"
            )
        is_placed = any(SECRET in value for value in self._templates.values())
        is_placed |= bool(settings.login)  # the secret then belongs to the login request
        self._is_basic = bool(settings.user) and not is_placed
        if settings.password and not is_placed and not self._is_basic:
            self._templates["Authorization"] = f"Bearer {SECRET}"
        self._fixed = {name: it.replace(SECRET, secret) for name, it in self._templates.items()}
        if self._is_basic:
            login = base64.b64encode(f"{settings.user}:{secret}".encode()).decode()
            self._fixed["Authorization"] = f"Basic {login}"

    def _generated(self, request: Request) -> dict[str, str]:
        """Return the request's headers that can be sent and that no configured header replaces."""
        taken = {"host", *map(str.lower, (*self._fixed, *request.login))}
        return {
            name: value
            for name, value in request.headers.items()
            if name.lower() not in taken and is_header(name, value)
        }

    def _is_sent(self, name: str, request: Request) -> bool:
        is_secret = SECRET in self._templates.get(name, SECRET) or name.lower() == "authorization"
        return not (request.is_anonymous and is_secret)

    def completed(self, request: Request) -> Request:
        """Return the request with all headers that are to be sent."""
        fixed = {name: it for name, it in self._fixed.items() if self._is_sent(name, request)}
        headers = {**self._generated(request), **fixed, **request.login}
        return Request(request.method, request.target, headers, request.body)

    def send(self, address: tuple[str, int], request: Request) -> Reply:
        """Return the response. Raise OSError or HTTPException if there is no complete one."""
        headers = {"Connection": "close", **self.completed(request).headers}
        connection = http.client.HTTPConnection(*address, timeout=WAIT_S)
        with contextlib.closing(connection):
            try:
                connection.connect()
            except TimeoutError:
                raise LateError from None
            # A server may answer and close the connection before it has read the whole request.
            with contextlib.suppress(ConnectionError, TimeoutError):
                connection.request(request.method, request.target, request.body, headers)
            source = cast("socket.socket", _Source(connection.sock))
            with http.client.HTTPResponse(source, method=request.method) as response:
                response.begin()
                body = None
                if "event-stream" not in response.getheader("Content-Type", ""):
                    body = response.read(MAX_BYTES)
                    if len(body) == MAX_BYTES:
                        body = None
                    elif response.length:
                        raise http.client.IncompleteRead(body, response.length)
                return Reply(response.status, response.getheaders(), body)

    def curl(self, address: tuple[str, int], request: Request, secrets: Mapping[str, str]) -> str:
        """Return a Bash command that sends the request, with a variable in place of each secret."""
        command = self._curl(address, request)
        for variable, secret in secrets.items():
            for form in {secret, json.dumps(secret)[1:-1], urllib.parse.quote_plus(secret)}:
                for shown in {form.replace("'", "'\"'\"'"), _escaped(form.encode())}:
                    command = command.replace(shown, f"'\"${variable}\"'")
        return command

    def _curl(self, address: tuple[str, int], request: Request) -> str:
        host = f"[{address[0]}]" if ":" in address[0] else address[0]
        variable = f'"${self._settings.password}"' if self._settings.password else ""
        method = "--head" if request.method == "HEAD" else f"-X {request.method}"
        words = ["curl -i", method, shlex.quote(f"http://{host}:{address[1]}{request.target}")]
        for name, value in {**self._generated(request), **request.login}.items():
            line = f"{name}: {value}" if value.strip() else f"{name};"
            words += ["-H", _quoted(line.encode("latin-1"))]
        for name, value in self._templates.items():
            parts = f"{name}: {value}".split(SECRET)
            if self._is_sent(name, request):
                words += ["-H", variable.join(shlex.quote(it) if it else "" for it in parts)]
        if self._is_basic and not request.is_anonymous:
            words += ["-u", shlex.quote(f"{self._settings.user}:") + variable]
        if request.body is None:
            return " ".join(words)
        if b"\0" in request.body:  # an argument cannot hold that byte
            escaped = shlex.quote(_escaped(request.body).replace("%", "%%"))
            return " ".join(["printf --", escaped, "|", *words, "--data-binary @-"])
        return " ".join([*words, "--data-raw", _quoted(request.body)])


def _escaped(data: bytes) -> str:
    return re.sub(rb"[^ -~]|['\\]", lambda found: b"\\x%02x" % found[0][0], data).decode("ascii")


def _quoted(data: bytes) -> str:
    is_plain = re.fullmatch(rb"[ -~]*", data)
    # Quotes are always written, so that a secret can be replaced by a variable between them.
    plain = data.decode("latin-1").replace("'", "'\"'\"'")
    return f"'{plain}'" if is_plain else f"$'{_escaped(data)}'"


class _Source(io.RawIOBase):
    """The reading side of a socket, with one time limit for the whole response.

    Time is counted in slices, because the clock keeps running while a worker is paused.
    """

    def __init__(self, connected: socket.socket) -> None:
        self._socket = connected
        self._left_s = WAIT_S
        connected.settimeout(SLICE_S)

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        while self._left_s > 0:
            start = time.monotonic()
            try:
                return self._socket.recv_into(buffer)
            except TimeoutError:
                continue
            finally:
                self._left_s -= min(time.monotonic() - start, SLICE_S)
        raise LateError
