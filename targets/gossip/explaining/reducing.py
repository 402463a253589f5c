"""Reduces the steps of a failure by replaying simpler ones."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import (
    Operation,
    Reduction,
    replaced,
)
from fuzzfarm.targets.gossip.checks.machine.node_errors import Incident
from fuzzfarm.targets.gossip.explaining.replaying import play, simulation_for
from fuzzfarm.targets.gossip.interface import Features
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.toolkit import costs, same_failure
from fuzzfarm.targets.toolkit.oracles import Violation

MOST_EVENTS: Final = 15_000
"""The simulated seconds and datagrams that all replays together may take."""
_OPENING: Final = 10
"""The cost of a new simulation, in events."""
_FEWEST_NODES: Final = 2
LINK_FAILURES: Final = ("cut", "refuse", "delay", "drop", "duplicate")


def reduced(
    subject: OwnNodes, operations: Sequence[Operation], error: BaseException
) -> tuple[list[Operation], BaseException] | None:
    """Return the simplest story with the same failure and its error, or None if none repeats it."""
    errors: dict[tuple[Operation, ...], BaseException] = {}

    def replay(candidate: Sequence[Operation]) -> Sequence[Operation] | None:
        costs.reset()
        if [operation.name for operation in candidate[:2]] != ["create", "start"]:
            return None
        with simulation_for(subject, candidate) as simulation:
            count, raised = play(simulation, candidate)
        if raised is None or not same_failure.is_same(raised, error):
            return None
        if _site_of(error) is not None and _site_of(raised) != _site_of(error):
            return None
        errors[tuple(candidate[:count])] = raised
        return candidate[:count]

    whole = replay([it for it in operations if it.name != "run" or it.arguments[0] > 0])
    if whole is None:
        return None
    reduction = Reduction(whole, replay, lambda _: _OPENING + costs.spent(), MOST_EVENTS)
    any(map(reduction.accepts, _with_one_failure(subject.features, whole)))
    while any(map(reduction.accepts, _cheaper(reduction.story))):
        pass  # these make all further replays quicker
    story = reduction.run(lambda it: itertools.chain(_cheaper(it), _plainer(subject.features, it)))
    return story, errors[tuple(story)]


def _site_of(error: BaseException) -> object:
    """Return the site of the exception behind a violation. Many bugs share one symptom."""
    incident = error.facts if isinstance(error, Violation) else None
    return incident.site if isinstance(incident, Incident) else None


def _with_one_failure(features: Features, story: Sequence[Operation]) -> Iterator[list[Operation]]:
    """Yield the plainest story for each kind of failure in a story. Most bugs need no more."""
    kinds = {"partition" if it.name in (*LINK_FAILURES, "pause") else it.name for it in story}
    failures = [
        Operation("kill", ("a",)),
        Operation("restart", ("a", False)),
        Operation("partition", ("a",)),
    ]
    settle = Operation("settle", (False,))
    wait = Operation("run", (features.detects_within, 1.0))
    waits = [step for step in story if step.name == "run"]
    # Some bugs need an old cluster, in which the counters have grown.
    ageing = sorted(waits, key=lambda step: step.arguments[0])[-1:]
    for before, names, failure in itertools.product(([], ageing), ("ab", "abc"), failures):
        if failure.name in kinds and len(names) <= len(story[1].arguments):
            start = [
                Operation("create", (0, False, story[0].arguments[2])),
                Operation("start", tuple(names)),
            ]
            yield [*start, settle, *before, failure, wait, settle]


def _cheaper(story: list[Operation]) -> Iterator[list[Operation]]:
    """Yield the story with fewer nodes, and without the thorough checks."""
    creation, start, *steps = story
    seed, _, judges_errors = creation.arguments
    if len(start.arguments) > _FEWEST_NODES:
        for name in reversed(start.arguments):
            others = (_without(name, step) for step in (start, *steps))
            yield [creation, *filter(None, others)]
    yield replaced(story, 0, Operation("create", (seed, False, judges_errors)))


def _without(name: str, step: Operation) -> Operation | None:
    """Return a step for a cluster that lacks a node, or None if it needs that node."""
    if name not in step.arguments:
        return step
    others = tuple(argument for argument in step.arguments if argument != name)
    return Operation(step.name, others) if others and step.name in ("start", "partition") else None


def _plainer(features: Features, story: list[Operation]) -> Iterator[list[Operation]]:
    for index, step in enumerate(story):
        for simpler in _plainer_steps(features, step):
            yield replaced(story, index, simpler)
    for index, (one, other) in enumerate(itertools.pairwise(story)):
        if one.name == other.name == "run":
            both = Operation("run", (round(one.arguments[0] + other.arguments[0], 6), 1.0))
            yield [*story[:index], both, *story[index + 2 :]]
    yield replaced(story, 0, Operation("create", (0, *story[0].arguments[1:])))
    names = dict(zip(story[1].arguments, "abcdefgh", strict=False))
    yield [Operation(name, tuple(names.get(it, it) for it in rest)) for name, rest in story]


def _plainer_steps(features: Features, step: Operation) -> Iterator[Operation]:
    match step:
        case ("settle" | "notices_departure" | "forgets", _):
            yield Operation("settle", (False,))
        case ("run", (seconds, _)):
            plain = (1.0, 5.0, features.detects_within, features.deadline_s)
            yield from (Operation("run", (it, 1.0)) for it in plain if it < seconds)
        case ("leave", (name,)):
            yield Operation("kill", (name,))
        case ("restart", (name, moves)):
            yield Operation("kill", (name,))
            if moves:
                yield Operation("restart", (name, False))
        case ("write", (name, key, _, _)):
            yield Operation("write", (name, key, 1, None))
        case (kind, (name, *_)) if kind in (*LINK_FAILURES, "pause", "pause_task"):
            yield Operation("partition", (name,))
