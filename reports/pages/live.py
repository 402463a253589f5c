"""Serves the page on loopback, and tells open ones what changes, by server-sent events.

It only reads the home. A new crash is told at once; charts are drawn again so seldom that a run
beside it loses less than a hundredth of one core.
"""

from __future__ import annotations

import contextlib
import http.server
import json
import threading
import time
from collections.abc import Iterator
from typing import Final

from prometheus_client import Metric

from fuzzfarm.harness.home import Home
from fuzzfarm.harness.runs.metrics import Metrics
from fuzzfarm.reports.journals import journals
from fuzzfarm.reports.pages.facts import folded, stamp
from fuzzfarm.reports.pages.page import Page

LOOK_S: Final = 0.5
REST_S: Final = 3.0
"""Seconds between two looks at the journals, at least."""
SHARE: Final = 0.007
"""Part of the time that those looks may take."""
_OWN: Final = ("127.0.0.1", "localhost")


class Server(http.server.ThreadingHTTPServer):
    """The server of one page. OSError when it cannot have its port."""

    def __init__(self, port: int, home: Home, page: Page) -> None:
        super().__init__((_OWN[0], port), _Handler)
        self.page = page
        self.lock = threading.Lock()
        self._home = home
        self._parts: dict[str, object] = {}
        self._crashes: object = ()
        self._journals: object = ()
        self._next_s = 0.0

    def parts(self) -> dict[str, object]:
        """The parts of the page that change, as they are now; all readers share the work."""
        with self.lock:
            began_s, is_due = time.thread_time(), time.monotonic() >= self._next_s
            before, self._crashes = self._crashes, stamp(self._home.crashes)
            if not is_due and before == self._crashes:
                return self._parts
            self.page.read_bugs()
            parts = {**self._parts, "packed": self.page.packed()}
            if is_due:
                before, self._journals = (
                    self._journals,
                    [*map(stamp, journals(self._home).values())],
                )
                if before != self._journals:
                    parts["runs"] = self.page.runs()
                self._next_s = time.monotonic() + max(
                    REST_S, (time.thread_time() - began_s) / SHARE
                )
            self._parts = {**parts, "summary": self.page.summary()}
            return self._parts


class OfLatestRun(Metrics):
    """The metrics of the run whose journal was written last, read when they are asked for."""

    def __init__(self, home: Home) -> None:
        super().__init__()
        self._home = home

    def collect(self) -> Iterator[Metric]:
        """The metrics as they are now."""
        metrics = Metrics()
        for path in sorted(journals(self._home).values(), key=lambda it: stamp(it) or ())[-1:]:
            folded(path, 1, metrics.hear)
        return metrics.collect()


class _Handler(http.server.BaseHTTPRequestHandler):
    server: Server

    def do_GET(self) -> None:
        with contextlib.suppress(ConnectionError):
            # A foreign page can have its own name lead to this address.
            if self.headers.get("Host", "").partition(":")[0] not in _OWN:
                self.send_error(403, "ask for 127.0.0.1 or localhost")
            elif self.path == "/events":
                self._events()
            elif self.path.partition("?")[0] == "/":
                with self.server.lock:
                    html = self.server.page.whole()
                self._begin("text/html; charset=utf-8")
                self.wfile.write(html.encode())
            else:
                self.send_error(404, "the page is at /")

    def log_message(self, *_arguments: object) -> None:
        pass

    def _begin(self, kind: str) -> None:
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.send_header("Cache-Control", "no-store")
        self.end_headers()

    def _events(self) -> None:
        self._begin("text/event-stream")
        told: dict[str, object] = {}
        while self.server.fileno() >= 0:
            news = {name: it for name, it in self.server.parts().items() if told.get(name) != it}
            # Without news a comment, which fails once the reader has left.
            self.wfile.write(f"data: {json.dumps(news)}\n\n".encode() if news else b":\n\n")
            told |= news
            time.sleep(LOOK_S)
