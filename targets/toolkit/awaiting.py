"""Calls checks, adapters and rules, and awaits those that are asynchronous.

Whether a function is asynchronous shows only in its result, because a decorator can hide it. The
event loop is in `event_loop`, which is imported on first use: asyncio is slow to import.
"""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError

_LOOP: Final = "fuzzfarm.targets.toolkit.event_loop"
_PLAIN: Final = frozenset((bool, int, float, str, bytes, tuple, list, dict))
"""The most common result types. They skip the test for an awaitable, which takes a microsecond."""


def checking(check: Callable[[Any, Any], object], where: str) -> Callable[[Any, Any], object]:
    """Return a function that runs a check to its end, whether or not it is asynchronous.

    Raise FarmError, beginning with `where`, if the check is a generator.
    """
    _prepare(check, where)

    def run(value: Any, subject: Any) -> object:
        result = check(value, subject)
        if result is None or type(result) in _PLAIN:
            return result
        if inspect.isawaitable(result):
            from fuzzfarm.targets.toolkit import event_loop

            result = event_loop.run_check(result)
        return _unless_generator(result, where)

    return run


def made(result: Any) -> Any:
    """Return an adapter's result, awaited if necessary.

    Tasks that the adapter starts keep running.
    """
    if not inspect.isawaitable(result):
        return result
    from fuzzfarm.targets.toolkit import event_loop

    return event_loop.run_adapter(result)


def await_steps(machine: Any, where: str) -> None:
    """Wrap the rules, invariants and teardown of a state machine class so that they are awaited.

    Tasks last from one step to the next, and are cancelled after the teardown. Raise FarmError,
    with a message that begins with `where`, if a step is a generator.
    """
    from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection

    if not isinstance(machine, type) or "steps_are_awaited" in vars(machine):
        return
    for step in inspection.steps_of(machine):
        # A step with a target bundle may return a generator as a value for that bundle. Hypothesis
        # rejects any result of the other steps.
        has_bundle = bool(getattr(step, "targets", ()))
        function = _stepping(step.function, f"{where}: {step.function.__name__}", has_bundle)
        object.__setattr__(step, "function", function)  # an invariant is a frozen dataclass
    known: Any = machine
    known.teardown = _tearing_down(_stepping(known.teardown, f"{where}: teardown", False))
    known.steps_are_awaited = True


def _stepping(function: Callable[..., Any], where: str, has_bundle: bool) -> Callable[..., Any]:
    if getattr(function, "is_awaited_step", False):  # machines share the steps that they inherit
        return function
    if not has_bundle:
        _prepare(function, where)

    @functools.wraps(function)
    def step(*arguments: Any, **named: Any) -> Any:
        result = function(*arguments, **named)
        if result is None:
            return None
        # A bundle may hold futures or clients on purpose; a coroutine is the step's own body.
        if inspect.iscoroutine(result) or (not has_bundle and inspect.isawaitable(result)):
            from fuzzfarm.targets.toolkit import event_loop

            result = event_loop.run_step(result)
        return result if has_bundle else _unless_generator(result, where)

    vars(step)["is_awaited_step"] = True
    return step


def _tearing_down(teardown: Callable[[Any], Any]) -> Callable[[Any], Any]:
    def tear_down(machine: Any) -> Any:
        try:
            return teardown(machine)
        finally:
            if loops := sys.modules.get(_LOOP):
                loops.cancel_leftovers()

    return tear_down


def _prepare(function: object, where: str) -> None:
    """Reject a generator function. For a coroutine function, import the event loop right away."""
    while isinstance(function, functools.partial):
        function = function.func
    for one in (function, type(function).__call__):
        if inspect.isgeneratorfunction(one) or inspect.isasyncgenfunction(one):
            raise _generator_error(where)
        if inspect.iscoroutinefunction(one):
            __import__(_LOOP)


def _unless_generator(result: object, where: str) -> object:
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise _generator_error(where)
    return result


def _generator_error(where: str) -> FarmError:
    return FarmError(
        f"{where} returns a generator, whose code would never run: remove the `yield`, or iterate "
        "over the generator in a plain or async function"
    )
