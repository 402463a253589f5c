"""Finds crashes whose smallest inputs are the same, or go wrong in the same command."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.cause_groups.clues import Basis, Clue, ids, sharing
from fuzzfarm.harness.crashes.crash import Crash

SEARCHED_BYTES: Final = 1 << 14
"""The number of bytes of an input in which a command is looked for."""
_COMMAND: Final = re.compile(
    r"[^:]+: (?:[A-Z][^:]* [a-z]+ )?([A-Z][A-Z0-9_.]{2,}\b(?: /[^\s:]*)?)[^:]*: "
)
"""A violation's key of the form `check: COMMAND OPTIONS: difference`.

In `check: READER after COMMAND: difference`, the first command only observes the damage. An HTTP
method is a command only together with its path.
"""


def same_core(crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield the clues from equal inputs, and from commands that violations name."""
    for (_, is_exact), members in sharing(crashes, _inputs):
        what = "input" if is_exact else "minimized input, apart from its numbers"
        yield Clue(ids(members), f"have the same {what}", Basis.INPUT)
    for command, members in sharing(crashes, _commands):
        yield Clue(ids(members), f"go wrong in the command {command}", Basis.COMMAND)


def _inputs(crash: Crash) -> Iterator[tuple[bytes, bool]]:
    if crash.data and not crash.is_report:
        yield crash.data, True
        if crash.example.original_bytes is not None and crash.data.strip(b"-0123456789"):
            yield re.sub(rb"\d+", b"0", crash.data), False


def command_and_result(key: str) -> tuple[str, str]:
    """Return the command in a violation's key and the text after its options, or empty texts."""
    found = _COMMAND.match(key)
    return (found[1], key[found.end() :]) if found else ("", "")


def reader_of(key: str) -> str:
    """Return the command in a violation's key that only observes the damage, or ""."""
    found = _COMMAND.match(key)
    return key[: found.start(1)].partition(": ")[2].partition(" ")[0] if found else ""


def _commands(crash: Crash) -> Iterator[str]:
    """Yield the command that a violation names, or the input's command whose handler raised."""
    failure = crash.example.failure
    if found := _COMMAND.match(failure.about):
        yield found[1]
    elif crash.kind == "exception":
        text = crash.data[:SEARCHED_BYTES].decode("latin-1")
        commands = set(re.findall(r"(?m)^[A-Z][A-Z0-9_]{2,}\b", text))
        names = (frame.function.rpartition(".")[2].upper() for frame in failure.frames)
        yield from [name for name in names if name in commands][:1]
