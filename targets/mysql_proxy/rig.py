"""The subject that the checks receive: a proxy, its servers, and the event loop that drives
them."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import os
from collections.abc import Callable, Coroutine, Iterator, Sequence
from typing import Any, Final, TypeVar

from fuzzfarm.targets.mysql.reference.results import ServerError
from fuzzfarm.targets.mysql_proxy import crowds, failures, spelling
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.admission import Admission
from fuzzfarm.targets.mysql_proxy.client import Client, give_way
from fuzzfarm.targets.mysql_proxy.failures import NoReplyError
from fuzzfarm.targets.mysql_proxy.stands import Stand
from fuzzfarm.targets.mysql_proxy.tables import Tables
from fuzzfarm.targets.mysql_proxy.transcript import Transcript
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.kinds import Running
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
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
REPEATED_HANG_S: Final = 2.0
"""The patience with a step that has hung before. Waiting for each repeat would end a search."""
REDUCING_HANG_S: Final = 0.25
PROBED_CLIENTS: Final = 6
"""The number of clients that show whether a pool of unknown size suffices for the test cases."""
PROBE_QUIET_S: Final = 2.0
ALIVE: Final = "a proxy that keeps running, and logs no bug"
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
        self.transcript = Transcript()
        self.place = ""
        """The running check, with its scenario if it has one."""
        self.is_reducing = False
        """Whether only a known failure is sought, so that a hasty verdict does no harm."""
        self.admission = Admission(self)
        self._probed: int | None = None
        self._hung: set[str] = set()
        self._direct: list[Client] = []
        self._lasting: list[Client] = []
        self._make = make
        self._loop: asyncio.AbstractEventLoop | None = None
        self._pid = 0
        self._bugs: list[BaseException] = []
        """The exceptions that escaped from an in-process proxy."""
        self._sleepers = 0
        self._watching = contextlib.ExitStack()

    @property
    def name(self) -> str:
        """The name of the proxy in findings."""
        return self.server.settings.name if self.server else self._make.__name__.lower()

    @property
    def capacity(self) -> int:
        """The number of clients that can hold a server connection at once, or 0 for many."""
        return self.stand.pool or self._probed or 0

    def begin(self, pool: int, place: str) -> None:
        """Begin a test case, with a pool of `pool` connections if the proxy is configurable."""
        self.place = place
        if self._probed is None:
            self._probe()
        self.transcript = Transcript()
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
        except Exception as error:  # the proxy is gone, so the next test case needs a new stand
            if isinstance(error, ServerFailure):
                error.facts = failures.Evidence(ALIVE)
                failures.with_evidence(error, self.transcript)
                error.step = self.place
            self.close()
            raise

    @contextlib.contextmanager
    def case(self, pool: int, place: str) -> Iterator[None]:
        """Run one test case within the block.

        Raise Undecided if fuzzfarm's own servers fail meanwhile.
        """
        self.begin(pool, place)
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
            named = bugs[0] if bugs else failures.named(error, self.transcript, self.place)
            try:
                with watching:  # the report of a proxy that has died replaces the error
                    raise named from None
            except ServerFailure as death:
                evidence = failures.evidence_of(named)
                death.facts = dataclasses.replace(evidence, expected=ALIVE)
                step = evidence.blamed.step if evidence.blamed else ""
                death.step = f"{self.place}: {step}" if step else self.place
                raise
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

    async def connect(self, collation: int = wire.UTF8, *, first: Sequence[str] = ()) -> Client:
        """Return a new client of the proxy, which has sent the statements in `first`."""
        client = await self.admission.connect(collation, first)
        self.clients.append(client)
        return client

    async def connect_directly(self, collation: int = wire.UTF8) -> Client:
        """Return a new client of the primary."""
        endpoints = self.stand.endpoints
        self._direct.append(await endpoints.connect(endpoints.primary, collation))
        return self._direct[-1]

    async def value_on_primary(self, expression: str) -> bytes | None:
        """Return the value of `SELECT expression` on the primary, and show that in a finding."""
        value = await self.tables.primary.value(expression)
        shown = spelling.of_cell(value)
        self.transcript.add_remark(f"directly on the primary, SELECT {expression} gives {shown}")
        return value

    async def leave(self, *clients: Client) -> None:
        """Disconnect clients abruptly, and wait for the proxy to notice."""
        for client in clients:
            client.reset()
        await self.stand.settle(sum(client.line.is_open for client in self.clients))

    async def wait(self, seconds: float, *, is_shown: bool = True) -> None:
        """Let the full `seconds` pass on the proxy's clock."""
        if seconds and is_shown:
            self.transcript.add_remark(f"{seconds:g} s later")
        self._sleepers += 1
        try:
            await (asyncio.sleep if self.stand.now_s is None else self.stand.pause)(seconds)
        finally:
            self._sleepers -= 1

    def _probe(self) -> None:
        """Find out whether a user's proxy without `connections` serves only a few clients."""
        self._probed = 0
        if self.server is None or self.server.settings.connections:
            return
        # A failure is left to the checks, which know its step.
        with contextlib.suppress(Violation), self.case(0, self.place):
            crowd = crowds.serve(self, PROBED_CLIENTS, crowds.TRANSACTION, quiet_s=PROBE_QUIET_S)
            served = len(self.run(crowd))
            self._probed = served if served < PROBED_CLIENTS else 0
        self.close()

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
        holder = await self.connect_directly()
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
            blamed = self.transcript.longest_waiting()
            step = blamed.step if blamed else ""
            if looks % int(self._patience_s(step) * LOOKS) == 0:
                self.stand.examine()
                if looks >= LONGEST_S * LOOKS or not await self._is_busy():
                    if (await asyncio.wait([task], timeout=4 / LOOKS))[0]:
                        break
                    self._hung.add(step)
                    raise NoReplyError  # closing the rig cancels the task
        return task.result()

    def _patience_s(self, step: str) -> float:
        if step not in self._hung:
            return self.stand.patience
        return min(REDUCING_HANG_S if self.is_reducing else REPEATED_HANG_S, self.stand.patience)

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


@contextlib.contextmanager
def remarked() -> Iterator[None]:
    """Suppress Undecided within the block, and report it in the run's summary instead."""
    try:
        yield
    except Undecided as nothing:
        nothing.remark()
