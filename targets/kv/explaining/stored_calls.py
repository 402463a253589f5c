"""Stores a test case of the user's store as its calls, and plays them again."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kv.checks.machine.in_process_judging import StoreLog
from fuzzfarm.targets.kv.checks.operation_table import TABLE
from fuzzfarm.targets.kv.explaining.reducing import forget, played
from fuzzfarm.targets.kv.interface import REOPENINGS, Aliases
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.stored_calls import Player, StoredCall, UnfitCallError

_OPEN: Final = "open"
"""The first call. Its keywords choose among the store's methods, and whether its timers run."""
_OTHER_STEPS: Final = {
    "wait": 1,
    "clock_back": 1,
    **dict.fromkeys(("count", "close", *REOPENINGS), 0),
}
"""The number of arguments of each step that is no operation of the store."""


def _calls_in(subject: OwnStore, log: object) -> list[StoredCall]:
    if not isinstance(log, StoreLog):
        return []
    options: dict[str, object] = {}
    for alias, variant in subject.aliases.items():
        if variant.shape is log.subject.shape and variant is not subject:
            options["methods"] = alias.name
    if log.subject.runs_timers:
        options["runs_timers"] = True
    calls = (StoredCall(name, arguments, {}) for name, arguments in log.operations)
    return [StoredCall(_OPEN, (), options), *calls]


def _play(subject: OwnStore, calls: Sequence[StoredCall]) -> None:
    opening, *others = calls
    if not isinstance(subject, OwnStore) or opening.name != _OPEN:
        raise UnfitCallError(opening)
    alias = Aliases.__members__.get(opening.keywords.get("methods", ""), Aliases.NONE)
    subject = subject.aliases.get(alias, subject)
    if opening.keywords.get("runs_timers") and subject.has_timers:
        subject = dataclasses.replace(subject, runs_timers=True)
    counts = {name: len(TABLE[name].parameters) for name in subject.operations} | _OTHER_STEPS
    for call in others:
        if counts.get(call.name) != len(call.arguments) or call.keywords:
            raise UnfitCallError(call)
    operations = [Operation(call.name, tuple(call.arguments)) for call in others]
    forget(subject, operations)
    _, error = played(subject, operations)
    if error is not None:
        raise error


PLAYER: Final = Player(_calls_in, _play)
