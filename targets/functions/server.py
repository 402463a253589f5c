"""Serves the reference runtime on loopback: `python -m fuzzfarm.targets.functions.server`."""

from __future__ import annotations

import argparse
import contextlib
import http.server
import json
import pathlib
import re
import signal
import sqlite3
import tempfile
import threading
import time
from typing import Final

from prometheus_client import generate_latest

from fuzzfarm.targets.functions import tokens
from fuzzfarm.targets.functions.reference.faults import FAULTS
from fuzzfarm.targets.functions.reference.invoker import Surroundings
from fuzzfarm.targets.functions.reference.model import LARGEST_BYTES
from fuzzfarm.targets.functions.reference.sandbox import STACK_BYTES, TICK_S, Sandbox
from fuzzfarm.targets.functions.reference.service import Service
from fuzzfarm.targets.scheduler.reference.clock import ManualClock
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.world.process import allow_many_files

_FORWARD: Final = re.compile(r"/clock/([0-9]{1,8})")


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 4096
    service: Service
    clock: ManualClock | None


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _Server

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # a client may disconnect at any time
            super().handle()

    def _answer(self) -> None:
        status, body = self._response()
        kind = "text/plain" if self.path == "/metrics" else "application/json"
        size = "" if status == 204 else f"Content-Length: {len(body)}\r\n"
        head = (
            f"HTTP/1.1 {status} {self.responses[status][0]}\r\nContent-Type: {kind}\r\n{size}\r\n"
        )
        self.wfile.write(head.encode() + body)

    do_GET = do_POST = do_PATCH = do_DELETE = _answer

    def _response(self) -> tuple[int, bytes]:
        service, clock = self.server.service, self.server.clock
        headers = {name.lower(): value for name, value in self.headers.items()}
        size = headers.get("content-length", "0")
        has_length = re.fullmatch("[0-9]{1,18}", size) and "transfer-encoding" not in headers
        if not has_length or int(size) > 2 * LARGEST_BYTES:
            self.close_connection = True
            return (
                413 if has_length else 411,
                b'{"error": "give a Content-Length of at most 20 MB"}',
            )
        body = self.rfile.read(int(size))
        if self.path == "/metrics":
            return 200, generate_latest(service.invoker.metrics)
        if clock and self.command == "POST" and (forward := _FORWARD.fullmatch(self.path)):
            clock.move(int(forward[1]))
            service.schedules.tick()
            service.triggers.wait()
            return 200, json.dumps({"now": clock()}).encode()
        return service.handle(self.command, self.path, headers, body)


def _log(line: str) -> None:
    """Print a line with unprintable characters replaced.

    This keeps a guest from forging log lines or sending terminal escape sequences.
    """
    print("".join(it if it.isprintable() else "\ufffd" for it in line) + "\n", end="", flush=True)


def _count_epochs(sandbox: Sandbox) -> None:
    while True:
        time.sleep(TICK_S)
        sandbox.tick()


def _serve(given: argparse.Namespace, folder: pathlib.Path, key: str) -> None:
    sandbox = Sandbox()
    with _Server(("127.0.0.1", given.port), _Handler) as server:
        server.clock = ManualClock(int(time.time())) if given.virtual_clock else None
        server.service = Service(
            folder, key, Surroundings(sandbox, server.clock or time.time, _log)
        )
        threading.Thread(target=_count_epochs, args=(sandbox,), daemon=True).start()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        _log(f"serving http://127.0.0.1:{server.server_port}/functions/v1/")
        with contextlib.suppress(KeyboardInterrupt):
            while True:
                server.service.schedules.tick()
                time.sleep(1)


def main() -> None:
    """Parse the command line and serve until the process is interrupted or terminated."""
    parser = argparse.ArgumentParser(
        description=f"Serve the reference runtime. ${tokens.KEY} holds the key for its tokens."
    )
    parser.add_argument(
        "--port", type=int, default=8000, help="listen on this port (default: 8000)"
    )
    parser.add_argument(
        "--folder", help="keep the state in this folder (default: a temporary folder)"
    )
    parser.add_argument(
        "--virtual-clock",
        action="store_true",
        help="use a clock that only POST /clock/SECONDS advances",
    )
    parser.add_argument("--fault", choices=("", *FAULTS), metavar="NAME", help="inject this bug")
    given, key = parser.parse_args(), tokens.key_of(parser)
    faults.plant(given.fault or "")
    allow_many_files()
    threading.stack_size(2 * STACK_BYTES)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with contextlib.ExitStack() as stack:
            folder = given.folder or stack.enter_context(tempfile.TemporaryDirectory())
            _serve(given, pathlib.Path(folder), key)
    except (OSError, OverflowError, sqlite3.Error) as error:
        parser.exit(2, f"cannot serve on port {given.port}: {error}\n")


if __name__ == "__main__":
    main()
