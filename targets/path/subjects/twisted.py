"""The adapter for `twisted.web.static.File`, driven through an in-memory transport."""

from __future__ import annotations

import importlib
from typing import Any, Final

from fuzzfarm.targets.path.checks.response import Answer, read
from fuzzfarm.targets.path.inputs.request import HOST, Request
from fuzzfarm.targets.path.inputs.site import make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.path.subjects.logged_errors import hush

MOUNTS: Final = {
    b"/static": Mount(index=True, listing=True),
    b"": Mount(index=True, listing=True),
}
STEP_S: Final = 0.001
MAX_STEPS: Final = 1000
"""The number of steps of the simulated clock that one response may take."""


def server() -> FileServer:
    """Return a server that serves files at `/` and `/static` for known host names."""
    site = make()
    hush()
    web: Any = importlib.import_module("twisted.web.server")
    static: Any = importlib.import_module("twisted.web.static")
    root = static.File(str(site.lenient))
    root.putChild(b"static", static.File(str(site.lenient)))
    hosts = importlib.import_module("twisted.web.vhost").NameVirtualHost()
    for name in (HOST, b"127.0.0.1", b"localhost:80"):
        hosts.addHost(name, root)
    made = web.Site(hosts)
    return FileServer("twisted", _Asker(made).ask, site, MOUNTS)


class _Asker:
    """Sends each request on a new connection."""

    def __init__(self, factory: Any) -> None:
        self._factory = factory
        self._factory.startFactory = lambda: None
        self._trouble: BaseException | None = None
        try:
            helpers: Any = importlib.import_module("twisted.internet.testing")
        except ModuleNotFoundError:  # releases before 20.3
            helpers = importlib.import_module("twisted.test.proto_helpers")
        self._transport = helpers.StringTransport
        task: Any = importlib.import_module("twisted.internet.task")
        self._clock: Any = task.Clock()
        # The reactor's incremental work runs when the simulated clock advances.
        task._theCooperator = task.Cooperator(
            scheduler=lambda work: self._clock.callLater(STEP_S, work), started=True
        )
        logger: Any = importlib.import_module("twisted.logger")
        logger.globalLogBeginner.beginLoggingTo([self._note], redirectStandardIO=False)

    def ask(self, request: Request) -> Answer:
        """Pass the request to a new HTTP channel and return its response."""
        self._trouble = None
        channel = self._factory.buildProtocol(("127.0.0.1", 50000))
        # Timeouts are not needed here, and the reactor is not running.
        for part in (channel, getattr(channel, "_channel", channel)):
            part.callLater = self._clock.callLater
            part.timeOut = None
        transport = self._transport()
        channel.makeConnection(transport)
        channel.dataReceived(request.wire())
        for _ in range(MAX_STEPS):
            if not self._clock.getDelayedCalls():
                break
            self._clock.advance(STEP_S)
        closed = bool(transport.disconnecting)
        answer = read(transport.value(), request.method, closed=closed)
        error = self._trouble
        return answer.because(error)

    def _note(self, event: dict[str, Any]) -> None:
        failure = event.get("log_failure")
        if failure is not None:
            self._trouble = failure.value
