"""Runs the reference runtime in this process, on a virtual clock and with fuel instead of time."""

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
    """An in-process runtime that starts from an empty folder for each test case."""

    now_s: int = BEGIN_S
    patience_s = 0.0

    def __init__(self) -> None:
        super().__init__(secrets.token_hex(16))
        self._service: Service | None = None
        self._lines: list[str] = []
        self._lock = threading.Lock()

    @functools.cached_property
    def sandbox(self) -> Sandbox:
        """The wasmtime engine. It is created on first use, because workers are forked."""
        return Sandbox(FUEL_PER_S)

    @functools.cached_property
    def _folder(self) -> pathlib.Path:
        return own_folder("fuzzfarm-functions-") / "state"

    @property
    def service(self) -> Service:
        """The runtime's service, which is started on demand."""
        with self._lock:
            if self._service is None:
                around = Surroundings(self.sandbox, lambda: self.now_s, self._lines.append)
                self._service = Service(self._folder, self.key, around)
            return self._service

    def send(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        """Handle a request, wait for all calls that it triggers, and return the status and body."""
        found = self.service.handle(method, path, headers, body)
        self.service.triggers.wait()
        return found

    def elapse(self, seconds: int, *, down: bool = False) -> None:
        """Advance the clock and run the calls that are due.

        With `down`, restart the runtime too.
        """
        if down:
            self.close()
        self.now_s += seconds
        self.service.schedules.tick()
        self.service.triggers.wait()

    def named(self, name: str) -> str:
        """Return the name without a prefix, because no other process uses this runtime."""
        return name

    def output(self) -> str:
        """Return the lines that the runtime has printed in this test case."""
        return "\n".join(self._lines)

    def served(self) -> contextlib.AbstractContextManager[Runtime]:
        """Return a context manager that runs the reference runtime as a separate process."""
        return remote.program()

    def clear(self) -> None:
        """Stop the runtime, delete its state and reset the clock."""
        try:
            self.close()
        finally:
            shutil.rmtree(self._folder, ignore_errors=True)
            self.now_s, self._has_sql, self._lines = BEGIN_S, False, []

    def close(self) -> None:
        """Stop the runtime, but keep its folder."""
        service, self._service = self._service, None
        if service is not None:
            service.close()
