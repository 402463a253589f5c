"""Commands of a dialog that are sent: those on data that the judge describes, if servers can agree.

Dialogs are bytes that anything may have changed: this is the guard behind which no command
administers, dials out, or waits for ever.
"""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv.arguments import BY_CHANCE, EVERYTHING
from fuzzfarm.targets.kv.commands import Command, command_of
from fuzzfarm.targets.kv.dialog import MAX_WAITS, Send, Step, Wait, life_ms, lives_ms

MOST_S: Final = 0.02
"""Seconds that a command may wait for another client."""
MOST_MS: Final = 30
"""Longest life, in milliseconds, whose end is waited for."""
MOST_WAITING: Final = 5
"""Commands of a dialog that may wait."""
CLOSE_MS: Final = 1000
"""Milliseconds within which two ends may come in any order: some are told in whole seconds."""
_ALONE: Final = ("MULTI", "EXEC", "DISCARD")
"""Commands without arguments."""
_COMPARES: Final = frozenset({b"GT", b"LT"})
"""Options with which an end is set only when it is later, or earlier, than the one there is."""
_FIRST: Final = (b"BLMPOP", b"BZMPOP")
"""Blocking commands whose first argument says how long they wait; of the others it is the last,
or follows BLOCK."""
_READS: Final = (b"XREAD", b"XREADGROUP")
"""Commands that wait only with BLOCK."""


@dataclasses.dataclass(frozen=True, slots=True)
class Said:
    """A step that is sent, and what is known of its command."""

    step: Send
    command: Command

    @property
    def waits(self) -> bool:
        """Whether its reply may wait for another client."""
        return self.command.blocks and may_wait(self.step.words)


def sendable(steps: Sequence[Step], commands: Mapping[str, Command]) -> list[Step | Said]:
    """The steps that may be sent. What ends within a dialog has ended before the next command:
    whether that comes in time is chance."""
    found: list[Step | Said] = []
    opened: set[int] = set()
    lives: list[int] = []
    waiting = ends = 0
    for step, following in itertools.zip_longest(steps, steps[1:]):
        if not isinstance(step, Send):
            found.append(step)
            continue
        command = command_of(step.words, commands)
        if command is None or _is_chance(command, step.words) or _leaves(command, step.words):
            continue
        if command.name in _ALONE and len(step.words) > 1:
            continue  # it neither begins nor ends a transaction then, which whoever plays it counts
        if command.name in ("MULTI", "WATCH") and step.speaker in opened:
            continue  # Valkey 9 gives up the transaction then, older servers go on
        if command.name == "MULTI":
            opened.add(step.speaker)
        elif command.name in ("EXEC", "DISCARD"):
            opened.discard(step.speaker)
        waits = command.blocks and may_wait(step.words)
        waiting += waits
        if waits and waiting > MOST_WAITING:
            continue
        words = _shortened(step.words) if waits else step.words
        asked = lives_ms(words)
        if _COMPARES & {word.upper() for word in words[3:]} and any(
            abs(one - other) <= CLOSE_MS for one in asked for other in lives
        ):
            continue  # which of the two ends is the later one is chance
        lives += asked
        ends_ms = life_ms(words)
        ends += ends_ms > 0
        if ends_ms and (ends_ms > MOST_MS or ends > MAX_WAITS or step.speaker in opened):
            continue
        found.append(Said(Send(words, step.speaker), command))
        if ends_ms and not (isinstance(following, Wait) and following.ms > ends_ms):
            found.append(Wait(ends_ms + 2))
    return found


def _is_chance(command: Command, words: Sequence[bytes]) -> bool:
    """Whether two right servers may leave different things behind."""
    if command.name in BY_CHANCE:
        return EVERYTHING not in words[2:3]
    if command.name == "SORT":  # texts that are equal by what they are sorted by have no order
        return {b"BY", b"ALPHA", b"STORE"} <= {word.upper() for word in words}
    # An entry that is named by the time; and as many go as suits the form in memory.
    return command.name in ("XADD", "XTRIM") and bool({b"*", b"~"} & {*words})


def _leaves(command: Command, words: Sequence[bytes]) -> bool:
    """Whether a command writes to another database."""
    return command.name == "COPY" and any(word.upper().startswith(b"DB") for word in words[3:])


def may_wait(words: Sequence[bytes]) -> bool:
    """Whether a command that can wait does so: some do only when they are told to."""
    return words[0].upper() not in _READS or any(map(_is_block, words))


def _is_block(word: bytes) -> bool:
    """Return whether a word is the option BLOCK, which Redis reads only up to a zero byte."""
    return word.partition(b"\0")[0].upper() == b"BLOCK"


def _shortened(words: tuple[bytes, ...]) -> tuple[bytes, ...]:
    """The words of a blocking command, which waits for a moment at most."""
    changed = list(words)
    if words[0].upper() in _READS:
        for place, word in enumerate(words[:-1], 1):
            if _is_block(word):
                changed[place] = _at_most(words[place], 1000)
        return tuple(changed)
    place = 1 if words[0].upper() in _FIRST else -1
    if len(words) > 1:
        changed[place] = _at_most(words[place], 1)
    return tuple(changed)


def _at_most(word: bytes, unit: int) -> bytes:
    """The time to wait, or `MOST_S` in place of a longer one."""
    try:
        wait = float.fromhex(word.decode()) if word[:2].lower() == b"0x" else float(word)
    except (ValueError, OverflowError):
        if word[:3] != b"now":
            return word  # it is refused
        wait = 0.0  # a moment becomes a number: decades
    return word if 0 < wait <= MOST_S * unit or wait < 0 else b"%g" % (MOST_S * unit)
