"""The parts of Hypothesis's loop over a state machine's steps that direct execution repeats."""

from __future__ import annotations

import collections
from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple

from hypothesis import stateful
from hypothesis import strategies as st
from hypothesis.internal.conjecture.engine import BUFFER_SIZE

from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import closure_of
from fuzzfarm.targets.support.stored_choices import choices_to_bytes

GO_ON: Final = choices_to_bytes([False])
STOP: Final = choices_to_bytes([True])
ENABLE_ALL: Final = choices_to_bytes([0])
"""The choice before the first rule with which Hypothesis switches no rule off."""
MAX_BYTES: Final = int(0.8 * BUFFER_SIZE)
"""The size of a test case beyond which Hypothesis begins no further step."""


class Definition(NamedTuple):
    """A state machine and the limits of its test."""

    factory: Callable[[], Any]
    settings: Any
    least_steps: int
    most_steps: int


class MachineRule(NamedTuple):
    """A rule, and the choices that select it."""

    function: Callable[..., Any]
    strategies: dict[str, Any]
    preconditions: Sequence[Callable[[Any], object]]
    bundles: Sequence[str]
    targets: Sequence[str]
    selection: bytes


def definition_of(state: Any) -> Definition | None:
    """Return the state machine that a call runs, or None for another test."""
    names = closure_of(state.test)
    if "state_machine_factory" not in names or state.test.__module__ != stateful.__name__:
        return None
    settings = names["settings"]
    factory = names["state_machine_factory"]
    return Definition(factory, settings, names["_min_steps"] + 1, settings.stateful_step_count)


def start(definition: Definition, data: Any) -> Any:
    """Return a new state machine that belongs to this test case."""
    machine = data.hypothesis_runner = definition.factory()
    machine._observability_predicates = data._observability_predicates
    return machine


def rule_names(kind: type) -> list[str]:
    """Return the names of the rules of a state machine class, or none if they cannot be found."""
    marker = getattr(stateful, "RULE_MARKER", "")
    return [name for name in dir(kind) if hasattr(getattr(kind, name, None), marker)]


def rules_in_order(machine: Any) -> list[MachineRule]:
    """Return the rules of a state machine by the index that selects them."""
    rules = machine._rules_strategy.rules
    return [
        MachineRule(
            rule.function,
            rule.arguments_strategies,
            rule.preconditions,
            [bundle.name for bundle in rule.bundles],
            rule.targets,
            choices_to_bytes([index, False] if len(rules) > 1 else [False]),
        )
        for index, rule in enumerate(rules)
    ]


def read_rule(machine: Any, data: Any) -> int:
    """Select a rule as Hypothesis does, with its retries, and return the index."""
    strategy = machine._rules_strategy
    flags = data.draw(strategy.enabled_rules_strategy)

    def is_enabled(index: int) -> bool:
        rule = strategy.rules[index]
        return bool(strategy.is_valid(rule) and flags.is_enabled(rule.function.__name__))

    indexes: Any = st.sampled_from(range(len(strategy.rules))).filter(is_enabled)
    return int(indexes.do_draw(data))


def is_initializing(machine: Any) -> bool:
    """Return whether an `initialize` rule has yet to run."""
    return bool(machine._initialize_rules_to_run)


def initialize(machine: Any, data: Any, cache: dict[tuple[int, ...], Any]) -> None:
    """Draw and run the next `initialize` rule."""
    waiting = machine._initialize_rules_to_run
    key = tuple(map(id, waiting))
    if key not in cache:
        cache[key] = st.one_of(
            [st.tuples(st.just(rule), st.fixed_dictionaries(rule.arguments)) for rule in waiting]
        )
    rule, arguments = data.draw(cache[key])
    waiting.remove(rule)
    store(machine, rule.targets, rule.function(machine, **resolved(machine, arguments)))


def resolved(machine: Any, arguments: dict[str, Any]) -> dict[str, Any]:
    """Replace the references among a rule's arguments with their values, and return them."""
    reference = stateful.VarReference
    for name, value in arguments.items():
        if type(value) is reference:
            arguments[name] = machine.names_to_values[value.name]
        elif isinstance(value, list) and all(type(item) is reference for item in value):
            arguments[name] = [machine.names_to_values[item.name] for item in value]
    return arguments


def store(machine: Any, targets: Sequence[str], result: object) -> None:
    """Add the result of a rule to its bundles."""
    results = result.values if isinstance(result, stateful.MultipleResults) else [result]
    machine._add_results_to_targets(targets, results)


def bundle_of(data: Any, name: str) -> list[Any]:
    """Return the references in a bundle of the test case's state machine."""
    references: list[Any] = data.hypothesis_runner.bundle(name)
    return references


def value_of(data: Any, reference: Any) -> Any:
    """Return the value that a reference in a bundle stands for."""
    return data.hypothesis_runner.names_to_values[reference.name]


def invariants_of(machine: Any, settings: Any) -> list[Callable[[Any], object]]:
    """Return the functions to call with a state machine after a step in its present phase."""
    if type(machine).check_invariants is not stateful.RuleBasedStateMachine.check_invariants:
        times = collections.defaultdict[str, float](float)
        return [lambda running: running.check_invariants(settings, str, times)]
    return [
        _guarded(invariant) if invariant.preconditions else invariant.function
        for invariant in machine.invariants
        if invariant.check_during_init or not is_initializing(machine)
    ]


def _guarded(invariant: Any) -> Callable[[Any], None]:
    def check(machine: Any) -> None:
        if all(holds(machine) for holds in invariant.preconditions):
            invariant.function(machine)

    return check
