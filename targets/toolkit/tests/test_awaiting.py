"""One event loop awaits all checks of a process, and outlives errors, interruptions and forks."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import signal
import traceback
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from hypothesis import settings, stateful

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import awaiting, event_loop


class Interrupted(BaseException):
    """A stand-in for the hang that a signal handler raises."""


def interrupt(*_: object) -> None:
    raise Interrupted


@pytest.fixture(autouse=True)
def own_loop() -> Iterator[None]:
    """Close the loop afterwards, so that other tests do not inherit it."""
    yield
    running_loop().close()
    asyncio.set_event_loop(None)


def run(check: Callable[[], Any]) -> Any:
    return awaiting.checking(lambda _data, _subject: check(), "check")(b"", None)


def running_loop() -> asyncio.AbstractEventLoop:
    async def look() -> asyncio.AbstractEventLoop:
        return asyncio.get_running_loop()

    loop: asyncio.AbstractEventLoop = run(look)
    return loop


def test_tasks_that_a_check_leaves_behind_end(monkeypatch: pytest.MonkeyPatch) -> None:
    """That includes a task that ignores its cancellation."""
    monkeypatch.setattr(event_loop, "CANCEL_S", 0.001)
    tasks = []

    async def stubborn() -> None:
        while True:
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Event().wait()

    async def check() -> None:
        tasks.extend(map(asyncio.create_task, (asyncio.Event().wait(), stubborn())))

    for _ in range(5):
        run(check)
    assert not asyncio.all_tasks(running_loop())
    assert [task.done() for task in tasks] == [True] * 10


def test_a_server_of_the_adapter_serves_all_executions_and_forks() -> None:
    """The task for a connection is started during an execution, but by the adapter's server."""

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer):
            while line := await reader.readline():
                writer.write(line)

    server = awaiting.made(asyncio.start_server(echo, "127.0.0.1", 0))
    reader, writer = run(lambda: asyncio.open_connection(*server.sockets[0].getsockname()))

    async def ask() -> bytes:
        writer.write(b"again\n")
        line: bytes = await asyncio.wait_for(reader.readline(), 60)
        return line

    assert [run(ask), run(ask)] == [b"again\n"] * 2
    if (pid := os.fork()) == 0:
        try:
            answers = run(ask), run(lambda: asyncio.to_thread(int, "7"))
            run(writer.close)  # with epoll, the parent would stop watching it, too
            os._exit(answers != (b"again\n", 7))
        finally:
            os._exit(2)
    assert os.waitpid(pid, 0)[1] == 0
    assert run(ask) == b"again\n"
    writer.close()
    server.close()
    handlers = asyncio.all_tasks(server.get_loop())
    run(lambda: asyncio.wait(handlers))


async def in_callback() -> None:
    asyncio.get_running_loop().call_soon(interrupt)
    await asyncio.Event().wait()


async def in_other_task() -> None:
    async def other() -> None:
        interrupt()

    task = asyncio.create_task(other())
    await asyncio.Event().wait()
    await task


async def while_waiting() -> None:
    signal.setitimer(signal.ITIMER_REAL, 0.01)
    await asyncio.Event().wait()


@pytest.mark.parametrize("check", [in_callback, in_other_task, while_waiting])
def test_an_interruption_ends_the_execution_but_not_the_loop(check: Callable[[], Any]) -> None:
    """asyncio would swallow the first two. The traceback shows where the check stood."""
    loop, before = running_loop(), signal.signal(signal.SIGALRM, interrupt)
    try:
        with pytest.raises(Interrupted) as caught:
            run(check)
    finally:
        signal.signal(signal.SIGALRM, before)
    assert check.__name__ in [call.name for call in traceback.extract_tb(caught.tb)]
    assert running_loop() is loop
    assert not asyncio.all_tasks(loop)


def test_a_task_whose_next_step_is_lost_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    """An interruption may land after the loop has taken a step from its queue."""
    monkeypatch.setattr(event_loop, "CANCEL_S", 0.001)
    tasks = []

    async def check() -> None:
        tasks.append(asyncio.create_task(asyncio.Event().wait()))
        vars(asyncio.get_running_loop())["_ready"].pop()

    run(check)
    assert tasks[0].cancelled()


def generator(*_: object) -> Iterator[None]:
    yield


async def async_generator(*_: object) -> Any:
    yield


class Yielding:
    """A callable object that is a generator."""

    __call__ = generator


@pytest.mark.parametrize(
    "check",
    [generator, async_generator, functools.partial(generator), Yielding(), lambda *_: generator()],
)
def test_a_generator_is_rejected(check: Callable[..., object]) -> None:
    """One that a plain function hides is rejected on its first call."""
    with pytest.raises(FarmError, match=r"^mine:read returns a generator"):
        awaiting.checking(check, "mine:read")(b"", None)


def test_tasks_of_a_machine_last_for_one_test_case() -> None:
    """Initializers, rules, invariants and the teardown are awaited, and bundles get the results."""
    tasks, seen = [], set()

    class Steps(stateful.RuleBasedStateMachine):
        names = stateful.Bundle[Any]("names")

        @stateful.initialize(target=names)
        async def begin(self) -> str:
            tasks.append(asyncio.create_task(asyncio.Event().wait()))
            return "name"

        @stateful.rule(name=names)
        async def use(self, name: str) -> None:
            seen.add(name)

        @stateful.invariant()
        async def only_the_newest_task_runs(self) -> None:
            assert [task for task in tasks if not task.done()] == tasks[-1:]
            seen.add("invariant")

        async def teardown(self) -> None:  # type: ignore[override]  # the farm awaits it
            seen.add("teardown")

    awaiting.await_steps(Steps, "machine")
    few = settings(max_examples=3, stateful_step_count=4, deadline=None, database=None)
    stateful.run_state_machine_as_test(Steps, settings=few)
    assert seen == {"name", "invariant", "teardown"}
    assert all(task.cancelled() for task in tasks)
