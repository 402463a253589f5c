"""Tracks the replies and keys of a command sequence whose values Redis leaves unspecified.

A lexicographic range is unspecified on a sorted set whose scores differ. If such a command writes,
its keys may differ from the oracle's from then on.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from fuzzfarm.targets.kv.checks.agreement.deviations import BY_LETTERS
from fuzzfarm.targets.kv.inputs.dialog import Step
from fuzzfarm.targets.kv.inputs.sendable import SendableStep
from fuzzfarm.targets.kv.inputs.values import NAMES
from fuzzfarm.targets.toolkit.wire.resp_client import Reply

TRANSACTIONS: Final = frozenset({"MULTI", "EXEC", "DISCARD", "WATCH"})

Steps = Sequence[Step | SendableStep]


@dataclasses.dataclass(frozen=True, slots=True)
class Choice:
    """The behaviour that is unspecified after one step."""

    reply: bool = False
    """Whether the reply to this step is unspecified."""
    keys: frozenset[bytes] = frozenset()
    """The names of the keys whose contents are unspecified."""

    def covers(self, steps: Iterable[SendableStep]) -> bool:
        """Return whether the reply to these steps may differ. A keyless step may read any key."""
        named = [keys_of(sendable) for sendable in steps]
        return self.reply or any(not keys or keys & self.keys for keys in named if self.keys)


def choices(steps: Steps, members: Callable[[Steps, bytes], Reply]) -> list[Choice]:
    """Return the behaviour that is unspecified after each step.

    `members` runs the given steps and returns the members and scores of a key.
    """
    found = []
    keys: frozenset[bytes] = frozenset()
    queued: dict[int, bool] = {}
    for index, sendable in enumerate(steps):
        free = False
        if isinstance(sendable, SendableStep):
            named = keys_of(sendable)
            free = _is_by_letters(sendable) and _have_scores(steps[:index], named, members)
            if sendable.command.writes and (free or named & keys):
                keys |= named
            free = _of_transaction(sendable, free, queued)
        found.append(Choice(free, keys))
    return found


def _of_transaction(sendable: SendableStep, free: bool, queued: dict[int, bool]) -> bool:
    """Return whether a reply is unspecified. The reply to EXEC is if any queued reply is.

    `queued` records, for each connection, whether a queued command had an unspecified reply.
    """
    speaker = sendable.step.speaker
    if sendable.command.name == "EXEC":
        return queued.pop(speaker, False)
    queued[speaker] = sendable.command.name != "MULTI" and (free or queued.get(speaker, False))
    return free


def keys_of(sendable: SendableStep) -> frozenset[bytes]:
    """Return the names of the keys that a step may access."""
    return frozenset(sendable.step.words[1:]).intersection(NAMES)


def _is_by_letters(sendable: SendableStep) -> bool:
    return any(b"LEX" in word.upper() for word in sendable.step.words)


def _have_scores(
    before: Steps, names: Iterable[bytes], members: Callable[[Steps, bytes], Reply]
) -> bool:
    """Return whether one of the keys has members with different scores after the steps `before`.

    Queued commands count as executed, because they will have run before the range command does.
    """
    done = [
        step
        for step in before
        if not (isinstance(step, SendableStep) and step.command.name in TRANSACTIONS)
    ]
    return any(BY_LETTERS.excuses(members(done, name)) for name in sorted(names))
