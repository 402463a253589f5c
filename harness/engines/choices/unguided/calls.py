"""Takes over the calls of `@given` functions by wrapping the public decorator `given`.

The wrappers are on the stack of every test case. They belong to the harness, whose frames are never
part of a crash ID.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import inspect
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

import hypothesis
import hypothesis.stateful
from hypothesis import HealthCheck, Phase, example, given, reproduce_failure, seed, settings

from fuzzfarm.harness.workers.instrumentation.changed_statements import Watching
from fuzzfarm.targets.frontends.pytest.calls import Call, Calls, Interceptor
from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection
from fuzzfarm.targets.support.unpatched import Patches

_take: Callable[[GivenCall], Any] | None = None
"""The function that receives each call of a wrapped `@given` function."""
GIVEN: Final[Callable[..., Any]] = given
"""Hypothesis's own decorator, which `wrap_given` replaces."""


@dataclasses.dataclass(frozen=True, slots=True)
class GivenCall:
    """A call of a `@given` function, which can be repeated with other settings."""

    function: Any
    """The function that `given` returned."""
    decorator: Callable[[Any], Any]
    """The result of `given(...)`, which holds the strategies."""
    arguments: tuple[Any, ...]
    named: Mapping[str, Any]

    @property
    def test(self) -> Any:
        """The test's body. Plugins for asynchronous tests replace it."""
        return self.function.hypothesis.inner_test

    @property
    def settings(self) -> settings | None:
        """The test's own settings. They are found by type, as their attribute is private."""
        found = (it for it in vars(self.function).values() if isinstance(it, settings))
        return next(found, None)

    @property
    def has_examples(self) -> bool:
        """Whether the function has explicit examples."""
        return any(map(vars(self.function).get, _marks_of_example()))

    def run_as_usual(self) -> Any:
        """Make the call as the test did."""
        return self.function(*self.arguments, **self.named)

    def run(self, body: Callable[..., None], number: int, **options: Any) -> None:
        """Make the call with another body, a seed and further settings.

        Hypothesis cannot change the settings of a test, so this creates a new one.
        """
        test, marks = self.test, _marks()

        @functools.wraps(test, updated=())
        def wrapper(*arguments: Any, **named: Any) -> None:
            body(*arguments, **named)

        vars(wrapper).update({key: it for key, it in vars(test).items() if key not in marks})
        chosen = settings(
            self.settings,
            deadline=None,
            derandomize=False,
            print_blob=False,
            report_multiple_bugs=False,
            suppress_health_check=_health_checks(),
            **options,
        )
        fresh = chosen(seed(number)(self.decorator(wrapper)))
        # This adds what later decorators have set, such as the explicit examples.
        vars(fresh).update(vars(self.function) | vars(fresh))
        with Watching():  # strategies may call the code under test, too
            fresh(*self.arguments, **self.named)


@functools.cache
def _health_checks() -> list[HealthCheck]:
    return list(HealthCheck)


def _attributes(*decorators: Callable[[Any], Any]) -> frozenset[str]:
    """Return the names of the attributes that these decorators add to a function."""

    def probe() -> None:
        """Receive the attributes."""

    for decorate in decorators:
        decorate(probe)
    return frozenset(vars(probe))


@functools.cache
def _marks_of_example() -> frozenset[str]:
    return _attributes(example(0))


@functools.cache
def _marks() -> frozenset[str]:
    return _attributes(example(0), settings(), seed(0), reproduce_failure("", b""))


@functools.wraps(given)
def _given(*strategies: Any, **named_strategies: Any) -> Callable[[Any], Any]:
    decorator: Callable[[Any], Any] = GIVEN(*strategies, **named_strategies)

    def decorate(test: Any) -> Any:
        function: Any = decorator(test)
        # `find` and `example()` use `given`, too. A function without a body was used wrongly.
        if inspection.is_internal_test(test) or not hasattr(function, "hypothesis"):
            return function

        @functools.wraps(function, updated=())
        def outer(*arguments: Any, **named: Any) -> Any:
            call = GivenCall(function, decorator, arguments, named)
            return call.run_as_usual() if _take is None else _take(call)

        function.__signature__ = inspect.signature(function)
        # Other decorators and plugins set attributes that Hypothesis reads from its own function.
        outer.__dict__ = function.__dict__
        return outer

    return decorate


def wrap_given() -> None:
    """Wrap `given` in all of Hypothesis's modules. This affects functions decorated later."""
    for name, module in list(sys.modules.items()):
        if name.partition(".")[0] == hypothesis.__name__ and vars(module).get("given") is GIVEN:
            vars(module)["given"] = _given


@contextlib.contextmanager
def _taken_by(take: Callable[[GivenCall], Any] | None) -> Iterator[None]:
    global _take  # noqa: PLW0603 - the wrappers of all functions share one receiver
    before, _take = _take, take
    try:
        yield
    finally:
        _take = before


def call_of(test: Callable[[], object]) -> GivenCall:
    """Return the call that `test` makes of a `@given` function, without running test cases."""
    calls: list[GivenCall] = []
    with _taken_by(calls.append):
        test()
    return calls[0]


class PublicInterceptor(Interceptor):
    """An interceptor that uses no private name. The `state` of its calls is a `GivenCall`."""

    def __init__(self, patches: Patches) -> None:
        super().__init__(patches)
        wrap_given()

    def install(self) -> None:
        """Route the calls of all `@given` functions through this object."""
        global _take  # noqa: PLW0603 - the wrappers of all functions share one receiver
        _take = self._take

    def _take(self, call: GivenCall) -> Any:
        calls = self.calls
        if calls is None or inspect.iscoroutinefunction(call.test):
            return call.run_as_usual()
        if calls.is_plain and threading.current_thread() is not threading.main_thread():
            calls.in_thread = True  # only the main thread can be interrupted when it hangs
            return call.run_as_usual()
        calls.add(call)
        self.calls = None
        try:
            self._run(calls, call)
        except BaseException:
            calls.raised.append(calls.labels[-1])
            raise
        finally:
            self.calls = calls
        return None

    def _run(self, calls: Calls, call: GivenCall) -> None:
        def run_as_usual() -> None:
            with self._patches.applied():
                call.run_as_usual()

        label, own = calls.labels[-1], call.settings
        phases = set(Phase if own is None else own.phases)
        if call.has_examples and Phase.explicit in phases and calls.explicit(label):
            call.run(call.test, 0, phases=[Phase.explicit], database=None)
        if not phases & {Phase.reuse, Phase.generate}:
            call.run_as_usual()
            return
        with self._patches:
            calls.body(Call(label, call, run_as_usual))


def given_call(call: Call) -> GivenCall:
    """Return the `GivenCall` of a call that either interceptor has taken."""
    if isinstance(call.state, GivenCall):
        return call.state
    # The worker has given up guidance after the suite was collected.
    from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import parts_of

    parts = parts_of(call.state)
    return GivenCall(parts.function, GIVEN(**parts.strategies), parts.arguments, parts.named)
