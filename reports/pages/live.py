"""Serves the HTML report on loopback, and updates open pages with server-sent events.

The server only reads the state directory. It sends a new crash immediately, but redraws charts so
rarely that it takes less than 1% of one core from a concurrent run.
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

from fuzzfarm.harness.output.metrics import Metrics
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.journals import folded, journals
from fuzzfarm.reports.pages.facts import stamp
from fuzzfarm.reports.pages.page import Page

LOOK_S: Final = 0.5
REST_S: Final = 3.0
"""Minimum time between two reads of the event logs, in seconds."""
SHARE: Final = 0.007
"""Maximum fraction of the time to spend on reading the event logs and redrawing."""
_OWN: Final = ("127.0.0.1", "localhost")


class Server(http.server.ThreadingHTTPServer):
    """The HTTP server for one report. Creating it raises OSError if the port is unavailable."""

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
        """Return the current contents of the page's changing parts. All clients share one cache."""
        with self.lock:
            began_s, is_due = time.thread_time(), time.monotonic() >= self._next_s
            before, self._crashes = self._crashes, stamp(self._home.crashes)
            if not is_due and before == self._crashes:
                return self._parts
            logs = self._journals
            if is_due:
                self._journals = [
                    *map(stamp, (*journals(self._home).values(), self._home.coverage))
                ]
            has_new_events = logs != self._journals
            if has_new_events:
                self.page.read_runs()
            self.page.read_bugs()
            parts = {**self._parts, "packed": self.page.packed()}
            if has_new_events:
                parts["runs"] = self.page.runs()
            if is_due:
                self._next_s = time.monotonic() + max(
                    REST_S, (time.thread_time() - began_s) / SHARE
                )
            self._parts = {**parts, "summary": self.page.summary()}
            return self._parts


class OfLatestRun(Metrics):
    """The Prometheus metrics of the most recently updated run, read again for every request."""

    def __init__(self, home: Home) -> None:
        super().__init__()
        self._home = home

    def collect(self) -> Iterator[Metric]:
        """Return the current metrics."""
        metrics = Metrics()
        for path in sorted(journals(self._home).values(), key=lambda it: stamp(it) or ())[-1:]:
            folded(path, 1, metrics.receive)
        return metrics.collect()


class _Handler(http.server.BaseHTTPRequestHandler):
    server: Server

    def do_GET(self) -> None:
        with contextlib.suppress(ConnectionError):
            # Check the Host header to prevent DNS rebinding attacks from other sites.
            if self.headers.get("Host", "").partition(":")[0] not in _OWN:
                self.send_error(403, "use 127.0.0.1 or localhost as the host name")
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
        sent: dict[str, object] = {}
        while self.server.fileno() >= 0:
            changes = {name: it for name, it in self.server.parts().items() if sent.get(name) != it}
            # Without changes, send a comment, so that the write fails once the client has
            # disconnected.
            self.wfile.write(f"data: {json.dumps(changes)}\n\n".encode() if changes else b":\n\n")
            sent |= changes
            time.sleep(LOOK_S)
