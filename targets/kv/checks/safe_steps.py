"""Selects the steps that may be sent to a user's server, and estimates their memory use.

A step must name only fuzzfarm's keys, must not walk the key space, and must fit a memory budget.
The oracle server reports which arguments of a command are keys.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kv.checks.sending import CommandServer
from fuzzfarm.targets.kv.inputs.arguments import BY_CHANCE
from fuzzfarm.targets.kv.inputs.dialog import Step
from fuzzfarm.targets.kv.inputs.sendable import SendableStep
from fuzzfarm.targets.kv.inputs.values import NAMES
from fuzzfarm.targets.kv.subjects.free_memory import MIB
from fuzzfarm.targets.toolkit.remarks import remark

MAX_BYTES: Final = 16 * MIB
"""The memory budget of one command sequence."""
TOO_LARGE: Final = "commands not sent because they could allocate too much memory"
SEES_ALL: Final = frozenset({"KEYS", "SCAN"})
"""Commands that walk the key space."""
BY_PATTERN: Final = frozenset({"SORT", "SORT_RO"})
"""Commands that read keys by a pattern, after BY or GET."""
_WORD_BYTES: Final = 32
"""Overhead of an element in a collection or a reply, with the key prefix."""
_ITEM_BYTES: Final = 64
"""Memory that a server may reserve for each item that a count requests."""
_EXPANDING: Final = {"PFADD": 12_304, "PFMERGE": 12_304, "INCRBYFLOAT": 5120, "HINCRBYFLOAT": 5120}
"""Size of the value that a command can make of a few bytes: a dense HyperLogLog, or 1e4932."""
_NUMBER: Final = re.compile(rb"[#+-]*(\d{1,18})")


@dataclasses.dataclass(frozen=True, slots=True)
class _Load:
    """Upper estimates, in bytes, for the steps so far."""

    payload: int = 0
    """Size of the largest value, without overhead."""
    stored: int = 0
    """Size of the largest value in memory or in a reply."""
    total: int = 0
    """Sum of all values, replies and temporary buffers. A pipeline holds all replies at once."""

    def after(self, sendable: SendableStep) -> _Load:
        """Return the estimates after one more step."""
        name, words = sendable.command.name, sendable.step.words
        payload = sum(map(len, words[1:])) + _EXPANDING.get(name, 0) + _padding(name, words)
        stored = payload + _WORD_BYTES * len(words)
        # Each argument can copy a whole value, into the reply (MGET) or into another key.
        total = 2 * stored + self.stored * (len(words) - 1) + _reserved(name, words)
        if name == "LCS":
            total += 4 * (self.payload + 1) ** 2  # its table has a cell for each pair of bytes
        if not sendable.command.writes:
            payload = stored = 0
        return _Load(self.payload + payload, self.stored + stored, self.total + total)


def confine(
    steps: Sequence[Step | SendableStep], judge: CommandServer
) -> tuple[list[Step | SendableStep], int]:
    """Return the steps that may be sent, and an upper estimate of their memory in bytes."""
    allowed: list[Step | SendableStep] = []
    load = _Load()
    for step in steps:
        if isinstance(step, SendableStep):
            if not _is_own(step, judge):
                continue
            grown = load.after(step)
            if grown.total > MAX_BYTES:
                remark(TOO_LARGE)
                continue
            load = grown
        allowed.append(step)
    return allowed, load.total


def _is_own(sendable: SendableStep, judge: CommandServer) -> bool:
    """Return whether a step touches only the farm's keys."""
    name, words = sendable.command.name, sendable.step.words
    if name in SEES_ALL:
        return False
    if name in BY_PATTERN and {b"BY", b"GET"} & {*map(_token, words)}:
        return False
    # The oracle reports only the last destination. Another server may use the first one.
    if name.startswith(("SORT", "GEORADIUS")) and any(
        key not in NAMES for key in _following(words, (b"STORE", b"STOREDIST"))
    ):
        return False
    if not sendable.command.arguments:
        return True
    keys = judge.ask(b"COMMAND", b"GETKEYS", *words)
    return isinstance(keys, list) and all(key in NAMES for key in keys)


def _padding(name: str, words: Sequence[bytes]) -> int:
    """Return the size to which a command extends a string in order to reach its offset."""
    if name == "SETRANGE":
        return sum(map(_magnitude, words[2:3]))
    if name == "SETBIT":
        return sum(map(_magnitude, words[2:3])) // 8
    if name == "BITFIELD":  # `#N` counts fields of up to 8 bytes
        offsets = _following(words, (b"SET", b"INCRBY"), distance=2)
        return sum(8 * _magnitude(at) if b"#" in at else _magnitude(at) // 8 for at in offsets)
    return 0


def _reserved(name: str, words: Sequence[bytes]) -> int:
    """Return the memory that counts can make a server allocate, however little a key holds.

    A negative count repeats members, and XAUTOCLAIM reserves its whole reply in advance.
    """
    counts = [*_following(words, (b"COUNT",)), *(words[2:3] if name in BY_CHANCE else ())]
    return _ITEM_BYTES * sum(map(_magnitude, counts))


def _magnitude(word: bytes) -> int:
    """Return the largest number that a server could read in a word, without its sign."""
    plain = _NUMBER.fullmatch(word)
    if plain is not None:
        return int(plain[1])
    # `now+1s`, `1e9` and `0x7fffffff` become large numbers here or in a lenient server.
    return 1 << 63 if re.search(rb"\d", word) else 0


def _following(words: Sequence[bytes], tokens: Sequence[bytes], distance: int = 1) -> list[bytes]:
    """Return the arguments that come `distance` words after one of the tokens."""
    pairs = zip(words[1:], words[1 + distance :], strict=False)
    return [argument for word, argument in pairs if _token(word) in tokens]


def _token(word: bytes) -> bytes:
    """Return a word as Redis compares it with its options: as a C string, ignoring case."""
    return word.partition(b"\0")[0].upper()
