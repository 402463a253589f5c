"""The options of a command that a difference needs. They belong to its name: a wrong reply with
BLOCK is another bug than the same wrong reply with COUNT, and would hide behind it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from fuzzfarm.targets.kv.commands import Argument
from fuzzfarm.targets.kv.dialog import Send
from fuzzfarm.targets.kv.sendable import Said


def has_options(said: Said) -> bool:
    """Whether a step has any option that could be left out."""
    return any(_without(said, *option) for option in _options(said.command.arguments))


def needed(said: Said, differs: Callable[[Said], bool]) -> list[str]:
    """The options without which a step `differs` no more, in the order of the documentation."""
    found = []
    for token, count in _options(said.command.arguments):
        while (plainer := _without(said, token, count)) is not None:
            if not differs(plainer):
                found.append(token.decode())
                break
            said = plainer
    return list(dict.fromkeys(found))


def _options(arguments: Sequence[Argument], optional: bool = False) -> Iterator[tuple[bytes, int]]:
    """Words that may be left out, each with the number of values behind it."""
    for one in arguments:
        if not one.token:
            yield from _options(one.parts, optional or one.optional)
        elif optional or one.optional:
            yield one.token, {"pure-token": 0, "block": len(one.parts)}.get(one.kind, 1)


def _without(said: Said, token: bytes, count: int) -> Said | None:
    """The step without an option and its values; None: it does not have that."""
    words = said.step.words
    upper = [word.upper() for word in words]
    if token not in upper[1:]:
        return None
    at = upper.index(token, 1)
    return Said(Send(words[:at] + words[at + 1 + count :], said.step.speaker), said.command)
