"""The interface through which the checks use a runtime.

An adapter subclasses it and adds `send`.
"""

from __future__ import annotations

import abc
import base64
import contextlib
import dataclasses
import json
import re
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.functions.guests import guest
from fuzzfarm.targets.functions.tokens import SERVICE, token
from fuzzfarm.targets.toolkit import attempts, notes
from fuzzfarm.targets.toolkit.kinds import Running
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.leftovers import worker_tag

ROOT: Final = "/functions/v1/"
NAMES: Final = ("a", "b", "c", "sql", "extra")
TABLES: Final = ("t1", "t2", "t3")
"""The names of all tables that the checks create. `Runtime.named` adds a per-process prefix."""


@dataclasses.dataclass(frozen=True, slots=True)
class Response:
    """The status and body of an HTTP response."""

    status: int
    body: bytes
    request: str = dataclasses.field(default="the request", compare=False)
    """The method and path of the request, for the message of a violation."""

    def expect(self, status: int, what: str, *, key: str | None = None) -> Any:
        """Check the response and return its body as parsed JSON.

        Raise a violation named by `what` if the status differs, if the body is not JSON, or if an
        error response has no `error` field. `key` replaces `what` in the crash ID.
        """
        key = key or what
        if self.status != status:
            raise Violation(
                f"{what}: wrong HTTP status",
                self._shown(),
                key=f"{key}: {self.status} instead of {status}",
                expected=status,
                actual=self.status,
            )
        try:
            value = json.loads(self.body or b"null")
        except ValueError:
            raise Violation(
                f"{what}: the body is not JSON", self._shown(), key=f"{key}: the body is no JSON"
            ) from None
        if status >= 400 and not (isinstance(value, dict) and value.get("error")):
            raise Violation(
                f"{what}: an error response has no `error` field",
                self._shown(),
                key=f"{key}: a failure without an error",
            )
        return value

    def _shown(self) -> str:
        return f"{self.request} returned {self.body[:200]!r}"


class Exchange(NamedTuple):
    """A request below `ROOT` with its response, which is None if there was none."""

    method: str
    path: str
    body: object
    user: str | None
    response: Response | None = None


class Runtime(Running, abc.ABC):
    """A runtime whose tokens are signed with `key`."""

    now_s: int | None = None
    """The runtime's time in seconds since 1970, or None if `elapse` cannot move its clock."""
    patience_s = 20.0
    """The seconds to wait for the record of a triggered call."""
    name = ""
    """The name of the server in a finding, if it is the user's."""
    silent_s = 40
    """The seconds without an HTTP response after which the runtime counts as hanging."""

    _exchanges: list[Exchange] | None = None

    def __init__(self, key: str) -> None:
        self.key = key
        self._has_sql = False

    @abc.abstractmethod
    def send(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        """Send a request, and return the status and body. Several threads call this at once."""

    def elapse(self, seconds: int, *, down: bool = False) -> None:
        """Advance the runtime's clock and tick its scheduler. By default, do nothing.

        With `down`, stop the runtime before the clock moves and start it again afterwards.
        """

    def output(self) -> str:
        """Return the runtime's output in this test case, or an empty string if it is
        unavailable."""
        return ""

    def served(self) -> contextlib.AbstractContextManager[Runtime]:
        """Return a context manager that provides the runtime as it is deployed, for the suites."""
        return contextlib.nullcontext(self)

    def watch(self) -> contextlib.AbstractContextManager[None]:
        """Return the context of one execution, which reports the death of a runtime's process."""
        return contextlib.nullcontext()

    def memory_bytes(self) -> int | None:
        """Return the resident memory of the runtime's process in bytes, or None if it is
        unknown."""
        return None

    def clear(self) -> None:
        """Remove the functions and tables of this process."""
        self.end_recording()
        if self._has_sql:
            for table in TABLES:
                self.sql(f"DROP TABLE IF EXISTS {self.named(table)}")
        for name in NAMES:
            self.ask("DELETE", self.named(name))
        self._has_sql = False

    @contextlib.contextmanager
    def case(self) -> Iterator[None]:
        """Watch one test case, and remove its functions and tables when the context exits."""
        with self.watch():
            self.begin_recording()
            try:
                yield
            finally:
                self.clear()

    def begin_recording(self) -> None:
        """In a replay, keep the requests from now on for `FailedCase.attempt`."""
        self._exchanges = [] if notes.is_recording() else None
        attempts.record(self._exchanges)

    def end_recording(self) -> None:
        """Leave out the requests that only clean up."""
        self._exchanges = None

    def named(self, name: str) -> str:
        """Return the name of a function or table with this process's prefix."""
        return f"fuzzfarm_{worker_tag()}_{name}"

    def ask(
        self,
        method: str,
        path: str,
        body: object = b"",
        user: str | None = SERVICE,
        bearer: str = "",
    ) -> Response:
        """Send a request to a path under `ROOT`. A body that is not bytes is encoded as JSON.

        With the token `bearer`, `user` only describes that.
        """
        headers = {"content-type": "application/json"}
        if user is not None:
            headers["authorization"] = f"Bearer {bearer or token(user, self.key)}"
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        response = None
        try:
            response = Response(
                *self.send(method, ROOT + path, headers, data), f"{method} {ROOT}{path}"
            )
            return response
        finally:
            if self._exchanges is not None:
                self._exchanges.append(Exchange(method, path, body, user, response))

    def deploy(self, name: str, wasm: bytes, **fields: object) -> Response:
        """Deploy a module and return the response. The default trigger is HTTP."""
        values = {"name": self.named(name), "wasm": encoded(wasm), "trigger": {"type": "http"}}
        return self.ask("POST", "deploy", values | fields)

    def invoke(self, name: str, body: object = b"{}", user: str | None = SERVICE) -> Response:
        """Call a function and return the response."""
        return self.ask("POST", f"invoke/{self.named(name)}", body, user)

    def records(self, name: str) -> Any:
        """Return the call records of a function."""
        return self.ask("GET", f"{self.named(name)}/logs").expect(
            200, "functions: fetching the call records", key="functions: the records"
        )

    def spelled(self, text: str) -> str:
        """Replace placeholders such as `{t1}` in a statement with this process's table names."""
        return re.sub(r"\{(t\d)\}", lambda table: self.named(table[1]), text)

    def sql(self, text: str, user: str | None = SERVICE, **more: object) -> Response:
        """Run a statement through the guest `query` and return the response. See `spelled`."""
        if not self._has_sql:
            self.deploy("sql", guest("query")).expect(201, "functions: a valid deployment")
            self._has_sql = True
        return self.invoke("sql", {"sql": self.spelled(text), **more}, user)

    def rows(self, text: str) -> Any:
        """Run a statement as the service role and return its rows.

        Raise a violation if it fails.
        """
        return self.sql(text).expect(200, "functions: a query of the service role")


def encoded(wasm: bytes) -> str:
    """Encode a module in base64 for a request."""
    return base64.b64encode(wasm).decode()
