"""Finds the end of a reply and extracts its status, without parsing the rows."""

from __future__ import annotations

import struct
from collections.abc import Generator

from fuzzfarm.targets.mysql.reference.packets import ProtocolError
from fuzzfarm.targets.mysql.reference.results import read_ok
from fuzzfarm.targets.mysql_proxy.line import CURSOR, FETCH, MORE_RESULTS, PREPARE
from fuzzfarm.targets.toolkit import faults

Steps = Generator[None, bytes, None]


class Reply:
    """An incremental parser for the reply to a command whose first byte is `kind`."""

    def __init__(self, kind: bytes) -> None:
        self.is_over = False
        self.failed = False
        self.warnings = 0
        self.rows = 0
        """The number of rows that were returned or changed."""
        self.status: int | None = None
        """The last status flags in the reply, or None if it had none."""
        self._steps = {PREPARE: self._prepared, FETCH: self._list}.get(kind, self._results)()
        next(self._steps)

    def feed(self, payload: bytes) -> None:
        """Consume the next payload. Raise ProtocolError if it is not valid at this point."""
        if not payload:
            raise ProtocolError("an empty packet")
        if payload[0] == 0xFF:
            self.failed = self.is_over = True
            return
        try:
            self._steps.send(payload)
        except StopIteration:
            self.is_over = True

    def _results(self) -> Steps:
        while True:
            payload = yield
            if payload[0] == 0xFB:
                raise ProtocolError("the server asks for a file, which is refused")
            if payload[0] == 0:
                done = read_ok(payload)
                self.status, self.warnings = done.status, done.warnings
                self.rows += done.affected
            else:
                yield from self._list()
                if not self._has(CURSOR) and not faults.on("ends-at-columns"):
                    yield from self._list(of_rows=True)
            if not self._has(MORE_RESULTS) or faults.on("ends-at-first-result"):
                return

    def _prepared(self) -> Steps:
        payload = yield
        if len(payload) < 12 or payload[0]:
            raise ProtocolError("neither a statement nor an error")
        for count in struct.unpack_from("<HH", payload, 5):
            if count:
                yield from self._list()

    def _list(self, *, of_rows: bool = False) -> Steps:
        """Consume columns or rows up to their EOF packet.

        A row of 16 MiB starts with the same byte as EOF.
        """
        payload = yield
        while payload[0] != 0xFE or (len(payload) >= 9 and not faults.on("large-row-ends")):
            self.rows += of_rows
            payload = yield
        self.warnings, self.status = struct.unpack_from("<HH", payload.ljust(5, b"\0"), 1)

    def _has(self, bit: int) -> bool:
        return bool((self.status or 0) & bit)
