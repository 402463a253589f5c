"""Loads checks that are Hypothesis tests: a property, a state machine, or a pytest suite."""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING, cast

from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.instrumentation import import_hook
from fuzzfarm.harness.workers.loading import Loaded, LoadRequest

if TYPE_CHECKING:
    from fuzzfarm.targets.pytest.suite import TestSuite
    from fuzzfarm.targets.toolkit.kinds import Machine, Property


def load_test(loaded: Loaded, request: LoadRequest) -> Loaded:
    """Add the Hypothesis test of a `Property` or `Machine`."""
    from fuzzfarm.harness.engines.choices.cases import case_of

    case = case_of(cast("Property | Machine", loaded.check), loaded.adapter, request.where)
    return dataclasses.replace(loaded, run=case.run, case=case)


def load_suite(loaded: Loaded, request: LoadRequest) -> Loaded:
    """Collect a suite, and instrument the modules that it imports from its project."""
    from fuzzfarm.harness.engines.choices.suite_cases import OfSuite

    suite: TestSuite = loaded.adapter

    def ready() -> None:
        ownership.current = ownership.Project(str(suite.root), suite.installed())
        if request.on_project is not None:
            request.on_project(suite)
        if request.instrumented:
            import_hook.install_project(
                suite.installed(), suite.is_own, request.rewrite, request.hooks
            )

    suite.configure(ready)
    suite.collect()
    case = OfSuite(suite)
    return dataclasses.replace(loaded, run=case.run, case=case, suite=suite)
