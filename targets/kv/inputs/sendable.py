"""Filters a command sequence down to data commands on which correct servers must agree.

Inputs are arbitrary mutated bytes. This filter ensures that no command administers the server,
connects to another host or blocks forever.
"""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv.inputs.arguments import BY_CHANCE, EVERYTHING
from fuzzfarm.targets.kv.inputs.commands import Command, command_of
from fuzzfarm.targets.kv.inputs.dialog import MAX_WAITS, Send, Step, Wait, life_ms, lives_ms

MOST_S: Final = 0.02
"""The longest timeout that a blocking command may have, in seconds."""
MOST_MS: Final = 30
"""The longest time to live, in milliseconds, for whose expiry an input waits."""
MOST_WAITING: Final = 5
"""The maximum number of blocking commands in one input."""
CLOSE_MS: Final = 1000
"""The distance in milliseconds within which two expiry times have no reliable order.

Some are given in whole seconds.
"""
_ALONE: Final = ("MULTI", "EXEC", "DISCARD")
"""The transaction commands that take no arguments."""
_COMPARES: Final = frozenset({b"GT", b"LT"})
"""The options that set an expiry only if it is later, or earlier, than the current one."""
_FIRST: Final = (b"BLMPOP", b"BZMPOP")
"""The blocking commands whose timeout is the first argument.

In all others it is the last argument or follows BLOCK.
"""
_READS: Final = (b"XREAD", b"XREADGROUP")
"""The commands that block only with the BLOCK option."""


@dataclasses.dataclass(frozen=True, slots=True)
class SendableStep:
    """A step that may be sent, with the description of its command."""

    step: Send
    command: Command

    @property
    def waits(self) -> bool:
        """Whether the step may block until another client acts."""
        return self.command.blocks and may_wait(self.step.words)


def sendable(steps: Sequence[Step], commands: Mapping[str, Command]) -> list[Step | SendableStep]:
    """Return the steps that may be sent, with blocking timeouts shortened.

    A wait is added after each short time to live. Otherwise the next command would race with the
    expiry.
    """
    found: list[Step | SendableStep] = []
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
            # The server would reject it, but the sender would count it as a transaction boundary.
            continue
        if command.name in ("MULTI", "WATCH") and step.speaker in opened:
            continue  # Valkey 9 aborts the transaction here, whereas older servers continue it
        if command.name == "MULTI":
            opened.add(step.speaker)
        elif command.name in ("EXEC", "DISCARD"):
            opened.discard(step.speaker)
        waits = command.blocks and may_wait(step.words)
        waiting += waits
        if waits and waiting > MOST_WAITING:
            continue
        words = _shortened(step.words) if waits else step.words
        requested = lives_ms(words)
        if _COMPARES & {word.upper() for word in words[3:]} and any(
            abs(one - other) <= CLOSE_MS for one in requested for other in lives
        ):
            continue  # timing would decide which of the two expiry times is later
        lives += requested
        ends_ms = life_ms(words)
        ends += ends_ms > 0
        if ends_ms and (ends_ms > MOST_MS or ends > MAX_WAITS or step.speaker in opened):
            continue
        found.append(SendableStep(Send(words, step.speaker), command))
        if ends_ms and not (isinstance(following, Wait) and following.ms > ends_ms):
            found.append(Wait(ends_ms + 2))
    return found


def _is_chance(command: Command, words: Sequence[bytes]) -> bool:
    """Return whether two correct servers may store different data after this command."""
    if command.name in BY_CHANCE:
        return EVERYTHING not in words[2:3]
    if command.name == "SORT":  # ties between sort keys have no defined order
        return {b"BY", b"ALPHA", b"STORE"} <= {word.upper() for word in words}
    # `*` takes an entry ID from the clock, and `~` trims according to the internal encoding.
    return command.name in ("XADD", "XTRIM") and bool({b"*", b"~"} & {*words})


def _leaves(command: Command, words: Sequence[bytes]) -> bool:
    """Return whether a command writes to another database."""
    return command.name == "COPY" and any(word.upper().startswith(b"DB") for word in words[3:])


def may_wait(words: Sequence[bytes]) -> bool:
    """Return whether a blocking command blocks with these arguments. Stream reads need BLOCK."""
    return words[0].upper() not in _READS or any(map(_is_block, words))


def _is_block(word: bytes) -> bool:
    """Return whether a word is the option BLOCK, which Redis reads only up to a zero byte."""
    return word.partition(b"\0")[0].upper() == b"BLOCK"


def _shortened(words: tuple[bytes, ...]) -> tuple[bytes, ...]:
    """Return a blocking command with its timeout limited to `MOST_S`."""
    changed = list(words)
    if words[0].upper() in _READS:
        for index, word in enumerate(words[:-1], 1):
            if _is_block(word):
                changed[index] = _at_most(words[index], 1000)
        return tuple(changed)
    index = 1 if words[0].upper() in _FIRST else -1
    if len(words) > 1:
        changed[index] = _at_most(words[index], 1)
    return tuple(changed)


def _at_most(word: bytes, unit: int) -> bytes:
    """Limit a timeout to `MOST_S`, also if it is 0 (forever). `unit` is its units per second."""
    try:
        wait = float.fromhex(word.decode()) if word[:2].lower() == b"0x" else float(word)
    except (ValueError, OverflowError):
        if word[:3] != b"now":
            return word  # the server rejects this timeout
        wait = 0.0  # `now+...` would become a Unix time, which is a timeout of decades
    return word if 0 < wait <= MOST_S * unit or wait < 0 else b"%g" % (MOST_S * unit)
