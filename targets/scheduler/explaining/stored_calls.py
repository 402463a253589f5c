"""Stores a test case of the user's scheduler as its calls, and plays them again."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit.operations import StepLog
from fuzzfarm.targets.scheduler.checks.actions import Action
from fuzzfarm.targets.scheduler.explaining import reducing
from fuzzfarm.targets.scheduler.interface import Behavior
from fuzzfarm.targets.scheduler.subjects.code import OwnParts
from fuzzfarm.targets.toolkit.stored_calls import Player, StoredCall, UnfitCallError

_OTHER_STEPS: Final = ("create", "wait", "run_due", "behave", "look", "reopen", "close")
"""The steps that need no method of their own."""


def _calls_in(_subject: object, log: object) -> list[StoredCall]:
    if not isinstance(log, StepLog):
        return []
    return [*map(_call_of, log.operations)]


def _call_of(step: Action) -> StoredCall:
    options = {
        name: getattr(step, name)
        for name, default in Action._field_defaults.items()
        if getattr(step, name) != default
    }
    if step.behavior is not None:
        options["behavior"] = step.behavior.value
    return StoredCall(step.name, (), options)


def _step_of(parts: OwnParts, call: StoredCall) -> Action:
    others = () if parts.scheduler is None else _OTHER_STEPS
    if call.name not in (*parts.names, *others):
        raise UnfitCallError(call)
    try:
        step = Action(call.name, *call.arguments, **call.keywords)
        return step._replace(behavior=Behavior(step.behavior) if step.behavior else None)
    except (TypeError, ValueError):
        raise UnfitCallError(call) from None


def _play(subject: OwnParts, calls: Sequence[StoredCall]) -> None:
    reducing.play(subject, tuple(_step_of(subject, call) for call in calls), StepLog())


PLAYER: Final = Player(_calls_in, _play)
