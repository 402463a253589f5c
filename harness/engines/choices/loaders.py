"""Loads checks that are Hypothesis tests: a property, a state machine, or a pytest suite."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import TYPE_CHECKING, cast

from fuzzfarm.harness.engines.choices import guidance
from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.instrumentation import import_hook
from fuzzfarm.harness.workers.loading import Loaded, LoadRequest, Tells

if TYPE_CHECKING:
    from fuzzfarm.targets.pytest.suite import TestSuite
    from fuzzfarm.targets.toolkit.kinds import Machine, Property


def load_test(loaded: Loaded, request: LoadRequest) -> Loaded:
    """Add the Hypothesis test of a `Property` or `Machine`."""
    check = cast("Property | Machine", loaded.check)
    case: Tells
    if guidance.problem(of_suite=False):
        from fuzzfarm.harness.engines.choices.unguided.worker import OfCheck

        case = OfCheck(check, loaded.adapter, request.where)
    else:
        from fuzzfarm.harness.engines.choices.cases import case_of

        case = case_of(check, loaded.adapter, request.where)
    return dataclasses.replace(loaded, run=case.run, case=case)


def load_suite(loaded: Loaded, request: LoadRequest) -> Loaded:
    """Collect a suite, and instrument the modules that it imports from its project."""
    suite: TestSuite = loaded.adapter
    is_guided = not guidance.problem(of_suite=True)
    replays: Callable[[TestSuite], Tells]
    if is_guided:
        from fuzzfarm.harness.engines.choices import suite_cases

        replays = suite_cases.OfSuite
    else:
        from fuzzfarm.harness.engines.choices.unguided import calls
        from fuzzfarm.harness.engines.choices.unguided import suite_cases as unguided_cases

        replays = unguided_cases.OfSuite
        suite.intercept_with(calls.PublicInterceptor(suite.patches))

    def ready() -> None:
        ownership.current = ownership.Project(str(suite.root), suite.installed())
        if request.on_project is not None:
            request.on_project(suite)
        if request.instrumented and is_guided:
            import_hook.install_project(
                suite.installed(), suite.is_own, request.rewrite, request.hooks
            )

    suite.configure(ready)
    suite.collect()
    case = replays(suite)
    return dataclasses.replace(loaded, run=case.run, case=case, suite=suite)
