"""Commands that a worker's dialogs are made of: those of the judge that the subject has as well.

A process has one subject, and grammars have no other parameter than chance: hence one repertoire in
a process. It is asked from the judge when first needed.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv.commands import Argument, Command, command_of

LEAST: Final = 0.1
"""Share of its turns that every command gets."""
EXHAUSTED: Final = 40
"""Dialogs that failed at a command, after which it promises no more than others."""
SORTED: Final = dict.fromkeys(("SORT", "SORT_RO"), ("list", "set", "sorted-set"))
"""Commands that servers call generic, and the groups whose values they are for."""


@dataclasses.dataclass(slots=True)
class Repertoire:
    """Commands by name, what the subject does not have, and what was told of it."""

    commands: dict[str, Command]
    version: tuple[int, ...] = ()
    """Version of the subject; newer arguments are not sent. Empty: all are."""
    lacks: set[str] = dataclasses.field(default_factory=set)
    """Names of commands that the subject said it does not know."""
    told: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """Name of a command → dialogs that failed at it."""
    confirmed: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """Name of a difference → dialogs that showed it."""
    _groups: dict[str, tuple[Command, ...]] = dataclasses.field(default_factory=dict)
    _options: dict[str, dict[bytes, bool]] = dataclasses.field(default_factory=dict)

    def of(self, group: str) -> tuple[Command, ...]:
        """The commands of a group that the subject has."""
        found = self._groups.get(group)
        if found is None:
            found = self._groups[group] = tuple(
                command
                for name, command in sorted(self.commands.items())
                if group in (command.group, *SORTED.get(name, ()))
                and name not in self.lacks
                and self.is_old(command.since)
            )
        return found

    def has(self, words: Sequence[bytes]) -> bool:
        """Whether the subject has the command that these words begin with."""
        command = command_of(words, self.commands)
        return command is not None and command.name not in self.lacks and self.is_old(command.since)

    def options(self, command: Command) -> Mapping[bytes, bool]:
        """Word of each option of a command → whether the subject is new enough for it."""
        if command.name not in self._options:
            self._options[command.name] = dict(sorted(self._tokens(command.arguments, True)))
        return self._options[command.name]

    def _tokens(self, arguments: Sequence[Argument], taken: bool) -> Iterator[tuple[bytes, bool]]:
        for argument in arguments:
            is_taken = taken and self.takes(argument)
            if argument.token:
                yield argument.token, is_taken
            yield from self._tokens(argument.parts, is_taken)

    def is_old(self, since: tuple[int, ...]) -> bool:
        """Whether the subject is as new as this."""
        return not self.version or since <= self.version

    def takes(self, argument: Argument) -> bool:
        """Whether the subject is new enough for an argument."""
        return self.is_old(argument.since)

    def lack(self, name: str) -> None:
        """Leave out a command from now on."""
        if name not in self.lacks:
            self.lacks.add(name)
            self._groups.clear()

    def promise(self, command: Command) -> int:
        """Weight of a command as the last of a dialog: bugs are where options are, and beside other
        bugs."""
        optional = sum(one.optional and not one.token for one in command.arguments)
        weight = 1 + 2 * min(len(self.options(command)) + optional, 3)
        return 2 * weight if 0 < self.told[command.name] < EXHAUSTED else weight

    def interest(self, name: str) -> float:
        """Share of its turns that a command still gets: it has less of them with each dialog that
        failed at it, and hid what came behind."""
        return max(1 / (1 + self.told[name]), LEAST)


_current: Repertoire | None = None


def _nothing() -> Repertoire:
    """Repertoire without commands, until `offer` is called."""
    return Repertoire({})


_make: Callable[[], Repertoire] = _nothing


def offer(make: Callable[[], Repertoire]) -> None:
    """Say how the repertoire of this process is made."""
    global _current, _make
    _current, _make = None, make


def current() -> Repertoire:
    """The repertoire of this process."""
    global _current  # noqa: PLW0603 - one subject in a process
    if _current is None:
        _current = _make()
    return _current
