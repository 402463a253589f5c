"""Hosts of a world: each runs a program of its own, with a clock, a folder, and mishaps.

```
with World(seed=1) as world:
    a, b = world.host("a"), world.host("b")
    node = a.start(Node, "first argument")     # Node(a, "first argument").run() is the program
    world.run(5.0)                             # five virtual seconds
    world.network.cut([a.address], [b.address])
```
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import os
import pathlib
import random
import shutil
import tempfile
import weakref
from collections.abc import Callable
from typing import Any, Final, Protocol, Self, TypeVar

from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit.world.loop import LIFE, Life, Lives, VirtualLoop
from fuzzfarm.targets.toolkit.world.network import Network

BEGIN_S: Final = 1_700_000_000.0
"""Time that clocks show when a world begins, in seconds since 1970."""
STEP_S: Final = 0.25
"""Virtual seconds between two looks at something that is waited for."""
P = TypeVar("P", bound="Program")


@functools.cache
def _disks(_process: int) -> pathlib.Path:
    """The folder for all worlds of a process; it goes, even if the process is killed."""
    return own_folder("fuzzfarm-world-")


class Program(Protocol):
    """Program of a host."""

    async def run(self) -> object:
        """Serve until it is cancelled, which is a polite end: it may say goodbye."""


class Host:
    """A machine with one program; made by `World.host`."""

    def __init__(self, world: World, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self.skew_s = 0.0
        """Seconds by which its clock is ahead."""
        self.random = random.Random()
        """Chance for its program: the same in every run of the same world."""
        self._world = world
        self._life: Life | None = None
        self._context = contextvars.copy_context()
        self._main: asyncio.Task[Any] | None = None
        self._lives = 0
        self._folder: pathlib.Path | None = None

    @property
    def is_running(self) -> bool:
        """Whether its program runs, if only paused."""
        return self._main is not None and not self._main.done() and not self._is_dead

    @property
    def _is_dead(self) -> bool:
        return self._life is None or self._life.is_dead

    @property
    def folder(self) -> pathlib.Path:
        """Folder of the host, its disk: it outlives programs."""
        if self._folder is None:
            self._folder = self._world.folder / self.name
            self._folder.mkdir()
        return self._folder

    def lose_disk(self) -> None:
        """Let its next life begin with an empty folder."""
        if self._folder is not None:
            shutil.rmtree(self._folder)
            self._folder = None

    def time(self) -> float:
        """Seconds since 1970, as its clock shows them."""
        return BEGIN_S + self._world.loop.time() + self.skew_s

    def monotonic(self) -> float:
        """Seconds of a clock that nobody sets."""
        return self._world.loop.time()

    def start(self, make: Callable[..., P], *arguments: Any, **terms: Any) -> P:
        """Run the program `make(host, …)`, in place of one that has ended; returns it. It is a
        coroutine, or has one named `run`."""
        if self.is_running:
            raise RuntimeError(f"{self.name} runs already: end its program first")
        self._lives += 1
        self.random.seed(f"{self._world.seed}:{self.name}:{self._lives}")
        life = self._life = Life(self.address)
        self._context = contextvars.copy_context()
        self._context.run(LIFE.set, life)
        program: P = self.do(make, self, *arguments, **terms)
        main = program if asyncio.iscoroutine(program) else program.run()
        self._main = self._world.loop.create_task(main, context=self._context)
        self._main.add_done_callback(self._world.note_end)
        return program

    def do(self, action: Callable[..., Any], *arguments: Any, **terms: Any) -> Any:
        """Call something as its program would; returns the result."""
        return self._context.copy().run(lambda: action(*arguments, **terms))

    @property
    def is_paused(self) -> bool:
        """Whether its program stands still."""
        return self._life is not None and self._life.is_paused

    def move(self) -> None:
        """Let its next life have another address."""
        self.address = self._world.new_address()
        self._world.network.names[self.name] = self.address

    def kill(self) -> None:
        """End its program at once: nothing more of it runs."""
        if self._life is not None and not self._life.is_dead:
            self._life.is_dead = True
            self._world.bury(self._life)

    def stop(self, within_s: float = 10.0) -> None:
        """End its program politely, by cancelling it; by force if it takes longer."""
        if self._main is not None and self.is_running:
            self.resume()
            self._main.cancel()
            self._world.waits(self._main.done, within_s)
        self.kill()

    def pause(self) -> None:
        """Let its program stand still, as a machine without a processor does."""
        if self.is_running and self._life is not None and not self._life.is_paused:
            self._life.is_paused = True
            self._world.loop.silent += 1

    def pause_task(self, number: int) -> None:
        """Let one task of its program stand still while the others go on. Tasks are counted from
        the oldest, 0, and behind the last one from the beginning again."""
        life = self._life
        if self.is_running and life is not None:
            context = list(life.tasks.values())[number % len(life.tasks)]
            if id(context) not in life.still:
                life.still[id(context)] = context
                self._world.loop.silent += 1

    def resume(self) -> None:
        """Let its program and all of its tasks go on, with what has become due meanwhile."""
        life = self._life
        if life is not None and (life.is_paused or life.still):
            self._world.loop.silent -= life.is_paused + len(life.still)
            life.is_paused = False
            life.still.clear()
            self._world.loop.resume(life)


class World:
    """Hosts on one network, in virtual time. `seed` decides all that is left to chance."""

    def __init__(self, seed: int = 0) -> None:
        self.seed = seed
        self.loop, self.network = self._make(random.Random(seed))
        self.loop.network = self.network
        self.loop.set_exception_handler(self._hear)
        self.hosts: dict[str, Host] = {}
        self._addresses = 0
        self._buried: list[Life] = []
        self._failures: list[BaseException] = []
        self._folder: pathlib.Path | None = None
        self._clean: Callable[[], object] = lambda: None

    def _make(self, chance: random.Random) -> tuple[Lives, Network]:
        """Event loop and network of a new world."""
        loop = VirtualLoop()
        return loop, Network(loop, chance)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def folder(self) -> pathlib.Path:
        """The folder that holds those of the hosts."""
        if self._folder is None:
            self._folder = pathlib.Path(tempfile.mkdtemp(dir=_disks(os.getpid())))
            self._clean = weakref.finalize(self, shutil.rmtree, self._folder, ignore_errors=True)
        return self._folder

    def host(self, name: str, address: str = "") -> Host:
        """Another host; it may have the address of one whose program has ended."""
        if name in self.hosts:
            raise ValueError(f"there is a host {name!r} already")
        made = Host(self, name, address or self.new_address())
        self.hosts[name] = made
        self.network.names[name] = made.address
        return made

    def new_address(self) -> str:
        """An address that nobody had before."""
        self._addresses += 1
        return f"10.0.{self._addresses >> 8}.{self._addresses & 255}"

    def run(self, seconds: float) -> None:
        """Let so much time pass. What a program did not catch is raised here."""
        self.loop.run_until_complete(asyncio.sleep(seconds))
        if self._failures:
            raise self._failures.pop(0)

    def waits(self, holds: Callable[[], bool], within_s: float) -> float | None:
        """Let time pass until something holds; the seconds that it took, None if it did not
        within so many."""
        began_s = self.loop.time()
        while not holds():
            if self.loop.time() - began_s >= within_s:
                return None
            self.run(STEP_S)
        return self.loop.time() - began_s

    def close(self) -> None:
        """End all programs, and remove what they wrote."""
        if self.loop.is_closed():
            return
        for host in self.hosts.values():
            host.kill()
        for life in self._buried:
            for task in life.tasks:
                task._log_destroy_pending = False  # type: ignore[attr-defined]  # typeshed lacks it
                coroutine = task.get_coro()
                with contextlib.suppress(BaseException):  # whatever it does, it is too late
                    if coroutine is not None:
                        coroutine.close()
        self.loop.close()
        self._clean()

    def bury(self, life: Life) -> None:
        """Take a life that ended off the network; its tasks stay as they are until the world
        ends, as their `finally` must not run."""
        self.loop.silent += 1 - life.is_paused - len(life.still)  # those are counted already
        life.is_paused = False
        life.still.clear()
        life.held.clear()
        self._buried.append(life)
        self.network.leave(life)
        self.loop.end(life)

    def note_end(self, main: asyncio.Task[Any]) -> None:
        """Keep the error that a program ended with."""
        if not main.cancelled() and (error := main.exception()) is not None:
            self._failures.append(error)

    def _hear(self, _loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        error = context.get("exception")
        if isinstance(error, Exception):
            self._failures.append(error)
