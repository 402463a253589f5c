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
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final, Self

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.program_code import code_of
from fuzzfarm.targets.support.temporary_folders import own_folder
from fuzzfarm.targets.toolkit.world import other_threads, surroundings
from fuzzfarm.targets.toolkit.world.thread_timers import ThreadTimers

if TYPE_CHECKING:
    from fuzzfarm.targets.toolkit.world.hosts import World

BEGIN_S: Final = 1_700_000_000
UPTIME_S: Final = 5000
"""The first reading of the monotonic clock. Code may take a reading of 0 for a missing one."""


class Timeline:
    """A virtual clock that the standard functions read while this context is entered.

    With `is_asynchronous`, calls run on a simulated event loop, whose timers follow the clock.
    With `has_threads`, so do the timed waits of the threads that those calls start.
    `parks_threads` instead leaves those threads asleep, and ends them with the context.
    """

    def __init__(
        self,
        *,
        begin_s: float = BEGIN_S,
        seed: int = 0,
        is_asynchronous: bool = False,
        has_threads: bool = False,
        parks_threads: bool = False,
    ) -> None:
        self._begin_s = begin_s
        self._seed = seed
        self._is_asynchronous = is_asynchronous
        self._waited_s = 0.0
        self._world: World | None = None
        self._cleanup = contextlib.ExitStack()
        self._closings: list[Callable[[], object]] = []
        self._threads = ThreadTimers(_ThreadClock(self)) if has_threads or parks_threads else None
        self._wakes_threads = has_threads
        self._loop_timers = 0

    def __enter__(self) -> Self:
        self._cleanup.enter_context(surroundings.simulated(self, self._seed, self._sleep))
        if self._is_asynchronous:
            from fuzzfarm.targets.toolkit.world.hosts import World  # asyncio is slow to import

            self._world = self._cleanup.enter_context(World(self._seed))
            self._count_timers(self._world.loop)
        if self._threads is not None:
            self._cleanup.enter_context(self._threads)
        return self

    def _count_timers(self, loop: Any) -> None:
        usual = loop.call_at

        def call_at(*arguments: object, **keywords: object) -> object:
            self._loop_timers += 1
            return usual(*arguments, **keywords)

        loop.call_at = call_at
        self._cleanup.callback(delattr, loop, "call_at")

    def _sleep(self, seconds: float) -> bool:
        if self._threads is None or not self._threads.sleeps_virtually:
            return False
        self._threads.sleep(seconds)
        return True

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
        folder = tempfile.mkdtemp(dir=scratch_folder())
        self._cleanup.callback(shutil.rmtree, folder, ignore_errors=True)
        return pathlib.Path(folder)

    @property
    def elapsed_s(self) -> float:
        """The virtual seconds since the beginning."""
        return self._waited_s if self._world is None else self._world.loop.time()

    @property
    def timer_count(self) -> int:
        """The number of timers so far, which measures the work that waiting has caused."""
        return self._loop_timers + self.thread_wakeups

    @property
    def thread_wakeups(self) -> int:
        """The number of deadlines that threads have reached."""
        return 0 if self._threads is None else self._threads.wakeups

    @property
    def has_started_threads(self) -> bool:
        """Whether a call has started a thread. Only a timeline with `has_threads` notices that."""
        return self._threads is not None and self._threads.started > 0

    @property
    def thread_waits(self) -> set[str]:
        """The functions besides `Condition.wait` that threads have used in virtual time."""
        return set() if self._threads is None else self._threads.used

    def time(self) -> float:
        """Return the seconds since 1970."""
        return self._begin_s + self.elapsed_s

    def monotonic(self) -> float:
        """Return the reading of the monotonic clock."""
        return UPTIME_S + self.elapsed_s

    def wait(self, seconds: float) -> None:
        """Advance the clock. Tasks and timers run meanwhile, and their first error is raised."""
        with self._calling():
            if self._world is not None:
                self._world.run(seconds)
            elif self._threads is not None and self._wakes_threads:
                self._threads.run_until(self.elapsed_s + seconds)
            else:
                self._waited_s += seconds
        if self._threads is not None:
            self._threads.raise_error()

    def set_back(self, seconds: float) -> None:
        """Move the wall clock back. The monotonic clock and the timers are not affected."""
        self._begin_s -= seconds

    def skip(self, seconds: float) -> None:
        """Advance the clock without running a timer, as if the process had been suspended."""
        _ThreadClock(self).jump_to(self.elapsed_s + seconds)

    @contextlib.contextmanager
    def _calling(self) -> Iterator[None]:
        if self._threads is None:
            yield
            return
        with self._threads.calling():
            yield
        self._threads.settle()

    def visiting(self) -> contextlib.AbstractContextManager[None]:
        """Return a context in which another thread than the test's may call the subject."""
        if self._threads is None:
            return contextlib.nullcontext()
        return self._threads.visiting()

    def run(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Call a function, inside the event loop if there is one, and return its awaited result."""
        if self._threads is None:  # the usual case saves the cost of a context manager
            return self._run(function, arguments)
        with self._calling():
            return self._run(function, arguments)

    def _run(self, function: Callable[..., Any], arguments: tuple[object, ...]) -> Any:
        if self._world is None:
            return function(*arguments)

        async def awaited() -> Any:
            result = function(*arguments)
            return await result if inspect.isawaitable(result) else result

        return self._world.loop.run_until_complete(awaited())


class _ThreadClock:
    """The view that the timers of threads have of a timeline."""

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline

    def monotonic(self) -> float:
        return self._timeline.elapsed_s

    def jump_to(self, monotonic_s: float) -> None:
        timeline = self._timeline
        later_s = max(monotonic_s, timeline.elapsed_s)
        if timeline._world is None:
            timeline._waited_s = later_s
        else:  # a call that waits for a thread blocks the event loop, whose timers are then late
            loop: Any = timeline._world.loop
            loop._now_s = later_s

    def announce(self, deadline_s: float) -> None:
        world = self._timeline._world
        threads = self._timeline._threads
        if world is not None and threads is not None:
            wake = functools.partial(threads.run_until, deadline_s)
            world.loop.call_soon_threadsafe(lambda: world.loop.call_at(deadline_s, wake))


def scratch_folder() -> pathlib.Path:
    """Return the folder for this process's subjects. It is removed even after a kill."""
    return _scratch(os.getpid())


@functools.cache
def _scratch(_process: int) -> pathlib.Path:
    """Make that folder. The key of the cache gives a fork a folder of its own."""
    return own_folder("fuzzfarm-subject-", in_memory=True)


def imported(record: Mapping[str, Any]) -> Code:
    """Import the user's code so that it reads a virtual clock, even one that it binds at once."""
    surroundings.install()
    other_threads.share_heap()
    code = code_of(record)
    surroundings.install(code.modules)
    return code
