"""Repeats the steps of a failure on a `Simulation`, exactly as its exported test will."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.gossip.checks.machine.node_errors import Incident
from fuzzfarm.targets.gossip.explaining import caught_errors
from fuzzfarm.targets.gossip.interface import Features
from fuzzfarm.targets.gossip.simulation import Simulation
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.oracles import Violation

_CHOOSING_RULES: Final = ("restarts", "moves", "clock_jumps", "stalls", "survives_damage")
"""The features that only decide which steps a search may draw."""


def options_of(subject: OwnNodes, creation: Operation) -> dict[str, Any]:
    """Return the keyword arguments of the simulation, without those that have their defaults."""
    seed, is_thorough, judges_errors = creation.arguments
    usual = dataclasses.asdict(Features()) | {"seed": 0, "thorough": False}
    given = {"seed": seed, "thorough": is_thorough} | dataclasses.asdict(subject.features)
    code = subject.code
    own_prefix = f"{code.name.module}."
    about_errors = {
        "judge_errors": judges_errors and subject.uses_asyncio,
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


def simulation_for(subject: OwnNodes, story: Sequence[Operation]) -> Simulation:
    """Return the simulation that the first step of a story creates."""
    code = subject.code
    node = code if isinstance(code, ProgramCode) else code.function
    return Simulation(node, **options_of(subject, story[0]))


def incident_of(
    subject: OwnNodes, story: Sequence[Operation], error: BaseException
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


def play(simulation: Simulation, story: Sequence[Operation]) -> tuple[int, Exception | None]:
    """Make the other steps. Return the number of steps up to the first failure, and its error."""
    for count, (name, arguments) in enumerate(story[1:], start=2):
        try:
            getattr(simulation, name)(*arguments)
        except Exception as error:  # the caller compares it with the failure
            return count, error
        if simulation.violation is not None:
            return count, simulation.violation
    return len(story), None
