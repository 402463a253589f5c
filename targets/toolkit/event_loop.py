"""The one event loop on which a process awaits its asynchronous checks, adapters and rules.

Objects that an adapter makes are bound to this loop, so it has to outlive every execution: one
that fails, one that is interrupted as a hang, and the fork that starts a worker.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import os
import selectors
import types
import weakref
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, Final, cast

CANCEL_S: Final = 0.1
"""The wall-clock seconds that leftover tasks get to react to their cancellation."""

_in_adapter: Final = contextvars.ContextVar("in_adapter", default=False)
"""Whether an adapter started the running code, directly or through tasks and callbacks."""


class _Loop(asyncio.SelectorEventLoop):
    """An event loop that survives a fork and propagates an interruption from any task or
    callback."""

    def __init__(self) -> None:
        # With epoll, all forks would share one set of watched descriptors in the kernel.
        super().__init__(selectors.PollSelector())
        self.pid = os.getpid()
        self.spared = weakref.WeakSet[asyncio.Task[Any]]()
        """The tasks of adapters, which are not cancelled."""
        self._interruption: BaseException | None = None

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        """Return a new task. A task that an adapter starts is exempt from cancellation."""
        task: asyncio.Task[Any] = super().create_task(coro, **options)
        if _in_adapter.get():
            self.spared.add(task)
        task.add_done_callback(self._note_end)
        return task

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Report an error of a callback as usual, unless it is an interruption."""
        error = context.get("exception")
        if not _is_interruption(error):
            super().call_exception_handler(context)
        elif "handle" in context:
            self._interrupt(error)

    def adopt(self) -> None:
        """Give this fork its own wake-up socket, or other forks would consume its wake-ups."""
        private: Any = self
        private._close_self_pipe()
        private._make_self_pipe()
        self.pid = os.getpid()

    def run_until(self, is_over: Callable[[], bool]) -> None:
        """Run the loop until it stops and `is_over()` is true. Re-raise any interruption."""
        while not is_over():
            self.run_forever()
            error, self._interruption = self._interruption, None
            if error is not None:
                raise error

    def _note_end(self, task: asyncio.Task[Any]) -> None:
        # `task.exception()` would mark an ordinary error as retrieved, and so hide it.
        error = getattr(task, "_exception", None)
        if _is_interruption(error):
            self._interrupt(error)

    def _interrupt(self, error: BaseException | None) -> None:
        if error is not None and not hasattr(error, "_has_interrupted"):
            # Every task that awaits this task raises the same error.
            vars(error)["_has_interrupted"] = True
            self._interruption = self._interruption or error
            self.stop()


_loop: _Loop | None = None


def run_check(awaitable: Awaitable[Any]) -> Any:
    """Await the result of a check, cancel the tasks that the check left running, and return it."""
    try:
        return run_step(awaitable)
    finally:
        cancel_leftovers()


def run_adapter(awaitable: Awaitable[Any]) -> Any:
    """Return the result of an adapter. Its tasks, and the tasks that they start, keep running."""
    token = _in_adapter.set(True)
    try:
        return run_step(awaitable)
    finally:
        _in_adapter.reset(token)


def run_step(awaitable: Awaitable[Any]) -> Any:
    """Return the result of an awaitable, and leave its tasks running.

    If the loop is already running, return the awaitable itself: the caller is then a coroutine that
    awaits it.
    """
    loop = _current()
    if loop.is_running():
        return awaitable
    if isinstance(awaitable, asyncio.Future) and awaitable.get_loop() is not loop:
        return awaitable.get_loop().run_until_complete(awaitable)
    task = asyncio.ensure_future(awaitable, loop=loop)
    task.add_done_callback(lambda _: loop.stop())
    try:
        loop.run_until(task.done)
    except BaseException as error:  # for a hang, the traceback must show where the check is waiting
        vars(error)["_has_interrupted"] = True
        if not task.done():
            error.__traceback__ = _through(task, error.__traceback__)
        task.add_done_callback(_forget)
        raise
    return task.result()


def cancel_leftovers() -> None:
    """Cancel the tasks that an execution left running, as `asyncio.run` does."""
    loop = _loop
    if loop is None or loop.is_running() or loop.is_closed():
        return
    if not (tasks := _leftovers(loop)):
        return
    loop = _current()
    deadline = loop.time() + CANCEL_S
    timer = loop.call_at(deadline, loop.stop)
    try:
        while tasks and loop.time() < deadline:  # a task may start others while it ends
            _cancel(loop, tasks, deadline)
            tasks = _leftovers(loop)
    finally:
        timer.cancel()
        if tasks := _leftovers(loop):
            _give_up(loop, tasks)


def _current() -> _Loop:
    global _loop  # noqa: PLW0603 - there is one loop in a process
    if _loop is None or _loop.is_closed():
        _loop = _Loop()
        asyncio.set_event_loop(_loop)
    elif _loop.pid != os.getpid():
        _loop.adopt()
        asyncio.set_event_loop(_loop)
    return _loop


def _leftovers(loop: _Loop) -> list[asyncio.Task[Any]]:
    return [task for task in asyncio.all_tasks(loop) if task not in loop.spared]


def _cancel(loop: _Loop, tasks: list[asyncio.Task[Any]], deadline: float) -> None:
    for task in tasks:
        task.cancel()
        task.add_done_callback(lambda _: loop.stop())
    loop.run_until(lambda: loop.time() >= deadline or all(task.done() for task in tasks))


def _give_up(loop: _Loop, tasks: list[asyncio.Task[Any]]) -> None:
    """End tasks that ignore their cancellation, or that lost their wake-up in an interruption."""
    for task in tasks:
        task.add_done_callback(_forget)
        # The coroutine's clean-up may fail, because it cannot await anything.
        with contextlib.suppress(Exception):
            cast("Any", task.get_coro()).close()
        task.cancel()  # its next step finds the coroutine closed, and ends the task
    loop.stop()
    loop.run_forever()  # one iteration
    for task in tasks:
        asyncio.Future.cancel(task)  # for tasks that will never take another step


def _forget(task: asyncio.Future[Any]) -> None:
    """Mark a task's error as retrieved, so that it is not blamed on a later input."""
    if not task.cancelled():
        task.exception()


def _is_interruption(error: object) -> bool:
    """Return whether an error, such as a hang, must end the execution.

    asyncio would otherwise store or log such an error instead of propagating it.
    """
    usual = (Exception, asyncio.CancelledError, GeneratorExit, SystemExit, KeyboardInterrupt)
    return isinstance(error, BaseException) and not isinstance(error, usual)


def _through(task: object, trace: types.TracebackType | None) -> types.TracebackType | None:
    """Return the traceback with the task's suspended calls inserted before the loop's frames."""
    inner = trace.tb_next if trace else None
    for frame in reversed(list(_waiting_calls(task))):
        inner = types.TracebackType(inner, frame, max(frame.f_lasti, 0), frame.f_lineno or 0)
    return trace and types.TracebackType(inner, trace.tb_frame, trace.tb_lasti, trace.tb_lineno)


def _waiting_calls(task: object) -> Iterator[types.FrameType]:
    call = task.get_coro() if isinstance(task, asyncio.Task) else None
    while frame := getattr(call, "cr_frame", None):
        yield frame
        call = getattr(call, "cr_await", None)
