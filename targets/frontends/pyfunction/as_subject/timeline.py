"""Runs the user's store or scheduler in virtual time, for the length of one test case."""

from __future__ import annotations

import contextlib
import functools
import inspect
import os
import pathlib
import shutil
import sys
import tempfile
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final, Self

from fuzzfarm.targets.frontends.pyfunction.as_subject.code import Code
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit.world import surroundings

if TYPE_CHECKING:
    from fuzzfarm.targets.toolkit.world.hosts import World

BEGIN_S: Final = 1_700_000_000
UPTIME_S: Final = 5000
"""The first reading of the monotonic clock. Code may take a reading of 0 for a missing one."""


class Timeline:
    """A virtual clock that the standard functions read while this context is entered.

    With `is_asynchronous`, calls run on a simulated event loop, whose timers follow the clock.
    """

    def __init__(
        self, *, begin_s: float = BEGIN_S, seed: int = 0, is_asynchronous: bool = False
    ) -> None:
        self._begin_s, self._seed, self._is_asynchronous = begin_s, seed, is_asynchronous
        self._waited_s = 0.0
        self._world: World | None = None
        self._cleanup = contextlib.ExitStack()
        self._closings: list[Callable[[], object]] = []

    def __enter__(self) -> Self:
        self._cleanup.enter_context(surroundings.simulated(self, self._seed))
        if self._is_asynchronous:
            from fuzzfarm.targets.toolkit.world.hosts import World  # asyncio is slow to import

            self._world = self._cleanup.enter_context(World(self._seed))
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        earlier = kind or sys.exception()  # a machine's teardown leaves this context by itself
        first: Exception | None = None
        with self._cleanup:
            while self._closings:
                try:
                    self._closings.pop()()
                except Exception as error:  # the other subjects must be closed too
                    first = first or error
        if first is not None and earlier is None:
            raise first

    def before_exit(self, close: Callable[[], object]) -> None:
        """Call a function at the end, still in virtual time. Its error hides no earlier one."""
        self._closings.append(close)

    def new_folder(self) -> pathlib.Path:
        """Return an empty folder that is removed at the end."""
        folder = tempfile.mkdtemp(dir=_scratch(os.getpid()))
        self._cleanup.callback(shutil.rmtree, folder, ignore_errors=True)
        return pathlib.Path(folder)

    @property
    def elapsed_s(self) -> float:
        """The virtual seconds since the beginning."""
        return self._waited_s if self._world is None else self._world.loop.time()

    def time(self) -> float:
        """Return the seconds since 1970."""
        return self._begin_s + self.elapsed_s

    def monotonic(self) -> float:
        """Return the reading of the monotonic clock."""
        return UPTIME_S + self.elapsed_s

    def wait(self, seconds: float) -> None:
        """Advance the clock. The tasks and timers of asynchronous code run meanwhile."""
        if self._world is None:
            self._waited_s += seconds
        else:
            self._world.run(seconds)

    def run(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Call a function, inside the event loop if there is one, and return its awaited result."""
        if self._world is None:
            return function(*arguments)

        async def awaited() -> Any:
            result = function(*arguments)
            return await result if inspect.isawaitable(result) else result

        return self._world.loop.run_until_complete(awaited())


@functools.cache
def _scratch(_process: int) -> pathlib.Path:
    """Return the folder for this process's subjects. It is removed even after a kill."""
    return own_folder("fuzzfarm-subject-")


def imported(record: Mapping[str, Any]) -> Code:
    """Import the user's code so that it reads a virtual clock, even one that it binds at once."""
    surroundings.install()
    code = Code(record)
    surroundings.install(code.modules)
    return code
