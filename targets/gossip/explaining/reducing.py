"""Reduces the steps of a failure by replaying simpler ones."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from fuzzfarm.targets.gossip.checks.machine.node_errors import Incident
from fuzzfarm.targets.gossip.checks.operation_table import Action
from fuzzfarm.targets.gossip.explaining.replaying import play, simulation_for
from fuzzfarm.targets.gossip.interface import Features
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit.reduction import Reduction, replaced, shortest_story
from fuzzfarm.targets.toolkit import costs, same_failure
from fuzzfarm.targets.toolkit.oracles import Violation

MOST_EVENTS: Final = 15_000
"""The simulated seconds and datagrams that all replays together may take."""
_OPENING: Final = 10
"""The cost of a new simulation, in events."""
_FEWEST_NODES: Final = 2
_SETTLE: Final = Action("settle")
Story = tuple[Action, ...]


def reduced(
    subject: OwnNodes, steps: Sequence[Action], error: BaseException
) -> tuple[Story, BaseException] | None:
    """Return the simplest story with the same failure and its error, or None if none repeats it."""
    errors: dict[Story, BaseException] = {}

    def replay(candidate: Story) -> Story | None:
        costs.reset()
        if [step.method for step in candidate[:2]] != ["create", "start"]:
            return None
        with simulation_for(subject, candidate) as simulation:
            count, raised = play(simulation, candidate)
        if raised is None or not same_failure.is_same(raised, error):
            return None
        if _site_of(error) is not None and _site_of(raised) != _site_of(error):
            return None
        errors[candidate[:count]] = raised
        return candidate[:count]

    whole = replay(tuple(step for step in steps if step.method != "run" or step.seconds > 0))
    if whole is None:
        return None
    search = Reduction(whole, replay, MOST_EVENTS, lambda _: _OPENING + costs.spent())
    search.accepts_any(_with_one_failure(subject.features, whole))
    search.run(_cheaper)  # this makes all further replays quicker
    story = shortest_story(
        search, lambda case: itertools.chain(_cheaper(case), _plainer(subject.features, case))
    )
    return story, errors[story]


def _site_of(error: BaseException) -> object:
    """Return the site of the exception behind a violation. Many bugs share one symptom."""
    incident = error.facts if isinstance(error, Violation) else None
    return incident.site if isinstance(incident, Incident) else None


def _with_one_failure(features: Features, story: Story) -> Iterator[Story]:
    """Yield the plainest story for each kind of failure in a story. Most bugs need no more."""
    creation, start, *_ = story
    creation = replace(creation, seed=0, thorough=False)
    kinds = {"partition" if step.row.isolates else step.method for step in story}
    failures = [Action(kind, ("a",)) for kind in ("kill", "restart", "partition") if kind in kinds]
    wait = Action("run", seconds=features.detects_within)
    waits = [step for step in story if step.method == "run"]
    # Some bugs need an old cluster, in which the counters have grown.
    ageing = sorted(waits, key=lambda step: step.seconds)[-1:]
    for before, names, failure in itertools.product(([], ageing), ("ab", "abc"), failures):
        if len(names) <= len(start.nodes):
            yield creation, Action("start", tuple(names)), _SETTLE, *before, failure, wait, _SETTLE


def _cheaper(story: Story) -> Iterator[Story]:
    """Yield the story with fewer nodes, and without the thorough checks."""
    creation, start, *steps = story
    if len(start.nodes) > _FEWEST_NODES:
        for name in reversed(start.nodes):
            yield tuple(filter(None, (_without(name, step) for step in story)))
    yield replace(creation, thorough=False), start, *steps


def _without(name: str, step: Action) -> Action | None:
    """Return a step for a cluster that lacks a node, or None if it needs that node."""
    if name not in step.nodes:
        return step
    others = tuple(node for node in step.nodes if node != name)
    if others and step.method in ("start", "partition"):
        return replace(step, nodes=others)
    return None


def _plainer(features: Features, story: Story) -> Iterator[list[Action]]:
    for index, step in enumerate(story):
        for simpler in _plainer_steps(features, step):
            yield replaced(story, index, simpler)
    for index, (first, second) in enumerate(itertools.pairwise(story)):
        if first.method == second.method == "run":
            both = Action("run", seconds=round(first.seconds + second.seconds, 6))
            yield [*story[:index], both, *story[index + 2 :]]
    creation, start, *steps = story
    yield [replace(creation, seed=0), start, *steps]
    # The removal of nodes has left gaps in their names.
    names = dict(zip(start.nodes, "abcdefgh", strict=False))
    yield [replace(step, nodes=tuple(names[node] for node in step.nodes)) for step in story]


def _plainer_steps(features: Features, step: Action) -> Iterator[Action]:
    if step.method == "run":
        plain = (1.0, 5.0, features.detects_within, features.deadline_s)
        yield from (Action("run", seconds=seconds) for seconds in plain if seconds < step.seconds)
    elif step.row.is_checking:
        yield _SETTLE
    elif step.row.isolates:
        yield Action("partition", step.nodes[:1])
    elif step.method in ("leave", "restart"):
        yield Action("kill", step.nodes)
    yield replace(step, moves=False, size=1, ttl_s=None)
