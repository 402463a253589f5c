"""Stores a test case of the user's nodes as the calls of a `Simulation`, and plays them again."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.gossip.checks.operation_table import STEPS, Action
from fuzzfarm.targets.gossip.explaining import replaying
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit.operations import StepLog
from fuzzfarm.targets.toolkit.stored_calls import Player, StoredCall, UnfitCallError

_OPTIONS: Final = [field for field in dataclasses.fields(Action) if field.kw_only]


def _calls_in(subject: object, log: object) -> list[StoredCall]:
    if not isinstance(subject, OwnNodes) or not isinstance(log, StepLog):
        return []
    return [*map(_call_of, log.operations)]


def _call_of(step: Action) -> StoredCall:
    options = {}
    for field in _OPTIONS:
        value = getattr(step, field.name)
        if value != field.default:
            is_range = isinstance(value, range)
            options[field.name] = (value.start, value.stop, value.step) if is_range else value
    return StoredCall(step.method, step.nodes, options)


def _step_of(call: StoredCall) -> Action:
    options = dict(call.keywords)
    if call.name not in STEPS or options.keys() - {field.name for field in _OPTIONS}:
        raise UnfitCallError(call)
    if "numbers" in options:
        options["numbers"] = range(*options["numbers"])
    return Action(call.name, tuple(call.arguments), **options)


def _play(subject: object, calls: Sequence[StoredCall]) -> None:
    story = [*map(_step_of, calls)]
    if not isinstance(subject, OwnNodes) or story[0].method != "create":
        raise UnfitCallError(calls[0])
    with replaying.simulation_for(subject, story) as simulation:
        _, error = replaying.play(simulation, story)
    if error is not None:
        raise error


PLAYER: Final = Player(_calls_in, _play)
