"""A TCP proxy on 127.0.0.1 that passes all traffic on unchanged, and records it."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.frontends.wire.recording.transcripts import Recording
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.toolkit.wire.dialogs import RECEIVE, SEND

CONNECT_S: Final = deadlines.scaled(10.0)
_READ_BYTES: Final = 1 << 16


class Proxy:
    """The handler of client connections. `address` returns where the server listens."""

    def __init__(self, address: Callable[[], tuple[str, int]], recording: Recording) -> None:
        self._address = address
        self._recording = recording
        self._tasks: set[asyncio.Task[None]] = set()
        self.refused = 0
        """The number of connections that the server did not accept."""

    def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve a new client in the background."""
        task = asyncio.create_task(self._serve(reader, writer))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def finish(self, limit_s: float) -> None:
        """Let the open connections end for up to `limit_s` seconds, and then close them."""
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=limit_s)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer):
            try:
                opening = asyncio.open_connection(*self._address())
                replies, requests = await asyncio.wait_for(opening, CONNECT_S)
            except OSError:
                self.refused += 1
                return
            number = self._recording.connected()
            try:
                await asyncio.gather(
                    self._pass_on(reader, requests, number, SEND),
                    self._pass_on(replies, writer, number, RECEIVE),
                )
            finally:
                requests.close()
                self._recording.closed(number)

    async def _pass_on(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, number: int, way: str
    ) -> None:
        try:
            while data := await reader.read(_READ_BYTES):
                self._recording.add(number, way, data)
                writer.write(data)
                await writer.drain()
            writer.write_eof()
        except OSError:  # one side has reset the connection, so the other must notice that too
            writer.close()
