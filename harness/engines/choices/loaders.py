"""Loads checks that are Hypothesis tests: a property, a state machine, or a pytest suite."""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING, cast

from fuzzfarm.harness.engines.choices import compatibility, guidance
from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.workers.instrumentation import import_hook
from fuzzfarm.harness.workers.loading import Describer, Loaded, LoadRequest
from fuzzfarm.targets.support import hypothesis_setup

if TYPE_CHECKING:
    from fuzzfarm.targets.frontends.pytest.suite import TestSuite
    from fuzzfarm.targets.toolkit.kinds import Machine, Property


def load_test(loaded: Loaded, request: LoadRequest) -> Loaded:
    """Add the Hypothesis test of a `Property` or `Machine`."""
    hypothesis_setup.share_unicode_tables()
    check = cast("Property | Machine", loaded.check)
    case: Describer
    if compatibility.problem(of_suite=False):
        from fuzzfarm.harness.engines.choices.unguided.worker import OfCheck

        case = OfCheck(check, loaded.adapter, request.where, loaded.detectors)
    else:
        from fuzzfarm.harness.engines.choices.cases import case_of

        if request.instrumented:
            compatibility.import_worker("worker")
        case = case_of(check, loaded.adapter, request.where, loaded.detectors)
    return dataclasses.replace(loaded, run=case.run, case=case, unguided=_unguided(of_suite=False))


def load_suite(loaded: Loaded, request: LoadRequest) -> Loaded:
    """Collect a suite, and instrument the modules that it imports from its project."""
    suite: TestSuite = loaded.adapter
    compatibility.import_engine()
    hypothesis_setup.share_unicode_tables()
    if request.instrumented:
        compatibility.import_worker("suites.suite_worker")
    suite.collect_with(request.test_files)

    def ready() -> None:
        ownership.current = ownership.SuiteProject(str(suite.root), suite.installed())
        # Hypothesis warns about test cases that run before its pytest plugin is loaded.
        if compatibility.problem(of_suite=True):
            from fuzzfarm.harness.engines.choices.unguided.calls import PublicInterceptor

            suite.intercept_with(PublicInterceptor(suite.patches))
        elif request.instrumented:
            import_hook.install_project(
                suite.installed(), suite.is_own, request.rewrite, request.hooks
            )

    suite.configure(ready)
    suite.collect()

    def adopt_libraries() -> None:
        ownership.current = ownership.SuiteProject(
            str(suite.root), suite.installed(), suite.libraries
        )
        if request.instrumented and suite.libraries and not compatibility.problem(of_suite=True):
            import_hook.install(suite.libraries, request.rewrite, request.hooks)

    def keep_only(file: str) -> None:
        suite.keep_only(file)
        adopt_libraries()

    adopt_libraries()
    case: Describer
    if compatibility.problem(of_suite=True):
        from fuzzfarm.harness.engines.choices.unguided import suite_cases as unguided_cases

        case = unguided_cases.UnguidedSuiteCases(suite, loaded.detectors)
    else:
        from fuzzfarm.harness.engines.choices.suites import suite_cases

        case = suite_cases.GuidedSuiteCases(suite, loaded.detectors)
    return dataclasses.replace(
        loaded,
        run=case.run,
        case=case,
        suite=suite,
        keep_only=keep_only,
        unguided=_unguided(of_suite=True),
    )


def _unguided(*, of_suite: bool) -> str:
    problem = compatibility.problem(of_suite=of_suite)
    return problem and f"{guidance.version()} gets no coverage guidance: {problem}"
