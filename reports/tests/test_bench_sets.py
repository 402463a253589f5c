"""The tasks of `fuzz bench suites --set`: each bug can be found, and the correct code passes."""

from __future__ import annotations

import collections
import functools
import inspect
import sys
import types
from collections.abc import Callable, Iterable
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings, stateful
from hypothesis import strategies as st
from hypothesis.control import BuildContext
from hypothesis.internal.conjecture.data import ConjectureData

from fuzzfarm.reports.bench.suites.sets import catalog
from fuzzfarm.reports.bench.suites.sets.bug import Bug

every_task = pytest.mark.parametrize(
    ("name", "bug"),
    [pytest.param(name, bug, id=bug.module) for name, bugs in catalog.BUGS.items() for bug in bugs],
)


@functools.cache
def load(name: str, *, has_bugs: bool) -> dict[str, Any]:
    """Run the files that the benchmark writes, and return the names in the file of tests."""
    suite, package = catalog.tasks(name, has_bugs=has_bugs), types.ModuleType(name)
    names = {"__name__": name}
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(sys.modules, name, package)
        for path, source in suite.modules:
            module = types.ModuleType(name)
            exec(compile(source, path, "exec", dont_inherit=True), vars(module))
            setattr(package, path.split("/")[1].removesuffix(".py"), module)
        exec(compile(suite.source, suite.tests, "exec", dont_inherit=True), names)
    return names


def task(name: str, bug: Bug, *, has_bugs: bool) -> Any:
    names = load(name, has_bugs=has_bugs)
    return names.get(f"test_{bug.module}") or names[f"{bug.module.title()}Machine"]


def drawing(parts: Iterable[Any]) -> Callable[[Any], Any]:
    left = iter(parts)
    return lambda strategy: value_of(strategy, next(left))


def value_of(strategy: Any, part: Any) -> Any:
    """Return the value for a part of a witness. Raise if the strategy cannot generate it."""
    strategy.validate()
    match type(strategy).__name__:
        case "LazyStrategy":
            return value_of(strategy.wrapped_strategy, part)
        case "DataStrategy":
            return types.SimpleNamespace(draw=drawing(part))
        case "CompositeStrategy":
            return strategy.definition(drawing(part))
        case "BuildsStrategy":
            return strategy.target(*map(drawing(part), strategy.args))
        case "ListStrategy":
            assert strategy.min_size <= len(part) <= (strategy.max_size or len(part))
            return [value_of(strategy.element_strategy, item) for item in part]
    data = ConjectureData.for_choices(strategy._invert(part))
    with BuildContext(data, wrapped_test=value_of):
        assert data.draw(strategy) == part
    return part


def replay(test: Any, witness: Any) -> None:
    if not isinstance(test, type):
        strategies, body = test.hypothesis._given_kwargs, test.hypothesis.inner_test
        body(*map(drawing(witness), map(strategies.get, inspect.signature(body).parameters)))
        return
    machine, bundles = test(), collections.defaultdict(list)
    assert len(witness) <= 50
    for number, (name, *parts) in enumerate(witness):
        rules = machine._initialize_rules_to_run[number:] or machine.rules
        (rule,) = (rule for rule in rules if rule.function.__name__ == name)
        assert all(holds(machine) for holds in rule.preconditions)
        arguments = {}
        for (argument, strategy), part in zip(rule.arguments.items(), parts, strict=True):
            if isinstance(strategy, stateful.Bundle):
                bundle = bundles[strategy.name]
                arguments[argument] = bundle.pop(part) if strategy.consume else bundle[part]
            else:
                arguments[argument] = value_of(strategy, part)
        result = rule.function(machine, **arguments)
        for target in rule.targets:
            bundles[target].append(result)
        for invariant in machine.invariants:
            invariant.function(machine)


def test_the_sets_are_disjoint_and_half_of_each_are_machines() -> None:
    assert len({bug.module for bugs in catalog.BUGS.values() for bug in bugs}) == 24
    for name in catalog.BUGS:
        prefixes = collections.Counter(key[:4] for key in load(name, has_bugs=True))
        assert prefixes["test"] == prefixes["Test"] == 6


@every_task
@pytest.mark.skipif(not hasattr(st.SearchStrategy, "_invert"), reason="Hypothesis is too old")
def test_a_witness_can_be_generated_and_fails_only_with_its_bug(name: str, bug: Bug) -> None:
    replay(task(name, bug, has_bugs=False), bug.witness)
    broken = task(name, bug, has_bugs=True)
    with pytest.raises((AssertionError, LookupError)):
        replay(broken, bug.witness)


@every_task
@pytest.mark.parametrize("examples", [3, pytest.param(300, marks=pytest.mark.nightly)])
def test_the_correct_code_passes(name: str, bug: Bug, examples: int) -> None:
    test = task(name, bug, has_bugs=False)
    few = settings(
        max_examples=examples, database=None, deadline=None, suppress_health_check=list(HealthCheck)
    )
    if isinstance(test, type):
        stateful.run_state_machine_as_test(test, settings=few)
    else:
        few(given(**test.hypothesis._given_kwargs)(test.hypothesis.inner_test))()
