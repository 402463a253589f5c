"""Finds the variant of a parametrized test that has the stored parameters.

pytest numbers most objects by their position, so an ID such as `case0` may come to mean another.
"""

from __future__ import annotations

from typing import Any

from fuzzfarm.harness.engines.choices.meaning.digests import Digester, lines_of, of_test_files
from fuzzfarm.harness.failures.meaning import Meaning, Owner, digest
from fuzzfarm.harness.failures.suite_sources import SuiteSource
from fuzzfarm.harness.workers import stored_values
from fuzzfarm.targets.frontends.pytest.suite import TestSuite


def choose(suite: TestSuite, named: str) -> tuple[str, bool]:
    """Return the test for an input that names one, and whether it has the stored parameters."""
    if not stored_values.is_exchanging():
        return named, True
    stored = stored_values.offered().owner or Owner(named)
    test, variants = stored.test, _variants(suite, stored.test)
    if not variants and _variants(suite, named):  # an earlier commit still has the old name
        test, variants = named, _variants(suite, named)
    if stored.parameters:
        own_first = sorted(variants, key=lambda variant: variant != test)
        same = (each for each in own_first if _parameters(suite.item(each)) == stored.parameters)
        test = next(same, test)
    if test not in variants:
        return test, True
    item = suite.item(test)
    now = Owner(test, parameters=_parameters(item), contexts=_contexts(item, len(variants)))
    stored_values.reply(Meaning(owner=now), is_rebuilt=test != named)
    is_same = stored.parameters in ("", now.parameters) or bool(
        {*stored.contexts} & {*now.contexts}
    )
    return test, is_same


def _variants(suite: TestSuite, test: str) -> list[str]:
    file, _, name = test.partition("::")
    function = f"{file}::{name.partition('[')[0]}["
    return [other for other in suite.tests if f"{other}[".startswith(function)]


def _parameters(item: Any, *, is_code: bool = False) -> str:
    if not hasattr(item, "callspec"):
        return ""
    parameters = item.callspec.params
    return Digester(is_code=is_code).of([parameters[name] for name in sorted(parameters)])


def _contexts(item: Any, count: int) -> tuple[str, ...]:
    """Return digests of the code that makes the parameters, whose content a fix may change."""
    if not hasattr(item, "callspec"):
        return ()
    texts = [of_test_files(item.module.__name__)]
    name = item.nodeid.partition("::")[2].partition("[")[0]
    if marks := SuiteSource("".join(lines_of(str(item.path)))).digest_of_parameters(name):
        texts.append(marks + _parameters(item, is_code=True))
    return tuple(digest(f"{count} {text}") for text in texts)
