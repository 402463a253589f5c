"""An event loop in virtual time, for programs of several hosts at once.

Time passes when everything waits, and then at once to what comes next. The standard functions of
asyncio (`sleep`, `start_server`, `create_datagram_endpoint`…) work as ever; their other end is a
`Network`. All order is that in which things were asked for, so the same program gives the same
history each time.
"""

from __future__ import annotations

import asyncio
import contextvars
import heapq
import socket
from collections.abc import Callable
from typing import Any, Final, Protocol

from fuzzfarm.targets.toolkit.world.links import Address, Link


class Connection(asyncio.Transport):
    """An established connection that has no protocol until `begin` is called."""

    def begin(self, protocol: Any) -> None:
        """Attach the protocol and start delivering data to it."""
        raise NotImplementedError


class Sockets(Protocol):
    """The socket operations that an event loop delegates to its network."""

    def resolve(self, name: str | bytes | None) -> str:
        """Return the address of a host, or raise OSError if there is no such host."""

    def bind(
        self, protocol: Any, local: Address | None, remote: Address | None
    ) -> asyncio.DatagramTransport:
        """Open a datagram socket, or raise OSError if its port is taken."""

    def listen(self, factory: Callable[[], Any], port: int) -> asyncio.AbstractServer:
        """Start a server, or raise OSError if its port is taken."""

    async def links(self, source: str, target: str) -> tuple[Link, Link]:
        """Return the links in both directions, or raise OSError if either one is blocked."""

    async def connect(self, target: Address) -> Connection:
        """Connect to a server, or raise OSError if it cannot be reached."""


class Life:
    """One life of a host, from the start of its program to its end."""

    __slots__ = ("address", "held", "is_dead", "is_paused", "still", "tasks")

    def __init__(self, address: str) -> None:
        self.address = address
        self.is_dead = False
        self.is_paused = False
        self.held: list[asyncio.Handle] = []
        """Callbacks that were due while it was paused."""
        self.tasks: dict[asyncio.Task[Any], contextvars.Context] = {}
        """Tasks of the life that have not ended, in the order in which they began, with the
        context that each runs in."""
        self.still: dict[int, contextvars.Context] = {}
        """Contexts, by `id`, of the tasks that stand still while others go on."""


LIFE: Final[contextvars.ContextVar[Life | None]] = contextvars.ContextVar("LIFE", default=None)
"""Life that the running code belongs to; None: that of nobody, such as a check."""


class Lives(asyncio.BaseEventLoop):
    """Base of all loops of worlds: it knows whose each task is, and runs nothing of the dead."""

    _ready: Any
    _scheduled: Any

    def __init__(self, *terms: Any) -> None:
        super().__init__(*terms)
        self.network: Sockets | None = None
        self.silent = 0
        """Number of lives that are paused or dead, and of tasks that stand still: what they have
        asked for must not run."""

    def post(self, delay_s: float, action: Callable[..., object], *arguments: Any) -> None:
        """Call `action` so many seconds from now, whoever lives then."""
        raise NotImplementedError

    def end(self, life: Life) -> None:
        """Close what the operating system would close with a process."""

    def create_task(self, coro: Any, **terms: Any) -> asyncio.Task[Any]:
        """A task, which the life that it belongs to knows."""
        context = terms.pop("context", None) or contextvars.copy_context()
        task = super().create_task(coro, context=context, **terms)
        life = context.get(LIFE)
        if life is not None:
            life.tasks[task] = context
            task.add_done_callback(lambda done: life.tasks.pop(done, None))
        return task

    def resume(self, life: Life) -> None:
        """Run what was due while the life was paused."""
        self._ready.extend(life.held)
        life.held.clear()

    def _run_ready(self) -> bool:
        """Run what is due now, but for those who are paused or dead; whether there was anything."""
        ready, ran = self._ready, False
        for _ in range(len(ready)):
            handle = ready.popleft()
            if handle._cancelled or (self.silent and self._is_silent(handle)):
                continue
            handle._run()
            ran = True
        return ran

    def _take_due(self, now_s: float) -> None:
        """Let timers of this time be due."""
        timers = self._scheduled
        while timers and timers[0]._when <= now_s:
            handle = heapq.heappop(timers)
            handle._scheduled = False
            self._ready.append(handle)

    @staticmethod
    def _is_silent(handle: Any) -> bool:
        life = handle._context.get(LIFE)
        if life is None or not (
            life.is_dead or life.is_paused or id(handle._context) in life.still
        ):
            return False
        if not life.is_dead and handle not in life.held:
            life.held.append(handle)
        return True

    def _timer_handle_cancelled(self, _handle: asyncio.TimerHandle) -> None:
        """Nothing: a cancelled timer is left out when its time comes."""

    def _check_closed(self) -> None:
        """Nothing: it is no error when a program still does something as its world ends."""

    @property
    def _network(self) -> Sockets:
        if self.network is None:
            raise RuntimeError("this loop has no network")
        return self.network


class VirtualLoop(Lives):
    """The loop of a world in virtual time; `network` answers for its sockets."""

    def __init__(self) -> None:
        super().__init__()
        self._now_s = 0.0
        self._posts: list[tuple[float, int, Callable[..., object], tuple[Any, ...]]] = []
        self._count = 0

    def time(self) -> float:
        """Seconds since the world began."""
        return self._now_s

    def post(self, delay_s: float, action: Callable[..., object], *arguments: Any) -> None:
        """Call `action` so many seconds from now: quicker than `call_later`."""
        self._count += 1
        heapq.heappush(self._posts, (self._now_s + delay_s, self._count, action, arguments))

    def _run_once(self) -> None:
        """Run what is due, or else go on to the time at which something is."""
        timers, posts = self._scheduled, self._posts
        while timers and timers[0]._cancelled:
            heapq.heappop(timers)._scheduled = False
        if not self._ready:
            times = [timers[0]._when] if timers else []
            times += [posts[0][0]] if posts else []
            if not times:
                raise RuntimeError(
                    "the world stands still: everything waits, and nothing will come"
                )
            self._now_s = max(self._now_s, min(times))
        while posts and posts[0][0] <= self._now_s:
            _, _, action, arguments = heapq.heappop(posts)
            action(*arguments)
        self._take_due(self._now_s)
        self._run_ready()

    # What the loops of asyncio have, and needs no operating system here

    def _write_to_self(self) -> None:
        """There is no other thread to wake this one."""

    def run_in_executor(  # type: ignore[override]  # nobody hands over an executor
        self, _executor: None, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        """The result at once: threads would run in an order of their own."""
        future = self.create_future()
        try:
            future.set_result(func(*args))
        except Exception as error:  # whoever waits for the result gets it
            future.set_exception(error)
        return future

    async def getaddrinfo(self, host: Any, port: Any, **_terms: Any) -> list[Any]:
        """The address of a host by its name."""
        address = self._network.resolve(host)
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (address, port or 0))]

    async def create_datagram_endpoint(  # type: ignore[override]  # sockets have no meaning here
        self,
        protocol_factory: Callable[[], asyncio.DatagramProtocol],
        local_addr: tuple[str, int] | None = None,
        remote_addr: tuple[str, int] | None = None,
        **_terms: Any,
    ) -> tuple[asyncio.DatagramTransport, asyncio.DatagramProtocol]:
        """An endpoint of the host that the running code belongs to."""
        protocol = protocol_factory()
        transport = self._network.bind(protocol, local_addr, remote_addr)
        protocol.connection_made(transport)
        return transport, protocol

    async def create_server(  # type: ignore[override]  # sockets have no meaning here
        self,
        protocol_factory: Callable[[], asyncio.Protocol],
        host: Any = None,  # noqa: ARG002 - a host has one address
        port: int | None = None,
        **_terms: Any,
    ) -> asyncio.AbstractServer:
        """A server of the host that the running code belongs to."""
        return self._network.listen(protocol_factory, port or 0)

    async def create_connection(  # type: ignore[override]  # sockets have no meaning here
        self,
        protocol_factory: Callable[[], asyncio.Protocol],
        host: str | None = None,
        port: int | None = None,
        *,
        ssl: Any = None,
        **_terms: Any,
    ) -> tuple[asyncio.Transport, asyncio.Protocol]:
        """A connection to another host, or to the own one. OSError when nobody takes it."""
        if ssl:
            raise NotImplementedError("a world has no TLS: connect without it")
        transport = await self._network.connect((host or "localhost", port or 0))
        protocol = protocol_factory()
        transport.begin(protocol)
        return transport, protocol
