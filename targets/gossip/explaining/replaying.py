"""Repeats the steps of a failure on a `Simulation`, exactly as its exported test will."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Operation
from fuzzfarm.targets.gossip.interface import Features
from fuzzfarm.targets.gossip.simulation import Simulation
from fuzzfarm.targets.gossip.subjects.code import OwnNodes

_CHOOSING_RULES: Final = ("restarts", "moves", "clock_jumps", "stalls")
"""The features that only decide which steps a search may draw."""


def options_of(subject: OwnNodes, creation: Operation) -> dict[str, Any]:
    """Return the keyword arguments of the simulation, without those that have their defaults."""
    seed, is_thorough = creation.arguments
    usual = dataclasses.asdict(Features()) | {"seed": 0, "thorough": False}
    given = {"seed": seed, "thorough": is_thorough} | dataclasses.asdict(subject.features)
    return {
        name: value
        for name, value in given.items()
        if value != usual[name] and name not in _CHOOSING_RULES
    }


def simulation_for(subject: OwnNodes, story: Sequence[Operation]) -> Simulation:
    """Return the simulation that the first step of a story creates."""
    return Simulation(subject.code.function, **options_of(subject, story[0]))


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
