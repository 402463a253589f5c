"""Finds the options of a command that are needed to reproduce a difference.

They become part of the crash key. A wrong reply with BLOCK is a different bug from the same wrong
reply with COUNT, and one would otherwise hide the other.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from fuzzfarm.targets.kv.inputs.commands import Argument
from fuzzfarm.targets.kv.inputs.dialog import Send
from fuzzfarm.targets.kv.inputs.sendable import SendableStep


def has_options(sendable: SendableStep) -> bool:
    """Return whether a step has any option that could be removed."""
    return any(_without(sendable, *option) for option in _options(sendable.command.arguments))


def needed(sendable: SendableStep, differs: Callable[[SendableStep], bool]) -> list[str]:
    """Return the options without which `differs` becomes false, in their documented order."""
    found = []
    for token, count in _options(sendable.command.arguments):
        while (plainer := _without(sendable, token, count)) is not None:
            if not differs(plainer):
                found.append(token.decode())
                break
            sendable = plainer
    return list(dict.fromkeys(found))


def _options(arguments: Sequence[Argument], optional: bool = False) -> Iterator[tuple[bytes, int]]:
    """Yield each optional keyword, and the number of values that follow it."""
    for one in arguments:
        if not one.token:
            yield from _options(one.parts, optional or one.optional)
        elif optional or one.optional:
            yield one.token, {"pure-token": 0, "block": len(one.parts)}.get(one.kind, 1)


def _without(sendable: SendableStep, token: bytes, count: int) -> SendableStep | None:
    """Return the step without an option and its values, or None if it lacks that option."""
    words = sendable.step.words
    upper = [word.upper() for word in words]
    if token not in upper[1:]:
        return None
    at = upper.index(token, 1)
    return SendableStep(
        Send(words[:at] + words[at + 1 + count :], sendable.step.speaker), sendable.command
    )
