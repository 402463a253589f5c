"""The adapters: an API with its server, its client, its users and its operations."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import functools
import http.client
import pathlib
import sys
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.api import attribution, documents, logins, transport
from fuzzfarm.targets.frontends.api.applications import Application
from fuzzfarm.targets.frontends.api.handlers import Handlers
from fuzzfarm.targets.frontends.api.operations import Operations
from fuzzfarm.targets.frontends.api.replayed_requests import why_not_handled
from fuzzfarm.targets.frontends.api.responses import Exchange
from fuzzfarm.targets.frontends.api.steps import Step
from fuzzfarm.targets.frontends.api.transport import Reply, Request
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.caveats import Witness
from fuzzfarm.targets.toolkit.kinds import Running
from fuzzfarm.targets.toolkit.servers.launcher import open_server
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings, from_record

REMEMBERED: Final = 60
"""The number of requests that the report of a replay can show."""


class Api(Running, Witness):
    """An HTTP API under test. The constructor raises FarmError if its document cannot be used."""

    def __init__(self, settings: ServerSettings) -> None:
        self.settings = settings
        self.attribution = attribution.of_server(settings)
        self.client = transport.Client(settings)
        self.server = Application(settings) if settings.app else open_server(settings)
        login = logins.login_of(settings)
        self.sessions = logins.Sessions(settings, login, self.send) if login else None
        self.address: tuple[str, int] | None = None
        """The address of the server that the users are logged in to."""
        self.statuses: collections.Counter[int] = collections.Counter()
        """The number of responses in this process, by status."""
        self.untested = "no request can be generated from the document: check its schemas"
        """The reason why the latest execution had no verdict, or empty if it had one."""
        self.stalled: set[str] = set()
        """The operations that have timed out in this process, and are not sent again."""
        self.unauthorized: set[str] = set()
        """The operations that answer with status 401 even right after a login."""
        self._usual_rejections: set[tuple[str, int]] = set()
        """The operations and statuses for which a new login has made no difference."""
        self.history: list[Exchange] = []
        """The exchanges of the latest input, one for each step before the one that ended it."""
        self.transcript: collections.deque[list[Any]] = collections.deque(maxlen=REMEMBERED)
        """The latest requests, each followed by its response if it had one."""
        self.requests = 0
        """The number of those requests that belong to the latest input."""
        if not settings.app:  # an application must not start before the workers are forked
            try:
                _ = self.operations
            finally:
                self.server.stop()  # each worker needs a server of its own

    @functools.cached_property
    def document(self) -> dict[str, Any]:
        """The OpenAPI document."""
        if not self.settings.schema and isinstance(self.server, Application):
            self.settings = dataclasses.replace(self.settings, schema=self._find(self.server))
        return documents.load(self.settings, self._fetch)

    @functools.cached_property
    def operations(self) -> Operations:
        """The operations to test."""
        document = self.document
        return Operations(self.settings, document)

    @functools.cached_property
    def handlers(self) -> Handlers:
        """The evidence on the operations. The first use reports them all as not tested."""
        return Handlers(self.operations.statuses(), self.operations.left_out)

    @functools.cached_property
    def base_path(self) -> str:
        """The prefix of every path."""
        return documents.base_path(self.settings, self.document)

    def why_not_run(self, data: bytes) -> str:
        """Return why the input that has just passed did not reach its handlers, or ""."""
        return why_not_handled(data, self)

    def send(self, request: Request) -> Reply:
        """Return the response. Raise OSError or HTTPException if there is no complete one."""
        if isinstance(self.server, Application):
            return self.server.call(self.client.completed(request))
        return self.client.send(self.server.address, request)

    def retry_if_user_is_gone(
        self, step: Step, request: Request, reply: Reply, send: logins.Send
    ) -> Reply:
        """Return `reply`, or the response after a new login if the user may no longer exist.

        A request may have renamed or deleted its own user. Many applications then answer with
        status 403 or 404 instead of 401, although the path names no object.
        """
        sessions, rejection = self.sessions, (step.operation, reply.status)
        is_suspect = reply.status in (403, 404) and "{" not in step.operation
        if sessions is None or not is_suspect or rejection in self._usual_rejections:
            return reply
        earlier = sessions.current.pop(step.user)
        # The password may have changed while the earlier session still works.
        with contextlib.suppress(FarmError, OSError, http.client.HTTPException):
            sessions.of(step.user)
        repeated = reply
        if session := sessions.current.get(step.user):
            self.transcript.pop()
            self.requests -= 1
            repeated = send(dataclasses.replace(request, login=session.headers))
        if repeated.status == reply.status:
            self._usual_rejections.add(rejection)
            sessions.current[step.user] = earlier
        return repeated

    def close(self) -> None:
        """Stop the server if the farm started it."""
        self.server.stop()
        if isinstance(self.server, Application):
            self.server.close()

    def wind_down(self, exit_now: Callable[[], object]) -> None:
        """Run the shutdown of an application in this process, and exit."""
        if isinstance(self.server, Application):
            self.server.wind_down(exit_now)
        else:
            exit_now()

    def _find(self, application: Application) -> str:
        """Return the path at which an application serves its document."""
        for path in application.documents():
            reply = self._get(path)
            body = reply.body or b""
            if reply.status == 200 and b"paths" in body and not body.lstrip().startswith(b"<"):
                return path
        raise FarmError(
            f"{self.settings.app} serves no OpenAPI document at a usual path: write "
            f'[{TABLE}.NAME] with app = "{self.settings.app}" '
            'and schema = "/PATH" or "FILE"'
        )

    def _get(self, path: str) -> Reply:
        request = Request("GET", transport.encoded(path))
        where = f"server {self.settings.name}: {path} is not a file, and the server"
        try:
            reply = self.send(request)
            if reply.status in (401, 403) and self.sessions:
                reply = self.send(dataclasses.replace(request, login=self.sessions.of("").headers))
        except (OSError, http.client.HTTPException) as error:
            raise FarmError(
                f"{where} does not answer in HTTP ({error!r}): start it, and check its address"
            ) from None
        except FarmError:
            raise
        except Exception as error:  # an application in this process
            raise FarmError(f"{where} fails on it ({error!r}): check `schema`") from error
        return reply

    def _fetch(self, path: str) -> bytes:
        reply = self._get(path)
        if reply.status != 200:
            raise FarmError(
                f"server {self.settings.name}: {path} is not a file, and the server answers it "
                f"with status {reply.status}: check `schema`, `password` and `headers`"
            )
        return reply.body or b""


def server(record: Mapping[str, Any]) -> Api:
    """Return the API of a user's entry, which may name an application."""
    return Api(from_record({"server": record.get("server") or record["application"]}))


def reference() -> Api:
    """Return the built-in API, with the injected bug of this process."""
    script = pathlib.Path(__file__).with_name("reference.py")
    command = (sys.executable, "-I", str(script), "{port}", f"fault={faults.name()}")
    return Api(ServerSettings("reference", "api", command=command, schema="/openapi.json"))
