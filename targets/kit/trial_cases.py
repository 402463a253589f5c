"""Runs the test cases of one trial. They are seeded, and not guided by coverage."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import random
import sys
import traceback
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import callee
from fuzzfarm.targets.toolkit import calls, mutator_errors, rules
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.kinds import Fuzz, Inputs, Machine, Property
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import FeatureUse

MOST_BYTES: Final = 1024
MOST_STEPS: Final = 15
TimeLimit = Callable[[], contextlib.AbstractContextManager[object]]
"""A function that returns a context in which a test case that takes too long is interrupted."""


@dataclasses.dataclass(frozen=True, slots=True)
class TriedCase:
    """The features that one test case has used, its last calls, and its failure."""

    use: FeatureUse
    calls: Sequence[Call]
    error: Exception | None


Receive = Callable[[TriedCase], bool]
"""A function that takes the outcome of a test case, and returns whether to run another."""


def is_accident_of_ours(error: Exception) -> bool:
    """Return whether an exception is an accident that has not passed through the code under test.

    A result of the wrong type can still be its cause.
    """
    if isinstance(error, ExceptionGroup):  # Hypothesis collects the errors of several cases
        return any(map(is_accident_of_ours, error.exceptions))
    is_plain = type(error).__module__ == "builtins"
    if not is_plain or isinstance(error, MemoryError | RecursionError | OSError):
        return False
    for frame, _ in traceback.walk_tb(error.__traceback__):
        module = str(frame.f_globals.get("__name__"))
        package = module.partition(".")[0]
        # Hypothesis compiles its wrappers in modules whose names begin like its own.
        is_runner = package == "__main__" or package.startswith("hypothesis")
        is_ours = is_runner or (package == "fuzzfarm" and ".tests." not in module)
        # A compiled function has no frame, but is called through `callee`.
        if module == callee.__name__ or not (is_ours or package in sys.stdlib_module_names):
            return False
    return True


def mutations(inputs: Inputs, first: Sequence[bytes], pool: Sequence[bytes]) -> Iterator[bytes]:
    """Yield the first inputs, and then mutations in turn with the inputs of the pool."""
    yield from first
    assert inputs.mutate is not None, "the checks for the user's code have grammars"
    mutate = mutator_errors.forgiving(load(inputs.mutate))
    rng = random.Random(0)
    waiting = rng.sample(pool, len(pool))
    while True:
        if waiting:
            yield waiting.pop()
        for parents in (first or pool, pool):
            yield mutate(rng.choice(parents or [b""]), MOST_BYTES, rng)


def run_inputs(
    checks: Sequence[Fuzz],
    subject: object,
    inputs: Iterator[bytes],
    limit: TimeLimit,
    receive: Receive,
) -> None:
    """Pass each input to all checks, until `receive` has had enough."""
    functions = [load(check.check) for check in checks]
    for data in inputs:
        for function in functions:
            if not receive(_tried(function, data, subject, limit)):
                return


def _tried(
    check: Callable[[Any, object], object], value: object, subject: object, limit: TimeLimit
) -> TriedCase:
    failure = None
    with rules.watching() as use, calls.recording() as made, limit():
        try:
            check(value, subject)
        except Exception as error:  # any failure is the outcome of the case
            failure = error
    return TriedCase(use, made, failure)


class _Leave(BaseException):
    """The signal that ends Hypothesis's loop, which would replay and report an exception."""

    def __init__(self, *, goes_on: bool) -> None:
        self.goes_on = goes_on


def run_property(check: Property, subject: object, limit: TimeLimit, receive: Receive) -> None:
    """Run test cases of a property, until `receive` has had enough."""
    import hypothesis  # checks of bytes do without it

    function = load(check.check)

    def test(value: object) -> None:
        if not receive(_tried(function, value, subject, limit)):
            raise _Leave(goes_on=False)

    given: Any = hypothesis.given(load(check.strategy)())
    generated = _settings()(given(test))
    with contextlib.suppress(_Leave):
        for seed in itertools.count():
            seeded: Any = hypothesis.seed(seed)(generated)
            seeded()


def _settings() -> Any:
    import hypothesis  # checks of bytes do without it

    return hypothesis.settings(
        database=None,
        deadline=None,
        max_examples=1000,
        phases=[hypothesis.Phase.generate],
        stateful_step_count=MOST_STEPS,
        suppress_health_check=list(hypothesis.HealthCheck),
    )


def _as_plain_method(rule: Callable[..., object]) -> Callable[..., object]:
    """Return a rule that Hypothesis never chooses, but that other rules can still call."""

    def method(*arguments: object, **keywords: object) -> object:
        return rule(*arguments, **keywords)

    return method


def run_machine(
    check: Machine, subject: object, steps: Sequence[str], limit: TimeLimit, receive: Receive
) -> None:
    """Run test cases of a state machine, until `receive` has had enough."""
    import hypothesis  # checks of bytes do without it
    from hypothesis import stateful

    from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import without_traces
    from fuzzfarm.targets.support.libraries.hypothesis_internals.machines import rule_names

    kind = load(check.machine)(subject)
    if steps:
        others = {
            name: _as_plain_method(getattr(kind, name))
            for name in rule_names(kind)
            if name not in steps
        }
        # A trial has only a few cases, so a machine may make each of them more demanding.
        kind = type(kind.__name__, (kind,), {**others, "is_trial": True})

    def make() -> Any:
        # Hypothesis has no hook for a machine's test case, so `teardown` closes these contexts.
        use = case.enter_context(rules.watching())
        made = case.enter_context(calls.recording())
        case.enter_context(limit())
        machine = kind()
        usual_teardown = machine.teardown

        def teardown() -> None:
            error = sys.exception()
            try:
                usual_teardown()
            except Exception as late:  # the final demands of a machine are part of the case
                error = error or late
            case.close()
            is_abandoned = isinstance(error, hypothesis.errors.HypothesisException)
            if is_abandoned or not isinstance(error, Exception | None):
                return
            goes_on = receive(TriedCase(use, made, error))
            # After a failure, the next seed goes on, because Hypothesis would stop generating.
            if error is not None or not goes_on:
                raise _Leave(goes_on=goes_on)

        machine.teardown = teardown
        return machine

    for seed in itertools.count():
        try:
            # Hypothesis would spend the whole time of the trials on parsing modules for constants.
            with without_traces(), contextlib.ExitStack() as case:
                run: Any = stateful.run_state_machine_as_test
                run(hypothesis.seed(seed)(make), settings=_settings())
        except _Leave as leave:
            if not leave.goes_on:
                return
