"""Calls an ASGI or a WSGI application in this process, as a web server would."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import io
import re
import sys
import urllib.parse
from collections.abc import Coroutine
from typing import Any, Final

from fuzzfarm.targets.frontends.api import transport
from fuzzfarm.targets.frontends.api.transport import Reply, Request
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.support.errors import FarmError, one_line

ADDRESS: Final = ("localhost", 8000)
BACKGROUND_S: Final = 0.2
"""The seconds for which the tasks that a request has started may delay the next request."""


def is_asgi(application: Any) -> bool:
    """Return whether an application follows ASGI, as opposed to WSGI."""
    if any(map(inspect.iscoroutinefunction, (application, type(application).__call__))):
        return True
    with contextlib.suppress(TypeError, ValueError):
        return [*signatures.signature(application).parameters][:2] == ["scope", "receive"]
    return False


class Wsgi:
    """A WSGI application."""

    def __init__(self, application: Any) -> None:
        self._application = application

    def call(self, request: Request) -> Reply:
        """Return the response. The application's exceptions propagate."""
        started: list[Any] = []
        chunks: list[bytes] = []

        def start_response(status: str, headers: Any, _error: object = None) -> Any:
            started[:] = _code_of(status), list(headers)
            return chunks.append

        result = self._application(_environ(request), start_response)
        try:
            size = 0
            for chunk in result:
                chunks.append(chunk)
                if _is_endless(started[1], size := size + len(chunk)):
                    return Reply(started[0], started[1], None)
        finally:
            if hasattr(result, "close"):
                result.close()
        if not started:
            raise ConnectionError("the application did not call start_response")
        return Reply(started[0], started[1], b"".join(chunks))

    def close(self) -> None:
        """Do nothing, because WSGI has no shutdown."""


class Asgi:
    """An ASGI application on an event loop of its own. The constructor runs its start-up."""

    def __init__(self, application: Any, name: str) -> None:
        self._application = application
        self._loop = asyncio.new_event_loop()
        self._loop.set_exception_handler(self._on_error)
        self._errors: list[BaseException] = []
        self._state: dict[str, Any] = {}
        self._events: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
        self._answers: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
        self._lifespan = self._loop.create_task(self._live())
        answer = self._loop.run_until_complete(self._signal("lifespan.startup"))
        if answer["type"] == "lifespan.startup.failed":
            cause = str(answer.get("message", "")).strip().rpartition("\n")[2]
            raise FarmError(
                f"{name} fails to start ({one_line(Exception(cause))}): check its lifespan"
            )

    async def _live(self) -> None:
        scope = {"type": "lifespan", "asgi": {"version": "3.0"}, "state": self._state}
        # An application without a lifespan raises an error, as the specification allows.
        with contextlib.suppress(Exception):
            await self._application(scope, self._events.get, self._answers.put)
        await self._answers.put({"type": "lifespan.ended"})

    async def _signal(self, event: str) -> dict[str, Any]:
        await self._events.put({"type": event})
        return await self._answers.get()

    def _on_error(self, _loop: object, context: dict[str, Any]) -> None:
        if isinstance(context.get("exception"), Exception):
            self._errors.append(context["exception"])

    def call(self, request: Request) -> Reply:
        """Return the response. The exceptions of the application and of its tasks propagate."""
        self._errors.clear()
        reply = self._run(self._exchange(request))
        if self._errors:
            raise self._errors[0]
        return reply

    def _run(self, work: Coroutine[Any, Any, Reply]) -> Reply:
        task = self._loop.create_task(work)
        try:
            return self._loop.run_until_complete(task)
        finally:
            task.cancel()  # the watchdog may have interrupted the loop

    async def _exchange(self, request: Request) -> Reply:
        conversation = _Conversation(request)
        before = asyncio.all_tasks()
        scope = _scope(request) | {"state": dict(self._state)}
        limit = asyncio.timeout(None)
        timer: asyncio.Handle

        def count_down(left_s: float) -> None:
            # A paused worker loses only one slice, and so does not take its pause for a timeout.
            nonlocal timer
            if left_s > 0:
                slice_s = min(left_s, transport.SLICE_S)
                timer = self._loop.call_later(slice_s, count_down, left_s - slice_s)
            else:
                limit.reschedule(self._loop.time())

        timer = self._loop.call_soon(count_down, transport.WAIT_S)
        try:
            async with limit:
                await self._application(scope, conversation.receive, conversation.send)
        except TimeoutError:
            if not limit.expired():
                raise
            if not conversation.has_ended.is_set():
                raise transport.LateError from None
        finally:
            timer.cancel()
        if started := asyncio.all_tasks() - before:
            await asyncio.wait(started, timeout=BACKGROUND_S)
            started.clear()  # asyncio reports a task's error when the last reference is gone
        return conversation.reply()

    def close(self) -> None:
        """Run the application's shutdown."""
        if not self._lifespan.done():
            ending = asyncio.wait_for(self._signal("lifespan.shutdown"), transport.WAIT_S)
            with contextlib.suppress(TimeoutError):
                self._loop.run_until_complete(ending)
        self._loop.close()


class _Conversation:
    """The messages of one ASGI request."""

    def __init__(self, request: Request) -> None:
        self._unread = [{"type": "http.request", "body": request.body or b"", "more_body": False}]
        self._start: dict[str, Any] | None = None
        self._headers: list[tuple[str, str]] = []
        self._body: bytearray | None = bytearray()
        self.has_ended = asyncio.Event()

    async def receive(self) -> dict[str, Any]:
        """Return the body, and then the end of the connection."""
        if self._unread:
            return self._unread.pop()
        await self.has_ended.wait()
        return {"type": "http.disconnect"}

    async def send(self, message: dict[str, Any]) -> None:
        """Record a part of the response."""
        if message["type"] == "http.response.start":
            self._start = message
            pairs = message.get("headers", ())
            self._headers = [(k.decode("latin-1"), it.decode("latin-1")) for k, it in pairs]
        elif self._body is None:
            await asyncio.sleep(0)  # a stream must get to see that the client has gone
        else:
            self._body += message.get("body", b"")
            if _is_endless(self._headers, len(self._body)):
                self._body = None
            if self._body is None or not message.get("more_body"):
                self.has_ended.set()

    def reply(self) -> Reply:
        """Return the response. Raise ConnectionError if there is none."""
        if self._start is None:
            raise ConnectionError("the application returned without a response")
        body = None if self._body is None else bytes(self._body)
        return Reply(int(self._start["status"]), self._headers, body)


def _code_of(status: str) -> int:
    """Return the number of a WSGI status. Raise ValueError unless it has three digits."""
    if not re.match(r"[1-9][0-9]{2}(?![0-9])", status):
        raise ValueError(f"the response has the invalid status {status!r}")
    return int(status[:3])


def _is_endless(headers: list[tuple[str, str]], size: int) -> bool:
    kinds = (it for name, it in headers if name.lower() == "content-type")
    return size >= transport.MAX_BYTES or any("event-stream" in it for it in kinds)


def _headers(request: Request) -> dict[str, str]:
    length = {} if request.body is None else {"content-length": str(len(request.body))}
    given = {name.lower(): value.strip() for name, value in request.headers.items()}
    return {"host": f"{ADDRESS[0]}:{ADDRESS[1]}", **given, **length}


def _scope(request: Request) -> dict[str, Any]:
    path, _, query = request.target.partition("?")
    return {
        "type": "http",
        "asgi": {"version": "3.0", "spec_version": "2.3"},
        "http_version": "1.1",
        "method": request.method,
        "scheme": "http",
        "path": urllib.parse.unquote(path),
        "raw_path": path.encode(),
        "root_path": "",
        "query_string": query.encode(),
        "headers": [(k.encode(), it.encode("latin-1")) for k, it in _headers(request).items()],
        "client": ("127.0.0.1", 50000),
        "server": ADDRESS,
    }


def _environ(request: Request) -> dict[str, Any]:
    path, _, query = request.target.partition("?")
    found: dict[str, Any] = {
        "REQUEST_METHOD": request.method,
        "SCRIPT_NAME": "",
        "PATH_INFO": urllib.parse.unquote(path, "latin-1"),
        "QUERY_STRING": query,
        "SERVER_NAME": ADDRESS[0],
        "SERVER_PORT": str(ADDRESS[1]),
        "SERVER_PROTOCOL": "HTTP/1.1",
        "REMOTE_ADDR": "127.0.0.1",
        "wsgi.version": (1, 0),
        "wsgi.url_scheme": "http",
        "wsgi.input": io.BytesIO(request.body or b""),
        "wsgi.errors": sys.stderr,
        **dict.fromkeys(("wsgi.multithread", "wsgi.multiprocess", "wsgi.run_once"), False),
    }
    for name, value in _headers(request).items():
        key = name.upper().replace("-", "_")
        found[key if key in ("CONTENT_TYPE", "CONTENT_LENGTH") else f"HTTP_{key}"] = value
    return found
