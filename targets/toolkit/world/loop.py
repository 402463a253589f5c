"""An event loop that runs the programs of several hosts in virtual time.

When all tasks are waiting, the clock jumps to the next scheduled event. The standard asyncio
functions, such as `sleep`, `start_server` and `create_datagram_endpoint`, work as usual, but use a
simulated `Network`. Callbacks run in the order in which they were scheduled, so the same program
always produces the same history.

The event loop of detangle 0.1 would not do: it cannot cut a link in one direction, reject traffic,
or deliver a late datagram to a restarted program.
"""

from __future__ import annotations

import asyncio
import collections
import contextvars
import functools
import heapq
import socket
import threading
from collections.abc import Callable
from typing import Any, Final, NamedTuple, Protocol

from fuzzfarm.targets.toolkit.world import other_threads
from fuzzfarm.targets.toolkit.world.links import Address, Link

_KEPT_ARRIVALS: Final = 32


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


class Arrival(NamedTuple):
    """A datagram or a chunk of a stream that was passed to a program."""

    time_s: float
    source: str
    data: bytes


class Life:
    """One run of a host's program, from its start to its end."""

    __slots__ = (
        "address",
        "arrivals",
        "closers",
        "held",
        "is_dead",
        "is_paused",
        "skipped",
        "still",
        "tasks",
    )

    def __init__(self, address: str) -> None:
        self.address = address
        self.is_dead = False
        self.is_paused = False
        self.held: list[asyncio.Handle] = []
        """The callbacks that became due while the program was paused."""
        self.tasks: dict[asyncio.Task[Any], contextvars.Context] = {}
        """The program's unfinished tasks, oldest first, each with the context that it runs in."""
        self.still: dict[int, contextvars.Context] = {}
        """The contexts of the individually paused tasks, by `id`."""
        self.arrivals = collections.deque[Arrival](maxlen=_KEPT_ARRIVALS)
        """The latest input of the program, oldest first."""
        self.closers: list[Callable[[], object]] = []
        """The functions that `Host.at_end` has registered."""
        self.skipped: list[asyncio.Handle] = []
        """The callbacks that never ran because the program was killed."""


LIFE: Final[contextvars.ContextVar[Life | None]] = contextvars.ContextVar("LIFE", default=None)
"""The program that the running code belongs to, or None for other code, such as a check."""


class Lives(asyncio.BaseEventLoop):
    """The base class of a world's event loop.

    It tracks which program owns each task, and skips the callbacks of paused and killed programs.
    """

    _ready: Any
    _scheduled: Any

    def __init__(self, *options: Any) -> None:
        super().__init__(*options)
        self.network: Sockets | None = None
        self.silent = 0
        """The number of paused programs, killed programs and paused tasks.

        While it is 0, no callback has to be checked before it runs.
        """
        self.callbacks = 0
        """The number of callbacks so far, which is a repeatable measure of the programs' work."""
        self.on_failed_task: Callable[[asyncio.Task[Any], Exception, Life], None] | None = None
        """The observer of each exception that ends a task, whether or not that is awaited."""

    def post(self, delay_s: float, action: Callable[..., object], *arguments: Any) -> None:
        """Call `action` after `delay_s` seconds, even if the calling program has ended by then."""
        raise NotImplementedError

    def end(self, life: Life) -> None:
        """Close the resources that the operating system would close when a process exits."""

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        """Create a task, and register it with the program that it belongs to."""
        context = options.pop("context", None) or contextvars.copy_context()
        task = super().create_task(coro, context=context, **options)
        life = context.get(LIFE)
        if life is not None:
            life.tasks[task] = context
            task.add_done_callback(functools.partial(self._forget_task, life))
        return task

    def _forget_task(self, life: Life, task: Any) -> None:
        life.tasks.pop(task, None)
        error = task._exception  # `exception()` would count as handling it
        if self.on_failed_task is not None and isinstance(error, Exception):
            self.on_failed_task(task, error, life)

    def resume(self, life: Life) -> None:
        """Schedule the callbacks that became due while the program was paused."""
        self._ready.extend(life.held)
        life.held.clear()

    def _run_ready(self) -> bool:
        """Run the ready callbacks, except paused and killed ones. Return whether any ran."""
        ready = self._ready
        ran = False
        self.callbacks += len(ready)
        for _ in range(len(ready)):
            handle = ready.popleft()
            if handle._cancelled or (self.silent and self._is_silent(handle)):
                continue
            handle._run()
            ran = True
        return ran

    def _take_due(self, now_s: float) -> None:
        """Move timers that expire by `now_s` to the ready queue."""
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
        if life.is_dead:
            life.skipped.append(handle)
        elif handle not in life.held:
            life.held.append(handle)
        return True

    def _timer_handle_cancelled(self, _handle: asyncio.TimerHandle) -> None:
        """Do nothing. A cancelled timer is skipped when it expires."""

    def _check_closed(self) -> None:
        """Do nothing. A program may still use the loop while its world is being closed."""

    @property
    def _network(self) -> Sockets:
        if self.network is None:
            raise RuntimeError("this loop has no network")
        return self.network


class VirtualLoop(Lives):
    """The event loop of a world in virtual time. It delegates socket operations to `network`."""

    def __init__(self) -> None:
        super().__init__()
        self._now_s = 0.0
        self._posts: list[tuple[float, int, Callable[..., object], tuple[Any, ...]]] = []
        self._count = 0
        self._threads_before = frozenset(threading.enumerate())
        """Their number would not do, because the thread of an earlier world may still be ending."""
        self._woken = threading.Event()

    def time(self) -> float:
        """Return the virtual seconds since the world began."""
        return self._now_s

    def post(self, delay_s: float, action: Callable[..., object], *arguments: Any) -> None:
        """Call `action` after `delay_s` seconds. This is faster than `call_later`."""
        self._count += 1
        heapq.heappush(self._posts, (self._now_s + delay_s, self._count, action, arguments))

    def _run_once(self) -> None:
        """Run the callbacks that are due. If none is ready, first advance to the next event."""
        timers = self._scheduled
        posts = self._posts
        while timers and timers[0]._cancelled:
            heapq.heappop(timers)._scheduled = False
        if not self._ready and not self._threads_before.issuperset(threading.enumerate()):
            self._wait_for_threads(has_event=bool(timers or posts))
        if not self._ready:
            if posts and not (timers and timers[0]._when < posts[0][0]):
                next_s = posts[0][0]
            elif timers:
                next_s = timers[0]._when
            else:
                raise RuntimeError(
                    "the world stands still: everything waits, and nothing will come"
                )
            self._now_s = max(self._now_s, next_s)
        while posts and posts[0][0] <= self._now_s:
            _, _, action, arguments = heapq.heappop(posts)
            action(*arguments)
        self._take_due(self._now_s)
        if self._ready:
            self._run_ready()

    def _wait_for_threads(self, *, has_event: bool) -> None:
        """Let the program's own threads, such as that of aiosqlite, deliver their results."""
        self._woken.clear()
        if not has_event and not self._ready:
            self._woken.wait(other_threads.PATIENCE_S)
        other_threads.wait_until_idle(lambda: self._ready)

    # asyncio's loop methods, implemented without the operating system

    def _write_to_self(self) -> None:
        """Wake the loop, because another thread has scheduled a callback."""
        self._woken.set()

    def run_in_executor(  # type: ignore[override]  # callers never pass an executor
        self, _executor: None, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        """Call `func` immediately, because threads would make the order nondeterministic."""
        future = self.create_future()
        try:
            future.set_result(func(*args))
        except Exception as error:  # the code that awaits the future gets the exception
            future.set_exception(error)
        return future

    async def getaddrinfo(self, host: Any, port: Any, **_options: Any) -> list[Any]:
        """Resolve the name of a host in the simulated network."""
        address = self._network.resolve(host)
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (address, port or 0))]

    async def create_datagram_endpoint(  # type: ignore[override]  # sockets have no meaning here
        self,
        protocol_factory: Callable[[], asyncio.DatagramProtocol],
        local_addr: tuple[str, int] | None = None,
        remote_addr: tuple[str, int] | None = None,
        **_options: Any,
    ) -> tuple[asyncio.DatagramTransport, asyncio.DatagramProtocol]:
        """Open a datagram endpoint on the host that the running code belongs to."""
        protocol = protocol_factory()
        transport = self._network.bind(protocol, local_addr, remote_addr)
        protocol.connection_made(transport)
        return transport, protocol

    async def create_server(  # type: ignore[override]  # sockets have no meaning here
        self,
        protocol_factory: Callable[[], asyncio.Protocol],
        host: Any = None,  # noqa: ARG002 - a host has one address
        port: int | None = None,
        **_options: Any,
    ) -> asyncio.AbstractServer:
        """Start a server on the host that the running code belongs to."""
        return self._network.listen(protocol_factory, port or 0)

    async def create_connection(  # type: ignore[override]  # sockets have no meaning here
        self,
        protocol_factory: Callable[[], asyncio.Protocol],
        host: str | None = None,
        port: int | None = None,
        *,
        ssl: Any = None,
        **_options: Any,
    ) -> tuple[asyncio.Transport, asyncio.Protocol]:
        """Connect to a server on any host, including this one. Raise OSError if that fails."""
        if ssl:
            raise NotImplementedError("a world has no TLS: connect without it")
        transport = await self._network.connect((host or "localhost", port or 0))
        protocol = protocol_factory()
        transport.begin(protocol)
        return transport, protocol
