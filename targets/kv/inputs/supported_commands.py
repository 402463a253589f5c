"""The commands from which a worker generates inputs: those that both oracle and subject support.

The repertoire is global, because a process has one subject and a grammar receives nothing but its
random decisions. The oracle server is queried on first use.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv.checks.confirmed_differences import ConfirmedDifferences
from fuzzfarm.targets.kv.inputs.commands import Argument, Command, command_of

LEAST: Final = 0.1
"""The lowest probability with which a chosen command is kept."""
EXHAUSTED: Final = 40
"""The number of failures at a command after which it is no longer favoured as the last step."""
SORTED: Final = dict.fromkeys(("SORT", "SORT_RO"), ("list", "set", "sorted-set"))
"""The generic commands that are also generated for specific data types, and those types."""


@dataclasses.dataclass(slots=True)
class Repertoire:
    """The oracle's commands by name, with the subject's gaps and the failures found so far."""

    commands: dict[str, Command]
    version: tuple[int, ...] = ()
    """The subject's version. Newer commands and arguments are not sent. If empty, all are sent."""
    lacks: set[str] = dataclasses.field(default_factory=set)
    """The names of the commands that the subject has rejected as unknown."""
    reported: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """For each command name, the number of inputs that failed at that command."""
    known: ConfirmedDifferences = dataclasses.field(default_factory=ConfirmedDifferences)
    _groups: dict[str, tuple[Command, ...]] = dataclasses.field(default_factory=dict)
    _options: dict[str, dict[bytes, bool]] = dataclasses.field(default_factory=dict)

    def of(self, group: str) -> tuple[Command, ...]:
        """Return the commands of a group that the subject supports."""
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
        """Return whether the subject supports the command that `words` invokes."""
        command = command_of(words, self.commands)
        return command is not None and command.name not in self.lacks and self.is_old(command.since)

    def options(self, command: Command) -> Mapping[bytes, bool]:
        """Map each option keyword of a command to whether the subject is new enough for it."""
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
        """Return whether a feature that was added in version `since` is old enough for the
        subject."""
        return not self.version or since <= self.version

    def takes(self, argument: Argument) -> bool:
        """Return whether the subject is new enough for an argument."""
        return self.is_old(argument.since)

    def lack(self, name: str) -> None:
        """Record that the subject lacks a command, so that it is no longer generated."""
        if name not in self.lacks:
            self.lacks.add(name)
            self._groups.clear()

    def promise(self, command: Command) -> int:
        """Return the weight of a command as the last step of an input.

        Bugs are more likely in commands with many options, and in commands that have already
        failed, unless they mostly show a known difference.
        """
        optional = sum(one.optional and not one.token for one in command.arguments)
        weight = 1 + 2 * min(len(self.options(command)) + optional, 3)
        weight *= 2 if 0 < self.reported[command.name] < EXHAUSTED else 1
        return max(round(weight * (1 - self.known.risk(command.name))), 1)

    def interest(self, name: str) -> float:
        """Return the probability of keeping a chosen command in the middle of an input.

        It falls with each failure at that command, because a failure hides the steps after it.
        """
        return max(1 / (1 + self.reported[name]), LEAST)


_current: Repertoire | None = None


def _nothing() -> Repertoire:
    """Return an empty repertoire, which is used until `offer` is called."""
    return Repertoire({})


_make: Callable[[], Repertoire] = _nothing


def offer(make: Callable[[], Repertoire]) -> None:
    """Set the function that builds this process's repertoire on first use."""
    global _current, _make
    _current, _make = None, make


def current() -> Repertoire:
    """Return the repertoire of this process, and build it if necessary."""
    global _current  # noqa: PLW0603 - a process has only one subject
    if _current is None:
        _current = _make()
    return _current
