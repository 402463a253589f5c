"""The known deviations of MessagePack implementations."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.formats.implementation import DecodeOutcome
from fuzzfarm.targets.toolkit.deviations import Exemption


def _stack(_data: bytes, mine: DecodeOutcome, _theirs: DecodeOutcome) -> bool:
    return mine.refused is not None and (
        mine.refused.startswith("StackError") or "recursion limit" in mine.refused.lower()
    )


DEPTH: Final = Exemption(
    "MessagePack depth", "msgpack documents StackError for too deep nesting", _stack
)
ITS_DEPTH: Final = Exemption(
    "MessagePack depth of another interface",
    "a container whose header is read separately does not count as a nesting level",
    lambda data, mine, theirs: _stack(data, theirs, mine),
)
TWINS_DEPTH: Final = Exemption(
    "MessagePack depth of the implementation in Python",
    "it hits Python's recursion limit before 1024 levels, but only in a long input",
    lambda data, mine, theirs: len(data) > 512 and _stack(data, theirs, mine),
)
TIMESTAMPS: Final = Exemption(
    "MessagePack timestamps",
    "the format can encode timestamps that denote no valid time, which may be rejected",
    lambda data, mine, theirs: not mine.accepted and theirs.accepted and b"\xff" in data,
)
CODES: Final = Exemption(
    "MessagePack extension codes",
    "msgpack documents that negative codes are reserved and an ExtType code is 0 to 127",
    lambda _data, mine, _theirs: "code must be" in (mine.refused or ""),
)
