"""Runs a client command against a server, with the recording proxy between them."""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import subprocess
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.targets.frontends.wire.recording.transcripts import Recording
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.launcher import HOST, Server
from fuzzfarm.targets.toolkit.servers.settings import filled
from fuzzfarm.targets.toolkit.wire.dialogs import RECEIVE, SEND
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

CONNECT_S: Final = deadlines.scaled(10.0)
_READ_BYTES: Final = 1 << 16
POLL_S: Final = 0.02
LAST_REPLIES_S: Final = 1.0
STOP_S: Final = deadlines.scaled(3.0)
"""The seconds that an interrupted client gets to end before it is killed."""


class Session:
    """One run of a client. `is_interrupted` returns whether the user has asked to stop."""

    def __init__(self, server: Server, is_interrupted: Callable[[], bool]) -> None:
        self._server = server
        self._is_interrupted = is_interrupted
        self.recording = Recording()
        self.proxy = Proxy(self._address, self.recording)
        self.failures: list[str] = []
        """The ways in which the server failed while the client ran."""

    def run(self, command: Sequence[str], port: int) -> int:
        """Run the client until it ends, and return its exit code. Port 0 means any free one."""
        try:
            listener = socket.create_server((HOST, port), backlog=1024)
        except OSError as error:
            cause = os.strerror(error.errno or 0)
            raise FarmError(
                f"the proxy cannot listen on port {port} ({cause}): choose another --port"
            ) from None
        with listener, contextlib.ExitStack() as stack:
            stack.callback(self._server.stop)
            self._require_server()
            client = _start(command, listener.getsockname()[1])
            stack.callback(_stop, client)
            asyncio.run(self._serve(listener, client))
            self._examine()
        return client.returncode

    def _require_server(self) -> None:
        host, port = self._server.address
        if self._server.pid is None:
            try:
                socket.create_connection((host, port), STOP_S).close()
            except OSError:
                raise MissingError(
                    f"nothing listens on {host}:{port}: start server {self._server.settings.name}"
                ) from None

    async def _serve(self, listener: socket.socket, client: subprocess.Popen[bytes]) -> None:
        door = await asyncio.start_server(self.proxy.accept, sock=listener, backlog=1024)
        while client.poll() is None and not self._is_interrupted():
            await asyncio.sleep(POLL_S)
        await asyncio.sleep(POLL_S)  # a client may end before its connection was accepted
        await self.proxy.finish(LAST_REPLIES_S)
        door.close()

    def _address(self) -> tuple[str, int]:
        self._examine()  # a server that has died is started again for the next connection
        return self._server.address

    def _examine(self) -> None:
        try:
            self._server.examine()
        except (ServerFailure, Undecided) as failure:
            self.failures.append(str(failure).partition("\n")[0])


def _start(command: Sequence[str], port: int) -> subprocess.Popen[bytes]:
    values = {"host": HOST, "port": port, "address": f"{HOST}:{port}"}
    variables = {f"FUZZ_{name.upper()}": str(value) for name, value in values.items()}
    words = [filled(word, values) for word in command]
    try:
        return subprocess.Popen(words, env=os.environ | variables)
    except OSError as error:
        raise MissingError(
            f"the client {words[0]} did not start ({error.strerror}): check the command after --"
        ) from None


def _stop(client: subprocess.Popen[bytes]) -> None:
    client.terminate()
    try:
        client.wait(STOP_S)
    except subprocess.TimeoutExpired:
        client.kill()
        client.wait()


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
