"""The reference within this process: on a virtual clock, with fuel in place of time."""

from __future__ import annotations

import contextlib
import functools
import pathlib
import secrets
import shutil
import threading
from typing import Final

from fuzzfarm.targets.functions import remote
from fuzzfarm.targets.functions.reference.invoker import Surroundings
from fuzzfarm.targets.functions.reference.sandbox import Sandbox
from fuzzfarm.targets.functions.reference.service import Service
from fuzzfarm.targets.functions.runtime import Runtime
from fuzzfarm.targets.support.temporary_folders import own_folder

BEGIN_S: Final = 1_800_000_010
FUEL_PER_S: Final = 200_000


class Embedded(Runtime):
    """A runtime that begins anew, in an empty folder, with each test case."""

    now_s: int = BEGIN_S
    patience_s = 0.0

    def __init__(self) -> None:
        super().__init__(secrets.token_hex(16))
        self._service: Service | None = None
        self._lines: list[str] = []
        self._lock = threading.Lock()

    @functools.cached_property
    def sandbox(self) -> Sandbox:
        """The engine, made at the first request: workers are forks."""
        return Sandbox(FUEL_PER_S)

    @functools.cached_property
    def _folder(self) -> pathlib.Path:
        return own_folder("fuzzfarm-functions-") / "state"

    @property
    def service(self) -> Service:
        """The runtime, started if it does not run."""
        with self._lock:
            if self._service is None:
                around = Surroundings(self.sandbox, lambda: self.now_s, self._lines.append)
                self._service = Service(self._folder, self.key, around)
            return self._service

    def send(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        """Status and body, once all calls that the request has triggered are over."""
        found = self.service.handle(method, path, headers, body)
        self.service.triggers.wait()
        return found

    def elapse(self, seconds: int, *, down: bool = False) -> None:
        """Move the clock, and make the calls that are due."""
        if down:
            self.close()
        self.now_s += seconds
        self.service.schedules.tick()
        self.service.triggers.wait()

    def named(self, name: str) -> str:
        """The name as it is: nobody else uses this runtime."""
        return name

    def output(self) -> str:
        """The lines of this test case."""
        return "\n".join(self._lines)

    def served(self) -> contextlib.AbstractContextManager[Runtime]:
        """The context of the reference as a program."""
        return remote.program()

    def clear(self) -> None:
        """Forget all."""
        try:
            self.close()
        finally:
            shutil.rmtree(self._folder, ignore_errors=True)
            self.now_s, self._has_sql, self._lines = BEGIN_S, False, []

    def close(self) -> None:
        """Stop the runtime; its folder stays."""
        service, self._service = self._service, None
        if service is not None:
            service.close()
