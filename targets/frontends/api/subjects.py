"""The adapters: an API with its server, its client and its operations."""

from __future__ import annotations

import collections
import http.client
import pathlib
import sys
from collections.abc import Mapping
from typing import Any

from fuzzfarm.targets.frontends.api import documents, transport
from fuzzfarm.targets.frontends.api.operations import Operations
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.kinds import Running
from fuzzfarm.targets.toolkit.servers.launcher import open_server
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, from_record


class Api(Running):
    """An HTTP API under test. The constructor raises FarmError if its document cannot be used."""

    def __init__(self, settings: ServerSettings) -> None:
        self.settings = settings
        self.client = transport.Client(settings)
        self.server = open_server(settings)
        try:
            self.document = documents.load(settings, self._fetch)
            self.operations = Operations(settings, self.document)
        finally:
            # Workers may be forked from this process, and each needs a server of its own.
            self.server.stop()
        self.base_path = documents.base_path(settings, self.document)
        self.statuses: collections.Counter[int] = collections.Counter()
        """The number of responses in this process, by status."""
        self.untested = "no request can be generated from the document: check its schemas"
        """The reason why the latest execution had no verdict, or empty if it had one."""
        self.stalled: set[str] = set()
        """The operations that have timed out in this process, and are not sent again."""

    def close(self) -> None:
        """Stop the server if the farm started it."""
        self.server.stop()

    def _fetch(self, path: str) -> bytes:
        where = f"server {self.settings.name}: {path} is not a file, and the server"
        request = transport.Request("GET", transport.encoded(path))
        try:
            reply = self.client.send(self.server.address, request)
        except (OSError, http.client.HTTPException) as error:
            raise FarmError(
                f"{where} does not answer in HTTP ({error!r}): start it, and check its address"
            ) from None
        if reply.status != 200:
            raise FarmError(
                f"{where} answers it with status {reply.status}: check `schema`, `password` and "
                "`headers`"
            )
        return reply.body or b""


def server(record: Mapping[str, Any]) -> Api:
    """Return the API of a user's entry."""
    return Api(from_record(record))


def reference() -> Api:
    """Return the built-in API, with the injected bug of this process."""
    script = pathlib.Path(__file__).with_name("reference.py")
    command = (sys.executable, "-I", str(script), "{port}", f"fault={faults.name()}")
    return Api(ServerSettings("reference", "api", command=command, schema="/openapi.json"))
