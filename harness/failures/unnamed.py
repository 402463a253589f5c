"""Recognizes the failures that no report names, and distinguishes their occurrences.

The ID of such a failure may stand for several bugs, so its crash keeps several inputs.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.native.report import PROGRAM

MAX_REPORTED: Final = 16
"""The number of occurrences of one unnamed failure that a worker reports."""
MIN_DISTANCE: Final = 0.5
"""The distance from which two occurrences may be different bugs."""
MAX_COMPARED: Final = 1024
"""The number of bytes at the end of an input that are compared."""

_EXIT: Final = re.compile(r"SIG\w+|exit \d+|signal \d+|crash")
_OFFSET: Final = re.compile(r"\+0x[0-9a-f]+\)")
_VALUE: Final = re.compile(r"""0x[0-9a-f]+|\d+|"[^"\n]*"|'[^'\n]*'""")
_FRAMING: Final = re.compile(rb'\{"send": "|"(?:, "\w+": \w+)*\}|\\[nr]')
"""The parts that all message sequences share."""


def is_unnamed(failure: Failure) -> bool:
    """Return whether nothing shows where a process failed, apart from its last line of output."""
    if failure.kind not in ("death", "leak") or (failure.kind == "leak" and not failure.tool):
        return False
    if failure.tool == "Go" and failure.frames and not failure.frames[-1].file:
        return True  # its worker died, and only the name of the test is known
    is_quoted = failure.about == failure.message and _EXIT.fullmatch(failure.type)
    return not failure.frames and bool(is_quoted or not failure.about)


def notice(failure: Failure) -> tuple[str, ...]:
    """Return the lines that explain an unnamed failure, and none for any other."""
    if not is_unnamed(failure):
        return ()
    fix = "build the code"
    if failure.server and failure.tool != PROGRAM:
        fix = "have the server print a stack trace, or build it"
    return (
        "unnamed: no report shows where it failed, so this crash may be several bugs",
        f"  to separate them, {fix} with debug information and a sanitizer",
    )


class Traits(NamedTuple):
    """The features in which two occurrences of an unnamed failure may differ."""

    offsets: tuple[str, ...]
    """The innermost code addresses in a report without symbols."""
    words: frozenset[str]
    """The words of the last output."""
    pieces: frozenset[bytes]
    """The short substrings of the input."""

    def distance(self, other: Traits) -> float:
        """Return 0 for equal occurrences, up to 1 for ones that have nothing in common."""
        if self.offsets and other.offsets:
            return float(self.offsets != other.offsets)
        return max(_distance(self.words, other.words), _distance(self.pieces, other.pieces))


def traits(data: bytes, output: str) -> Traits:
    """Return the traits of an input and of the output that it caused."""
    last = "\n".join(output.splitlines()[-10:])
    bare = _FRAMING.sub(b"", data[-MAX_COMPARED:]).lower()
    return Traits(
        tuple(_OFFSET.findall(output)[:12]),
        frozenset(_VALUE.sub("", last).split()),
        frozenset(bare[at : at + 3] for at in range(max(len(bare) - 2, 1))),
    )


def _distance(one: frozenset[object], other: frozenset[object]) -> float:
    """Return the share of the smaller set that the other lacks. Junk around a trigger is free."""
    if not one or not other:
        return float(one != other)
    return 1 - len(one & other) / min(len(one), len(other))


def is_distinct(new: Traits, known: Sequence[Traits]) -> bool:
    """Return whether an occurrence differs enough from all known ones to be another bug."""
    return all(new.distance(other) >= MIN_DISTANCE for other in known)


class Variety:
    """The occurrences of unnamed failures that one process has passed on."""

    def __init__(self) -> None:
        self._seen: dict[object, list[Traits]] = {}

    def admits(self, key: object, failure: Failure, data: bytes) -> bool:
        """Return whether an occurrence is unnamed, and unlike the earlier ones with this key."""
        if not is_unnamed(failure):
            return False
        known = self._seen.setdefault(key, [])
        if len(known) >= MAX_REPORTED or not is_distinct(new := traits(data, failure.text), known):
            return False
        known.append(new)
        return True
