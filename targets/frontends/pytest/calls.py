"""Takes over where Hypothesis would start its engine for a `@given` function.

A decorated test makes one such call. A plain test may make several, and each has a label.
Functions that are called from a fixture or from inside a test case keep Hypothesis's own engine.
"""

from __future__ import annotations

import collections
import dataclasses
import functools
import threading
import traceback
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection, interception
from fuzzfarm.targets.support.unpatched import Patches

_MAX_LINKS: Final = 50


@dataclasses.dataclass(frozen=True, slots=True)
class Call:
    """A call of a `@given` function, at the point where its test cases would run."""

    label: str
    """The function's name, with `#2` and so on for repeated names; empty in a decorated test."""
    state: Any
    """Hypothesis's state of the call, or a `GivenCall` in a run without guidance."""
    run_as_usual: Callable[[], None]
    """A function that runs the call with Hypothesis's own engine."""


Body = Callable[[Call], None]
"""A function that runs the test cases of a call. Its exceptions propagate from that call."""


@dataclasses.dataclass(slots=True)
class Calls:
    """The calls of `@given` functions during one run of a test."""

    body: Body
    explicit: Callable[[str], bool]
    """A function that takes a call's label and returns whether to run its explicit examples."""
    is_plain: bool
    on_call: Callable[[str, Any], None] | None = None
    """A function that receives the label and the state of each call before its examples run."""
    labels: list[str] = dataclasses.field(default_factory=list)
    raised: list[str] = dataclasses.field(default_factory=list)
    in_thread: bool = False
    """Whether a call was left to Hypothesis because it was not made in the main thread."""
    _counts: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)

    def add(self, state: Any) -> None:
        """Give a new call its label."""
        name = str(state.test.__name__)
        self._counts[name] += 1
        count = self._counts[name]
        self.labels.append("" if not self.is_plain else name if count == 1 else f"{name}#{count}")
        if self.on_call is not None:
            self.on_call(self.labels[-1], state)

    def escaped(self, error: BaseException | None) -> str | None:
        """Return the label of the call whose failure ended the test with this error, if any."""
        links = [] if error is None or not self.raised else [error]
        for link in links:
            frames = (frame for frame, _ in traceback.walk_tb(link.__traceback__))
            if any(map(inspection.runs_given_function, frames)):
                return self.raised[-1]
            members = link.exceptions if isinstance(link, BaseExceptionGroup) else ()
            if len(links) < _MAX_LINKS:
                links += [it for it in (link.__cause__, link.__context__, *members) if it]
        return None


class Interceptor:
    """Replaces Hypothesis's engine in this process. `calls` is set while a test function runs."""

    def __init__(self, patches: Patches) -> None:
        self.calls: Calls | None = None
        self._patches = patches
        self._state: Any = None
        self._usual: interception.Stages | None = None

    def install(self) -> None:
        """Patch Hypothesis to route its engine and its explicit examples through this object."""
        usual = self._usual = interception.current()
        ours = interception.Stages(
            explicit_examples=functools.partial(self._explicit, usual.explicit_examples),
            engine=lambda state: self._engine(usual.engine, state),
            fail_health_check=functools.partial(_health_check, usual.fail_health_check),
        )
        interception.install(ours)

    def close(self) -> None:
        """Undo `install`."""
        if self._usual is not None:
            interception.install(self._usual)

    def _explicit(self, usual: Callable[..., Iterator[Any]], state: Any, *more: Any) -> list[Any]:
        """Record a call, and return the failures of its explicit examples, which run first."""
        calls = self.calls
        if calls is None or inspection.is_internal_test(state.test):
            return list(usual(state, *more))
        state.settings = _untimed(state.settings)
        if calls.is_plain and threading.current_thread() is not threading.main_thread():
            calls.in_thread = True  # only the main thread can be interrupted when it hangs
            return list(usual(state, *more))
        calls.add(state)
        self._state, self.calls = state, None
        try:
            failures = list(usual(state, *more)) if calls.explicit(calls.labels[-1]) else []
        finally:
            self.calls = calls
        if failures:
            calls.raised.append(calls.labels[-1])
        return failures

    def _engine(self, usual: Callable[[Any], None], state: Any) -> None:
        calls = self.calls
        if calls is None or state is not self._state:
            usual(state)
            return

        def run_as_usual() -> None:
            with self._patches.applied():
                usual(state)

        self._state = self.calls = None
        interception.mark_as_executed(state)
        try:
            with self._patches:
                calls.body(Call(calls.labels[-1], state, run_as_usual))
        except BaseException:  # record the failure, then let the test see it
            calls.raised.append(calls.labels[-1])
            raise
        finally:
            self.calls = calls


def _untimed(settings: Any) -> Any:
    """Return settings without time limits, which mean little for instrumented code."""
    from hypothesis import HealthCheck, Phase
    from hypothesis import settings as make

    suppressed = {*settings.suppress_health_check, HealthCheck.too_slow}
    # Slow, and its output is unused.
    phases = [it for it in settings.phases if it is not Phase.explain]
    return make(settings, deadline=None, suppress_health_check=suppressed, phases=phases)


def _health_check(usual: Callable[..., None], settings: Any, message: str, label: Any) -> None:
    """Report a failed health check, except `differing_executors`.

    That check would reject the new instance of the test's class in each time slice.
    """
    if label.name != "differing_executors":
        usual(settings, message, label)
