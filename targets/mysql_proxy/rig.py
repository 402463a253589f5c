"""The subject that the checks receive: a proxy, its servers, and the event loop that drives
them."""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, Final, TypeVar

from fuzzfarm.targets.mysql.reference.packets import ProtocolError
from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.client import Client, give_way
from fuzzfarm.targets.mysql_proxy.stands import Stand
from fuzzfarm.targets.mysql_proxy.tables import Tables
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.kinds import Running
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.launcher import Server
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

T = TypeVar("T")
LOOKS: Final = 20
"""The number of hang checks per second.

Checks are counted instead of elapsed time, because the clock keeps running while a worker is
paused.
"""
LONGEST_S: Final = 40
"""The number of seconds without traffic after which a hang is reported even if the servers are
busy.
"""
_BUSY: Final = (
    "COUNT(*) - 1 FROM information_schema.PROCESSLIST WHERE COMMAND IN ('Query', 'Execute')"
)


class Rig(Running):
    """A proxy prepared for test cases.

    Nothing starts before the first test case, because workers are forked.
    """

    stand: Stand
    tables: Tables

    def __init__(self, make: Callable[[], Stand], server: Server | None = None) -> None:
        self.server = server
        """The user's proxy, or None for one of the farm's own."""
        self.clients: list[Client] = []
        """The proxy's clients in the current test case."""
        self._direct: list[Client] = []
        self._lasting: list[Client] = []
        self._make = make
        self._loop: asyncio.AbstractEventLoop | None = None
        self._pid = 0
        self._bugs: list[BaseException] = []
        """The exceptions that escaped from an in-process proxy."""
        self._sleepers = 0
        self._watching = contextlib.ExitStack()

    def begin(self, pool: int) -> None:
        """Begin a test case, with a pool of `pool` connections if the proxy is configurable."""
        if self._loop is None or self._pid != os.getpid():
            self.stand, self._pid = self._make(), os.getpid()
            self._loop = asyncio.new_event_loop()
            self._loop.set_exception_handler(self._escaped)
            self.run(self._open())
        self._watching.close()
        self._watching.enter_context(self.stand.watch())
        self.run(self.stand.begin(pool))
        if self.stand.pool and self.stand.shares_pool:
            self.run(self._take_turn())

    def end(self) -> None:
        """End a test case and close its connections. Raise ServerFailure if the proxy died."""
        if self._loop is not None:
            self._loop.run_until_complete(self._end())
        try:
            self._watching.close()
        except Exception:  # the proxy is gone, so the next test case needs a new stand
            self.close()
            raise

    @contextlib.contextmanager
    def case(self, pool: int) -> Iterator[None]:
        """Run one test case within the block.

        Raise Undecided if fuzzfarm's own servers fail meanwhile.
        """
        self.begin(pool)
        try:
            yield
        finally:
            self.end()

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine and return its result.

        Raise Violation if the proxy hangs, drops a connection or breaks the protocol. Raise
        Undecided or FarmError instead if a server is to blame.
        """
        assert self._loop is not None
        try:
            result = self._loop.run_until_complete(self._watched(work))
            if self._bugs:
                raise self._bugs[0]
            return result
        except BaseException as error:
            bugs, self._bugs = self._bugs, []
            watching = self._watching.pop_all()
            try:
                with watching:  # the report of a proxy that has died replaces the error
                    raise (bugs[0] if bugs else _named(error)) from None
            finally:
                self.close()  # any connection may be in the middle of a command
                self.stand.examine()

    def close(self) -> None:
        """Stop everything that this process has started."""
        loop = self._loop
        if loop is None or self._pid != os.getpid():
            return
        self._watching.pop_all()  # stopping the proxy is not a failure
        self.stand.close()
        self._direct += self._lasting
        self._lasting = []
        self.end()
        for task in asyncio.all_tasks(loop):
            task.cancel()
        loop.run_until_complete(give_way(8))
        loop.close()
        self._loop = None

    async def connect(self, collation: int = wire.UTF8, *, direct: bool = False) -> Client:
        """Return a new client of the proxy, or of the primary if `direct` is true."""
        endpoints = self.stand.endpoints
        client = await endpoints.connect(
            endpoints.primary if direct else endpoints.proxy, collation
        )
        (self._direct if direct else self.clients).append(client)
        return client

    async def leave(self, *clients: Client) -> None:
        """Disconnect clients abruptly, and wait for the proxy to notice."""
        for client in clients:
            client.line.abort()
        await self.stand.settle(sum(client.line.is_open for client in self.clients))

    async def wait(self, seconds: float) -> None:
        """Let the full `seconds` pass on the proxy's clock."""
        self._sleepers += 1
        try:
            await (asyncio.sleep if self.stand.now_s is None else self.stand.pause)(seconds)
        finally:
            self._sleepers -= 1

    async def _open(self) -> None:
        await self.stand.open()
        endpoints = self.stand.endpoints
        for address in (endpoints.primary, *endpoints.replicas):
            self._lasting.append(await endpoints.connect(address))
        self.tables = Tables(self._lasting[0], self._lasting[1:])
        try:
            await self.tables.claim()
        except ServerError as error:
            raise FarmError(
                f"cannot create tables on the primary: {error.text}; grant the user that right"
            ) from None

    async def _take_turn(self) -> None:
        """Take a lock on the proxy's pool until the test case ends.

        Otherwise several workers could each hold part of a small pool and deadlock waiting for the
        rest.
        """
        holder = await self.connect(direct=True)
        while await holder.value("GET_LOCK('fuzzfarm_pool', 2)") != b"1":
            await self.tables.primary.value("1")  # traffic, so the wait is not seen as a hang
        await self.stand.pause(1.0)

    async def _end(self) -> None:
        for client in (*self.clients, *self._direct):
            client.line.abort()
        self.clients, self._direct = [], []
        await self.stand.end()
        await give_way()

    async def _watched(self, work: Coroutine[Any, Any, T]) -> T:
        task, looks, before = asyncio.create_task(work), 0, 0
        while not (await asyncio.wait([task], timeout=1 / LOOKS))[0]:
            moved = sum(one.line.received_bytes for one in (*self.clients, *self._lasting))
            moved += sum(tap.moved_bytes for tap in self.stand.taps)
            looks, before = looks + 1 if moved == before and not self._sleepers else 1, moved
            if looks % (self.stand.patience * LOOKS) == 0:
                self.stand.examine()
                if looks >= LONGEST_S * LOOKS or not await self._is_busy():
                    if (await asyncio.wait([task], timeout=4 / LOOKS))[0]:
                        break
                    task.cancel()
                    raise Violation(
                        "mysql_proxy: a client gets no reply from idle or silent servers",
                        key="mysql_proxy: a client waits, and the servers are idle",
                    )
        return task.result()

    async def _is_busy(self) -> bool:
        """Return whether any server is still executing a statement."""
        endpoints = self.stand.endpoints
        for address in (endpoints.primary, *endpoints.replicas):
            self._direct.append(await endpoints.connect(address))
            if await self._direct[-1].value(_BUSY) != b"0":
                return True
        return False

    def _escaped(self, _loop: object, context: dict[str, Any]) -> None:
        if "handle" in context:
            self._bugs.append(context["exception"])


def _named(error: BaseException) -> BaseException:
    """Convert an error that a client received into the Violation that it indicates."""
    match error:
        case ProtocolError():
            return Violation(f"mysql_proxy: a malformed reply: {error}")
        case ServerError():
            return Violation(
                f"mysql_proxy: a client receives the unexpected error {error.code}",
                error.text,
                key=f"mysql_proxy: the error {error.code} without a cause",
            )
        case ConnectionError():
            return Violation("mysql_proxy: a client loses its connection", str(error))
    return error


@contextlib.contextmanager
def remarked() -> Iterator[None]:
    """Suppress Undecided within the block, and report it in the run's summary instead."""
    try:
        yield
    except Undecided as nothing:
        nothing.remark()
