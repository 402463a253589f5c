"""A stand-in for GitHub: a real HTTP server on loopback that keeps issues and artifacts.

Messages about issues are validated against GitHub's published description. Tests can inject
faults: errors before or after the work, silence, dropped connections, rate limits and bad tokens.
"""

from __future__ import annotations

import base64
import contextlib
import email.utils
import gzip
import http.server
import json
import socket
import struct
import threading
import time
import urllib.parse
from collections.abc import Iterator
from typing import Any

from fuzzfarm.triage.tests.github_state import (
    FAULTS,
    REPO,
    SECONDARY,
    STORAGE,
    TOKEN,
    Answer,
    ApiRequest,
    GitHub,
    planned,
    sometimes,
)

__all__ = ["FAULTS", "REPO", "TOKEN", "GitHub", "listening", "planned", "serving", "sometimes"]


class _Handler(http.server.BaseHTTPRequestHandler):
    """A handler that responds to each request, or injects the planned fault."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    hub: GitHub

    def do_GET(self) -> None:
        hub, (path, _, query) = self.hub, self.path.partition("?")
        size = int(self.headers.get("Content-Length") or 0)
        body = json.loads(self.rfile.read(size)) if size else None
        with hub.lock:
            hub.requests.append(f"{self.command} {self.path}")
            fault = hub.faults(self.command, path)
            if fault:
                hub.shown.append(fault)
        if fault.startswith("reset") and not fault.endswith("after"):
            self._reset()
        elif fault and fault not in ("silence",) and not fault.endswith("after"):
            self._fail(fault)
        else:
            answer = self._answered(path, dict(urllib.parse.parse_qsl(query)), body)
            match fault:
                case "silence":
                    hub.closing.wait(60)
                    self.close_connection = True
                case "reset after":
                    self._reset()
                case "502 after":
                    self._fail(fault)
                case _:
                    self._send(*answer)

    do_POST = do_PATCH = do_GET

    def _answered(self, path: str, query: dict[str, str], body: Any) -> Answer:
        hub = self.hub
        _, _, token = self.headers.get("Authorization", "").partition(" ")
        if path.startswith(STORAGE):
            return self._transfer(path, body)
        if "/actions/" in path and token in hub.tokens:
            with hub.lock:
                return hub.answer_about_runs(ApiRequest(query, body, hub.tokens[token], path))
        if path.endswith("/code-scanning/sarifs") and token in hub.tokens:
            hub.alerts.append(json.loads(gzip.decompress(base64.b64decode(body["sarif"]))))
            return 202, {"id": "1"}, {}
        if path.endswith("/code-scanning/sarifs/1") and token in hub.tokens:
            status = "failed" if hub.sarif_errors else "complete"
            return 200, {"processing_status": status, "errors": hub.sarif_errors or None}, {}
        if path == "/graphql" and token in hub.tokens:  # the description is of REST only
            return hub.graph(ApiRequest(query, body, hub.tokens[token], path))
        route = hub.description.route(self.command, path)
        if route is None:
            hub.description.violations.append(f"{self.command} {path} is not described")
            return hub.error(404, "Not Found")
        operation, names = route
        with hub.lock:
            if token not in hub.tokens:
                answer = hub.error(401, "Bad credentials")
            elif wrong := hub.description.check_request(operation, query, body):
                answer = hub.error(400, "; ".join(wrong))
            elif operation == "users/get-authenticated":
                answer = hub.who(hub.tokens[token])
            else:
                answer = hub.answer(
                    operation, names, ApiRequest(query, body, hub.tokens[token], path)
                )
            hub.description.check_answer(operation, answer[0], answer[1])
        return answer

    def _transfer(self, path: str, body: Any) -> Answer:
        """Receive or send the file of an artifact."""
        if self.command == "POST":
            run, content = self.hub.runs[body["run"]], base64.b64decode(body["content"])
            return 201, {"id": self.hub.add_artifact(run, body["name"], content).id}, {}
        artifact = self.hub.artifacts[int(path.rpartition("/")[2])]
        return 200, artifact.content, {"Content-Type": "application/zip"}

    def _fail(self, fault: str) -> None:
        hub = self.hub
        soon = str(int(time.time() + hub.ahead_s + hub.limit_s))
        match fault.split(maxsplit=1)[0]:
            case "primary":
                limits = {"X-RateLimit-Limit": "5000", "X-RateLimit-Remaining": "0"}
                answer = hub.error(403, "API rate limit exceeded for user ID 1.")
                self._send(answer[0], answer[1], {**limits, "X-RateLimit-Reset": soon})
            case "secondary":
                self._send(*hub.error(403, SECONDARY)[:2], {"Retry-After": str(int(hub.limit_s))})
            case "secondary-bare":
                self._send(*hub.error(403, SECONDARY))
            case "forbidden":
                self._send(*hub.error(403, "Resource not accessible by integration"))
            case "401":
                self._send(*hub.error(401, "Bad credentials"))
            case "422":
                message = f"Validation Failed for {next(iter(hub.tokens))}"
                self._send(*hub.error(422, message))
            case "garbage":
                self._send(200, b'{"half": ', {})
            case status:
                self._send(int(status), b"<html>Unicorn!</html>", {"Content-Type": "text/html"})

    def _send(self, status: int, body: Any, headers: dict[str, str]) -> None:
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response_only(status)
        self.send_header(
            "Date", email.utils.formatdate(time.time() + self.hub.ahead_s, usegmt=True)
        )
        content = {"Content-Type": "application/json; charset=utf-8", "Content-Length": len(data)}
        for name, value in {**content, **headers}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(data)

    def _reset(self) -> None:
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.connection.close()
        self.close_connection = True

    def handle(self) -> None:
        with contextlib.suppress(OSError, ValueError):  # the client went away, or we cut it
            super().handle()

    def finish(self) -> None:
        with contextlib.suppress(OSError, ValueError):
            super().finish()

    def log_message(self, format: str, *args: Any) -> None:
        """Suppress the request log."""


@contextlib.contextmanager
def listening(hub: GitHub, listener: socket.socket) -> Iterator[None]:
    """Serve on a socket, which may belong to another network namespace, and then close it."""
    handler = type("Handler", (_Handler,), {"hub": hub})
    address = listener.getsockname()
    server = http.server.ThreadingHTTPServer(address, handler, bind_and_activate=False)
    server.socket.close()
    server.socket = listener
    thread = threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True)
    thread.start()
    try:
        yield
    finally:
        server.shutdown()
        server.server_close()
        thread.join(10)


@contextlib.contextmanager
def serving(**state: Any) -> Iterator[GitHub]:
    """Serve this state inside the block, and fail if a message violated the API description."""
    hub = GitHub(**state)
    listener = socket.create_server(("127.0.0.1", 0), backlog=128)
    hub.url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    with listening(hub, listener):
        try:
            yield hub
        finally:
            hub.closing.set()
    assert hub.description.violations == []
