"""Reduces the steps of a failure by replaying simpler ones."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.gossip.checks.machine.node_errors import Incident
from fuzzfarm.targets.gossip.explaining.replaying import play, simulation_for
from fuzzfarm.targets.gossip.interface import Features
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit.operations import (
    Operation,
    Reduction,
    replaced,
)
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

    whole = replay([step for step in operations if step.name != "run" or _seconds_of(step) > 0])
    if whole is None:
        return None
    reduction = Reduction(whole, replay, lambda _: _OPENING + costs.spent(), MOST_EVENTS)
    for plainest in _with_one_failure(subject.features, whole):
        if reduction.accepts(plainest):
            break
    while any(map(reduction.accepts, _cheaper(reduction.story))):
        pass  # these make all further replays quicker
    story = reduction.run(
        lambda current: itertools.chain(_cheaper(current), _plainer(subject.features, current))
    )
    return story, errors[tuple(story)]


def _seconds_of(run: Operation) -> float:
    seconds: float = run.arguments[0]
    return seconds


def _site_of(error: BaseException) -> object:
    """Return the site of the exception behind a violation. Many bugs share one symptom."""
    incident = error.facts if isinstance(error, Violation) else None
    return incident.site if isinstance(incident, Incident) else None


def _with_one_failure(features: Features, story: Sequence[Operation]) -> Iterator[list[Operation]]:
    """Yield the plainest story for each kind of failure in a story. Most bugs need no more."""
    creation, first_nodes, *_ = story
    *_, judges_errors = creation.arguments
    kinds = {step.name for step in story}
    if not kinds.isdisjoint((*LINK_FAILURES, "pause")):
        kinds.add("partition")
    failures = [
        Operation("kill", ("a",)),
        Operation("restart", ("a", False)),
        Operation("partition", ("a",)),
    ]
    settle = Operation("settle", (False,))
    wait = Operation("run", (features.detects_within, 1.0))
    waits = [step for step in story if step.name == "run"]
    # Some bugs need an old cluster, in which the counters have grown.
    ageing = sorted(waits, key=_seconds_of)[-1:]
    for before, names, failure in itertools.product(([], ageing), ("ab", "abc"), failures):
        if failure.name in kinds and len(names) <= len(first_nodes.arguments):
            start = [
                Operation("create", (0, False, judges_errors)),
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
    if others and step.name in ("start", "partition"):
        return Operation(step.name, others)
    return None


def _plainer(features: Features, story: list[Operation]) -> Iterator[list[Operation]]:
    for index, step in enumerate(story):
        for simpler in _plainer_steps(features, step):
            yield replaced(story, index, simpler)
    for index, (first, second) in enumerate(itertools.pairwise(story)):
        if first.name == second.name == "run":
            both = Operation("run", (round(_seconds_of(first) + _seconds_of(second), 6), 1.0))
            yield [*story[:index], both, *story[index + 2 :]]
    creation, start, *_ = story
    _seed, *options = creation.arguments
    yield replaced(story, 0, Operation("create", (0, *options)))
    # The removal of nodes has left gaps in their names.
    names = dict(zip(start.arguments, "abcdefgh", strict=False))
    yield [
        Operation(name, tuple(names.get(argument, argument) for argument in arguments))
        for name, arguments in story
    ]


def _plainer_steps(features: Features, step: Operation) -> Iterator[Operation]:
    match step:
        case ("settle" | "notices_departure" | "forgets", _):
            yield Operation("settle", (False,))
        case ("run", (seconds, _)):
            plain = (1.0, 5.0, features.detects_within, features.deadline_s)
            yield from (Operation("run", (plain_s, 1.0)) for plain_s in plain if plain_s < seconds)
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
