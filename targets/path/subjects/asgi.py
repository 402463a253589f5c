"""Calls an ASGI application as uvicorn with h11 would, and rejects the requests that h11
rejects."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import re
import urllib.parse
from collections.abc import Awaitable, Callable
from typing import Any, Final

from fuzzfarm.targets.path.checks.response import REFUSED, Answer
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.subjects.logged_errors import Log
from fuzzfarm.targets.toolkit.world.memory_network import Loop

App = Callable[[Any, Any, Any], Awaitable[None]]

PATIENCE_S: Final = 1.0
"""The seconds after which the client leaves a response that does not end, such as a stream."""
_TARGET = re.compile(rb"[\x21-\x7e]+")
_VALUE = re.compile(rb"[^\0-\x08\x0a-\x1f\x7f]*")


def asker(app: App, log: Log) -> Callable[[Request], Answer]:
    """Return a function that sends a request to the application and returns the response."""
    loop = functools.cache(Loop)  # it is made in the worker, because forks cannot share one
    return lambda request: _ask(app, loop(), log, request)


def scope_of(request: Request) -> dict[str, Any] | None:
    """Return the connection scope of a request, or None if the server would reject it."""
    if not _TARGET.fullmatch(request.target):
        return None
    if not all(_VALUE.fullmatch(value) for _, value in request.headers):
        return None
    raw_path = request.path
    return {
        "type": "http",
        "asgi": {"version": "3.0", "spec_version": "2.3"},
        "http_version": "1.1",
        "server": ("127.0.0.1", 80),
        "client": ("127.0.0.1", 50000),
        "scheme": "http",
        "method": request.method.decode(),
        "root_path": "",
        "path": urllib.parse.unquote(raw_path.decode("ascii")),
        "raw_path": raw_path,
        "query_string": request.query,
        "headers": [(name.lower(), value) for name, value in request.all_headers()],
        "state": {},
    }


class _Exchange:
    """Collects the application's messages and checks their order against the ASGI protocol."""

    def __init__(self, method: bytes) -> None:
        self.method = method
        self.status = 0
        self.headers: tuple[tuple[bytes, bytes], ...] = ()
        self.body = bytearray()
        self.ended = asyncio.Event()
        self.problem = ""
        self._has_request = False

    async def receive(self) -> dict[str, Any]:
        """Return the empty request body first, and a disconnect event after the response."""
        if not self._has_request:
            self._has_request = True
            return {"type": "http.request", "body": b"", "more_body": False}
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self.ended.wait(), PATIENCE_S)
        return {"type": "http.disconnect"}

    async def send(self, message: dict[str, Any]) -> None:
        """Record one message from the application."""
        kind = message.get("type")
        if kind == "http.response.start" and not self.status:
            self.status = int(message["status"])
            self.headers = tuple(
                (bytes(name).lower(), bytes(value)) for name, value in message.get("headers", ())
            )
        elif kind == "http.response.body" and self.status and not self.ended.is_set():
            self.body += message.get("body", b"")
            if not message.get("more_body", False):
                self.ended.set()
        elif not (kind == "http.response.body" and self.ended.is_set()):
            self.problem = "messages out of order"

    def answer(self, error: BaseException | None) -> Answer:
        """Return the response that a server would send for the recorded messages."""
        if not self.status:
            return Answer(500, error=error, problem="" if error else "no answer")
        return Answer(
            self.status, self.headers, bytes(self.body), self.problem or self._framing(), error
        )

    def _framing(self) -> str:
        if not self.ended.is_set():
            return "no end of the body"
        for name, value in self.headers:
            if b"\r" in value or b"\n" in value or b"\0" in value:
                return "malformed header"
            if name == b"content-length" and self.method != b"HEAD" and self.status != 304:
                if not value.isdigit():
                    return "malformed length"
                if int(value) != len(self.body):
                    short = int(value) > len(self.body)
                    return f"a body {'shorter' if short else 'longer'} than its length"
        return ""


def _ask(app: App, loop: Loop, log: Log, request: Request) -> Answer:
    scope = scope_of(request)
    if scope is None:
        return REFUSED
    log.take()
    exchange = _Exchange(request.method)
    error: BaseException | None = None
    try:
        # The application may wait for threads, as Starlette does to read a file.
        loop.run_until_complete(app(scope, exchange.receive, exchange.send))
    # A server returns 500 for any uncaught exception; `total` raises it again.
    except Exception as raised:
        error = raised
    answer = exchange.answer(error or loop.take_trouble())
    if answer.status >= 500 and answer.error is None:
        return Answer(answer.status, answer.headers, answer.body, answer.problem, log.take())
    return answer
