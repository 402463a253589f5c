"""A runtime as the checks meet it. An adapter is a subclass with a method `send`."""

from __future__ import annotations

import abc
import base64
import contextlib
import dataclasses
import json
import re
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.functions.guests import guest
from fuzzfarm.targets.functions.tokens import SERVICE, token
from fuzzfarm.targets.toolkit.kinds import Running
from fuzzfarm.targets.toolkit.leftovers import worker_tag
from fuzzfarm.targets.toolkit.oracles import Violation

ROOT: Final = "/functions/v1/"
NAMES: Final = ("a", "b", "c", "sql", "extra")
TABLES: Final = ("t1", "t2", "t3")
"""All functions and tables that checks make, each behind the prefix of its process."""


@dataclasses.dataclass(frozen=True, slots=True)
class Response:
    """Status and body."""

    status: int
    body: bytes

    def expect(self, status: int, what: str) -> Any:
        """The JSON value of the body. Violation, named by `what`, for another status, for a body
        that is no JSON, and for a failure without a reason."""
        if self.status != status:
            raise Violation(f"{what}: {self.status} instead of {status}", f"{self.body[:200]!r}")
        try:
            value = json.loads(self.body or b"null")
        except ValueError:
            raise Violation(f"{what}: the body is no JSON", f"{self.body[:200]!r}") from None
        if status >= 400 and not (isinstance(value, dict) and value.get("error")):
            raise Violation(f"{what}: a failure without an error", f"{self.body[:200]!r}")
        return value


class Runtime(Running, abc.ABC):
    """A runtime whose tokens are signed with `key`."""

    now_s: int | None = None
    """Time of its clock in seconds since 1970, if `elapse` can move that."""
    patience_s = 20.0
    """Seconds that a triggered call may take to get its record."""
    silent_s = 40
    """Seconds without a response after which a runtime that is reached by HTTP hangs."""

    def __init__(self, key: str) -> None:
        self.key = key
        self._has_sql = False

    @abc.abstractmethod
    def send(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        """Status and body of the response to a request. Several threads call it at once."""

    def elapse(self, seconds: int, *, down: bool = False) -> None:
        """Let time pass on its clock, and a tick of its scheduler follow. `down`: it is stopped
        before and started afterwards. Where that cannot be, nothing happens."""

    def output(self) -> str:
        """What it has printed in this test case, where that can be seen."""
        return ""

    def served(self) -> contextlib.AbstractContextManager[Runtime]:
        """A context of the runtime as its users run it, for the suites."""
        return contextlib.nullcontext(self)

    def memory_bytes(self) -> int | None:
        """Resident memory of its process; None: unknown."""
        return None

    def clear(self) -> None:
        """Remove the functions and tables of this process."""
        if self._has_sql:
            for table in TABLES:
                self.sql(f"DROP TABLE IF EXISTS {self.named(table)}")
        for name in NAMES:
            self.ask("DELETE", self.named(name))
        self._has_sql = False

    @contextlib.contextmanager
    def case(self) -> Iterator[None]:
        """The context of a test case, which leaves nothing behind."""
        try:
            yield
        finally:
            self.clear()

    def named(self, name: str) -> str:
        """The name of a function or table of this process."""
        return f"fuzzfarm_{worker_tag()}_{name}"

    def ask(
        self, method: str, path: str, body: object = b"", user: str | None = SERVICE
    ) -> Response:
        """The response to a request below `ROOT`; a body other than bytes is sent as JSON."""
        headers = {"content-type": "application/json"}
        if user is not None:
            headers["authorization"] = f"Bearer {token(user, self.key)}"
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        return Response(*self.send(method, ROOT + path, headers, data))

    def deploy(self, name: str, wasm: bytes, **fields: object) -> Response:
        """The response to a deployment; without a trigger, it is one by HTTP."""
        told = {"name": self.named(name), "wasm": encoded(wasm), "trigger": {"type": "http"}}
        return self.ask("POST", "deploy", told | fields)

    def invoke(self, name: str, body: object = b"{}", user: str | None = SERVICE) -> Response:
        """The response of a function."""
        return self.ask("POST", f"invoke/{self.named(name)}", body, user)

    def records(self, name: str) -> Any:
        """The records of a function."""
        return self.ask("GET", f"{self.named(name)}/logs").expect(200, "functions: the records")

    def spelled(self, text: str) -> str:
        """A statement in which `{t1}` and the like are the tables of this process."""
        return re.sub(r"\{(t\d)\}", lambda table: self.named(table[1]), text)

    def sql(self, text: str, user: str | None = SERVICE, **more: object) -> Response:
        """The response of the guest `query` to a statement; see `spelled`."""
        if not self._has_sql:
            self.deploy("sql", guest("query")).expect(201, "functions: a valid deployment")
            self._has_sql = True
        return self.invoke("sql", {"sql": self.spelled(text), **more}, user)

    def rows(self, text: str) -> Any:
        """The rows of a statement of the service role, which has to succeed."""
        return self.sql(text).expect(200, "functions: a query of the service role")


def encoded(wasm: bytes) -> str:
    """A module as a request has it."""
    return base64.b64encode(wasm).decode()
