"""Replaces the functions with which Hypothesis runs the test cases of a `@given` call."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple


class Stages(NamedTuple):
    """The functions of a call. The first two take the call's state as their first argument."""

    explicit_examples: Callable[..., Any]
    """The function that runs the `@example`s, and returns their failures."""
    engine: Callable[[Any], None]
    """The function that generates and shrinks test cases. It becomes a method of the state."""
    fail_health_check: Callable[..., None]


def current() -> Stages:
    """Return the functions that Hypothesis uses now."""
    core = _core()
    engine = core.StateForActualGivenExecution.run_engine
    return Stages(core.execute_explicit_examples, engine, core.fail_health_check)


def install(stages: Stages) -> None:
    """Make all later calls use these functions."""
    core = _core()
    core.execute_explicit_examples = stages.explicit_examples
    core.StateForActualGivenExecution.run_engine = stages.engine
    core.fail_health_check = stages.fail_health_check


def mark_as_executed(state: Any) -> None:
    """Keep Hypothesis from treating a call without test cases as skipped."""
    state.ever_executed = True


def _core() -> Any:
    from hypothesis import core

    return core
