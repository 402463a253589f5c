"""Repeats the steps of a failure on a `Simulation`, exactly as its exported test will."""

from __future__ import annotations

import dataclasses
import functools
import inspect
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.gossip.checks.machine.node_errors import Incident
from fuzzfarm.targets.gossip.checks.operation_table import Action
from fuzzfarm.targets.gossip.explaining import caught_errors
from fuzzfarm.targets.gossip.interface import Features
from fuzzfarm.targets.gossip.simulation import Simulation
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation

_CHOOSING_RULES: Final = ("restarts", "moves", "clock_jumps", "stalls", "survives_damage")
"""The features that only decide which steps a search may draw."""


def options_of(subject: OwnNodes, creation: Action) -> dict[str, Any]:
    """Return the keyword arguments of the simulation, without those that have their defaults."""
    usual = dataclasses.asdict(Features()) | {"seed": 0, "thorough": False}
    given = {"seed": creation.seed, "thorough": creation.thorough}
    given |= dataclasses.asdict(subject.features)
    code = subject.code
    own_prefix = f"{code.name.module}."
    about_errors = {
        "judge_errors": creation.judge_errors and subject.uses_asyncio,
        "adapts": [module for module in code.modules if not own_prefix.startswith(f"{module}.")],
        "allow": [*code.allow],
        "only_allow": [*code.only_allow],
    }
    changed = {
        name: value
        for name, value in given.items()
        if value != usual[name] and name not in _CHOOSING_RULES
    }
    return changed | {name: value for name, value in about_errors.items() if value}


def simulation_for(subject: OwnNodes, story: Sequence[Action]) -> Simulation:
    """Return the simulation that the first step of a story creates."""
    code = subject.code
    node = code if isinstance(code, ProgramCode) else code.function
    return Simulation(node, **options_of(subject, story[0]))


def incident_of(
    subject: OwnNodes, story: Sequence[Action], error: BaseException
) -> Incident | None:
    """Return the exception in a node with which a story's failure begins, even a caught one."""
    with (
        simulation_for(subject, story) as simulation,
        caught_errors.observing(simulation.errors, subject.code.modules),
    ):
        _, raised = play(simulation, story)
    if raised is None or not same_failure.is_same(raised, error):
        return None
    if not isinstance(raised, Violation):
        return simulation.errors.of(raised)
    return raised.facts if isinstance(raised.facts, Incident) else None


def play(simulation: Simulation, story: Sequence[Action]) -> tuple[int, Exception | None]:
    """Make the other steps. Return the number of steps up to the first failure, and its error."""
    for count, step in enumerate(story[1:], start=2):
        try:
            make(simulation, step)
        except Exception as error:  # the caller compares it with the failure
            return count, error
        if simulation.violation is not None:
            return count, simulation.violation
    return len(story), None


def make(simulation: Simulation, step: Action) -> None:
    """Call the method of a step."""
    arguments, keywords = _arguments_of(step)
    getattr(simulation, step.method)(*arguments, **keywords)


def source_of(step: Action) -> str:
    """Return the same call as Python."""
    return spelled(f"cluster.{step.method}", *_arguments_of(step))


def spelled(function: str, arguments: Sequence[object], keywords: Mapping[str, object]) -> str:
    """Return a call as Python. A whole number of seconds has no fraction."""

    def plain(value: object) -> str:
        return literal(int(value) if isinstance(value, float) and value.is_integer() else value)

    words = [*map(plain, arguments), *(f"{name}={plain(keywords[name])}" for name in keywords)]
    return f"{function}({', '.join(words)})"


def _arguments_of(step: Action) -> tuple[list[object], dict[str, object]]:
    """Return the required arguments of a step, and the optional ones without their defaults."""
    arguments: list[object] = [*step.nodes]
    keywords = {}
    for parameter in _options_of(step.method):
        value = getattr(step, parameter.name)
        if parameter.default is parameter.empty:
            arguments.append(value)
        elif value != parameter.default:
            keywords[parameter.name] = value
    return arguments, keywords


@functools.cache
def _options_of(method: str) -> list[inspect.Parameter]:
    parameters = inspect.signature(getattr(Simulation, method)).parameters.values()
    return [parameter for parameter in parameters if hasattr(Action, parameter.name)]
