"""Simulated hosts, each with its own program, clock and disk, that can be killed or paused.

```
with World(seed=1) as world:
    a, b = world.host("a"), world.host("b")
    node = a.start(Node, "first argument")  # runs Node(a, "first argument").run()
    world.run(5.0)  # five virtual seconds
    world.network.cut([a.address], [b.address])
```
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import inspect
import os
import pathlib
import random
import shutil
import tempfile
import weakref
from collections.abc import Awaitable, Callable
from typing import Any, Final, Protocol, Self, TypeVar

from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit.world.loop import LIFE, Life, Lives, VirtualLoop
from fuzzfarm.targets.toolkit.world.network import Network

BEGIN_S: Final = 1_700_000_000.0
"""The time that clocks show when a world begins, in seconds since 1970."""
STEP_S: Final = 0.25
"""The virtual seconds between two polls of a condition in `World.waits`."""
CLOSING_S: Final = 30.0
"""The virtual seconds for which a world that is closed awaits the results of `Host.at_end`."""
P = TypeVar("P", bound="Program")


@functools.cache
def _disks(_process: int) -> pathlib.Path:
    """Return the folder for this process's worlds. It is removed even if the process is killed."""
    return own_folder("fuzzfarm-world-")


class Program(Protocol):
    """A program that runs on a host."""

    async def run(self) -> object:
        """Serve until cancelled. Cancellation is a graceful shutdown, so clean-up code may run."""


class Host:
    """A simulated machine that runs one program at a time. Create it with `World.host`."""

    def __init__(self, world: World, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self.skew_s = 0.0
        """The seconds by which the host's clock is ahead."""
        self.random = random.Random()
        """The random generator for the host's program, seeded from the world's seed at each
        start."""
        self._world = world
        self._life: Life | None = None
        self._context = contextvars.copy_context()
        self._main: asyncio.Task[Any] | None = None
        self._lives = 0
        self._folder: pathlib.Path | None = None

    @property
    def is_running(self) -> bool:
        """Whether the host's program is running. A paused program counts as running."""
        return self._main is not None and not self._main.done() and not self._is_dead

    @property
    def world(self) -> World:
        """The world that the host belongs to."""
        return self._world

    @property
    def lives(self) -> int:
        """The number of programs that were started on the host."""
        return self._lives

    @property
    def _is_dead(self) -> bool:
        return self._life is None or self._life.is_dead

    @property
    def folder(self) -> pathlib.Path:
        """The folder that serves as the host's disk.

        Its contents survive restarts of the program.
        """
        if self._folder is None:
            self._folder = self._world.folder / self.name
            self._folder.mkdir()
        return self._folder

    def lose_disk(self) -> None:
        """Delete the host's folder, so that the next program starts with an empty disk."""
        if self._folder is not None:
            shutil.rmtree(self._folder)
            self._folder = None

    def time(self) -> float:
        """Return the host's wall-clock time in seconds since 1970, including `skew_s`."""
        return BEGIN_S + self._world.loop.time() + self.skew_s

    def monotonic(self) -> float:
        """Return the seconds of the event loop's monotonic clock, which `skew_s` does not
        affect."""
        return self._world.loop.time()

    def start(self, make: Callable[..., P], *arguments: Any, **keywords: Any) -> P:
        """Start the program `make(host, *arguments, ...)` on this host, and return it.

        `make` returns a coroutine, or an object with an `async def run()` method. Raise
        RuntimeError if the host's previous program is still running.
        """
        if self.is_running:
            raise RuntimeError(f"{self.name} runs already: end its program first")
        self._lives += 1
        self.random.seed(f"{self._world.seed}:{self.name}:{self._lives}")
        life = self._life = Life(self.address)
        self._context = contextvars.copy_context()
        self._context.run(LIFE.set, life)
        program: P = self.do(make, self, *arguments, **keywords)
        main = program if asyncio.iscoroutine(program) else program.run()
        self._main = self._world.loop.create_task(main, context=self._context)
        self._main.add_done_callback(self._world.note_end)
        return program

    def do(self, action: Callable[..., Any], *arguments: Any, **keywords: Any) -> Any:
        """Call `action` as if the host's program had called it, and return the result.

        Tasks and sockets that the action creates belong to this host.
        """
        return self._context.copy().run(lambda: action(*arguments, **keywords))

    def at_end(self, close: Callable[[], object]) -> None:
        """Call `close` once the current program has ended, to release its real files and threads.

        Other hosts notice nothing of it. An awaitable result is awaited when the world is closed.
        Errors are ignored, because a killed program may be in any state.
        """
        assert self._life is not None, "a program has been started"
        self._life.closers.append(close)

    @property
    def is_paused(self) -> bool:
        """Whether the host's program is paused."""
        return self._life is not None and self._life.is_paused

    @property
    def is_held(self) -> bool:
        """Whether the host's program or one of its tasks is paused."""
        return self._life is not None and (self._life.is_paused or bool(self._life.still))

    @property
    def backlog(self) -> int:
        """The number of datagrams and timers that wait for the program to be resumed."""
        return 0 if self._life is None else len(self._life.held)

    def move(self) -> None:
        """Give the host a new address, which its next program will use."""
        self.address = self._world.new_address()
        self._world.network.names[self.name] = self.address

    def kill(self) -> None:
        """End the program immediately, like SIGKILL. None of its clean-up code runs."""
        if self._life is not None and not self._life.is_dead:
            self._life.is_dead = True
            self._world.bury(self._life)

    def stop(self, within_s: float = 10.0) -> None:
        """Shut the program down gracefully by cancelling it. Kill it after `within_s` seconds."""
        if self._main is not None and self.is_running:
            self.resume()
            self._main.cancel()
            self._world.waits(self._main.done, within_s)
        self.kill()

    def pause(self) -> None:
        """Pause the whole program until `resume` is called, like SIGSTOP."""
        if self.is_running and self._life is not None and not self._life.is_paused:
            self._life.is_paused = True
            self._world.loop.silent += 1

    def pause_task(self, number: int) -> None:
        """Pause one task of the program while its other tasks continue.

        Tasks are numbered from 0, oldest first. `number` is taken modulo the number of tasks.
        """
        life = self._life
        if self.is_running and life is not None:
            context = list(life.tasks.values())[number % len(life.tasks)]
            if id(context) not in life.still:
                life.still[id(context)] = context
                self._world.loop.silent += 1

    def resume(self) -> None:
        """Resume the program and all of its tasks. Callbacks that became due meanwhile then run."""
        life = self._life
        if life is not None and (life.is_paused or life.still):
            self._world.loop.silent -= life.is_paused + len(life.still)
            life.is_paused = False
            life.still.clear()
            self._world.loop.resume(life)


class World:
    """A deterministic simulation of hosts on one network, in virtual time.

    `seed` determines every random decision. Use the world as a context manager, or call `close`.
    """

    def __init__(self, seed: int = 0) -> None:
        self.seed = seed
        self.loop, self.network = self._make(random.Random(seed))
        self.loop.network = self.network
        self.loop.set_exception_handler(self._handle_error)
        self.hosts: dict[str, Host] = {}
        self._addresses = 0
        self._buried: list[Life] = []
        self._failures: list[BaseException] = []
        self.tolerates: Callable[[Exception, Life | None], bool] = lambda _error, _life: False
        """Returns whether `run` ignores an exception that a program has left to the event loop."""
        self._closing: list[tuple[Life, Awaitable[object]]] = []
        self._folder: pathlib.Path | None = None
        self._clean: Callable[[], object] = lambda: None

    def _make(self, rng: random.Random) -> tuple[Lives, Network]:
        """Return the event loop and the network for a new world."""
        loop = VirtualLoop()
        return loop, Network(loop, rng)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def folder(self) -> pathlib.Path:
        """The temporary folder that contains the folders of the hosts."""
        if self._folder is None:
            self._folder = pathlib.Path(tempfile.mkdtemp(dir=_disks(os.getpid())))
            self._clean = weakref.finalize(self, shutil.rmtree, self._folder, ignore_errors=True)
        return self._folder

    def host(self, name: str, address: str = "") -> Host:
        """Add a host and return it. Raise ValueError if the name is taken.

        The host gets a new address by default. It may reuse that of a host whose program has ended.
        """
        if name in self.hosts:
            raise ValueError(f"there is a host {name!r} already")
        made = Host(self, name, address or self.new_address())
        self.hosts[name] = made
        self.network.names[name] = made.address
        return made

    def new_address(self) -> str:
        """Return an address that this world has not assigned before."""
        self._addresses += 1
        return f"10.0.{self._addresses >> 8}.{self._addresses & 255}"

    def run(self, seconds: float) -> None:
        """Run the world for `seconds`.

        Then raise the first exception that a program did not catch.
        """
        self.loop.run_until_complete(asyncio.sleep(seconds))
        if self._failures:
            raise self._failures.pop(0)

    def waits(self, holds: Callable[[], bool], within_s: float) -> float | None:
        """Run the world until `holds()` is true, and return how many seconds that took.

        Return None if the condition is still false after `within_s` seconds.
        """
        began_s = self.loop.time()
        while not holds():
            if self.loop.time() - began_s >= within_s:
                return None
            self.run(STEP_S)
        return self.loop.time() - began_s

    def close(self) -> None:
        """Kill all programs, and delete the folders of the hosts."""
        if self.loop.is_closed():
            return
        for host in self.hosts.values():
            host.kill()
        try:
            self._await_closers()
        finally:
            self._discard()

    def _await_closers(self) -> None:
        """Let the killed programs that close asynchronously continue, without a network."""

        async def finish(closing: Awaitable[object]) -> None:
            with contextlib.suppress(Exception):
                await closing

        if not self._closing:
            return
        self.network.heal()
        self.network.usual.refuses = True
        tasks = []
        for life, closing in self._closing:
            life.is_dead = False
            life.held = life.skipped
            life.skipped = []
            self.loop.resume(life)
            context = contextvars.copy_context()
            context.run(LIFE.set, life)
            tasks.append(self.loop.create_task(finish(closing), context=context))
        self.loop.run_until_complete(asyncio.wait(tasks, timeout=CLOSING_S))
        for life, _ in self._closing:
            life.is_dead = True

    def _discard(self) -> None:
        for life in self._buried:
            for task in life.tasks:
                task._log_destroy_pending = False  # type: ignore[attr-defined]  # typeshed lacks it
                coroutine = task.get_coro()
                # Errors in clean-up code do not matter once the world has ended.
                with contextlib.suppress(BaseException):
                    if coroutine is not None:
                        coroutine.close()
        self.loop.close()
        self._clean()

    def bury(self, life: Life) -> None:
        """Disconnect a killed program from the network and the event loop.

        Its tasks stay suspended until the world is closed, because their `finally` blocks must not
        run.
        """
        # A paused program and paused tasks are already counted.
        self.loop.silent += 1 - life.is_paused - len(life.still)
        life.is_paused = False
        life.still.clear()
        life.skipped += life.held
        life.held.clear()
        self._buried.append(life)
        self.network.leave(life)
        self.loop.end(life)
        for close in life.closers:
            with contextlib.suppress(Exception):
                result = close()
                if inspect.isawaitable(result):
                    self._closing.append((life, result))

    def note_end(self, main: asyncio.Task[Any]) -> None:
        """Record the exception that ended a program, if any, for `run` to raise."""
        if not main.cancelled() and (error := main.exception()) is not None:
            self._failures.append(error)

    def _handle_error(self, _loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        error = context.get("exception")
        handle = context.get("handle")
        life = context.get("life")
        if handle is not None:
            life = handle._context.get(LIFE)
        if isinstance(error, Exception) and not self.tolerates(error, life):
            self._failures.append(error)
