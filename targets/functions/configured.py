"""The adapter for a runtime in the project's settings, which has a command or an address."""

from __future__ import annotations

import contextlib
import os
import secrets
import threading
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.functions import remote, tokens
from fuzzfarm.targets.support.errors import ServerGoneError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.launcher import open_server
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, from_record
from fuzzfarm.targets.toolkit.servers.usage import watched
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

_PASS_THE_KEY: Final = "pass it the placeholder {key} in `command`, `environment` or `files`"


def server(record: Mapping[str, Any]) -> Configured:
    """Return a client for the runtime of an entry. Raise FarmError if an address is unusable."""
    return Configured(from_record(record))


class Configured(remote.Remote):
    """A client that reports the runtime's death, and continues with a restarted runtime."""

    def __init__(self, settings: ServerSettings) -> None:
        if settings.command:
            key = settings.secret() or os.environ.get(tokens.KEY) or secrets.token_hex(32)
        else:
            key = remote.signing_key(settings.address, settings)
            remote.greet(settings.address, key, remote.CHECK_THE_KEY)
        super().__init__(settings.address, key)
        self.name = settings.name
        self._server = open_server(settings, prepare=lambda _folder: {"key": key})
        self._lock = threading.Lock()
        self._loss: Exception | None = None
        """The reason why this execution has lost a runtime that the farm started."""

    @contextlib.contextmanager
    def watch(self) -> Iterator[None]:
        """Run one execution. The runtime starts here, because it would end with a client thread."""
        try:
            with watched(self._server, client_examines=True):
                if self._server.settings.command:
                    self._follow()
                yield
        finally:
            if self._loss is not None:  # a runtime that hangs would fail all later executions
                self._loss = None
                self._server.stop()

    def send(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        """Send a request. Raise ServerFailure if no response arrives because the runtime died."""
        if self._loss is not None:
            raise self._loss
        try:
            return super().send(method, path, headers, body)
        except (Violation, ServerGoneError) as error:
            with self._lock:
                loss = self._loss or self._explained(error)
                if self._server.settings.command:
                    self._loss = loss
            raise loss from None

    def clear(self) -> None:
        """Delete this worker's functions and tables, unless the runtime is about to be replaced."""
        if self._loss is None:
            super().clear()

    def _follow(self) -> None:
        """Start the runtime if necessary, and forget what belonged to an earlier one."""
        host, port = self._server.address
        if self._pid != self._server.pid:
            self.close()
            self._address = f"{host}:{port}"
            self._has_sql = self._is_up = False
            remote.greet(self._address, self.key, _PASS_THE_KEY)
            self._pid = self._server.pid

    def _explained(self, error: Exception) -> Exception:
        """Return the runtime's own report if it has died, and otherwise the client's error."""
        settings = self._server.settings
        try:
            if settings.command or settings.log:
                self._server.examine(suspect=True)
        except (ServerFailure, Undecided) as failure:
            return failure
        except ServerGoneError:
            return error
        if settings.command and isinstance(error, ServerGoneError):
            return Violation("functions: the runtime stops accepting connections")
        return error
