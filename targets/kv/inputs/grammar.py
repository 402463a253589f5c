"""Generates and mutates the inputs of `agree`: commands for one or two data types on a few keys."""

from __future__ import annotations

import itertools
import random
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv.checks.confirmed_differences import commands_of
from fuzzfarm.targets.kv.inputs import dialog, supported_commands, values
from fuzzfarm.targets.kv.inputs.arguments import ArgumentWriter, EntryIds
from fuzzfarm.targets.kv.inputs.commands import Command
from fuzzfarm.targets.kv.inputs.dialog import Send, Step, Wait
from fuzzfarm.targets.kv.inputs.initial_data import Lines, stock
from fuzzfarm.targets.kv.inputs.supported_commands import LEAST, Repertoire
from fuzzfarm.targets.toolkit.drawing import Draw, from_random, some
from fuzzfarm.targets.toolkit.grammar import Grammar

MOST_STEPS: Final = 24
THEMES: Final = (
    *("string",) * 4,
    *("hash",) * 4,
    *("list",) * 4,
    *("set",) * 3,
    *("sorted-set",) * 5,
    *("stream",) * 8,
    "geo",
    "geo",
    "bitmap",
    "bitmap",
    "hyperloglog",
)
"""The command groups (themes) of a sequence, repeated in proportion to their scope for bugs."""
FILLERS: Final[Mapping[str, tuple[str, ...]]] = {
    "string": ("SET", "SET", "MSET", "APPEND"),
    "hash": ("HSET",),
    "list": ("RPUSH", "LPUSH"),
    "set": ("SADD",),
    "sorted-set": ("ZADD",),
    "stream": ("XADD", "XADD", "XGROUP CREATE", "XREADGROUP", "XREADGROUP", "XDEL", "XTRIM"),
    "geo": ("GEOADD",),
    "bitmap": ("SETBIT", "SET"),
    "hyperloglog": ("PFADD",),
}
"""For each theme, the commands that create data for others.

For streams, they also read and delete entries.
"""
STOCKED: Final = 0.8
"""The share of sequences that begin by filling their keys."""
BRIEF_STEPS: Final = 3
"""The usual maximum of steps between filling the keys and the last step.

It is small because a difference hides all later ones.
"""
GROUPED: Final = 0.8
"""The share of filled streams that get a consumer group, which random commands rarely set up."""
EXPIRING: Final = 0.7
"""The share of short-lived values that are left to expire and are then used by another command."""
REDRAWS: Final = 4
"""The number of attempts to generate arguments that are unlikely to show a known difference."""


class SequenceGenerator:
    """A builder for one command sequence."""

    def __init__(self, draw: Draw, known: Repertoire, themes: Sequence[str]) -> None:
        self._draw = draw
        self._known = known
        self._themes = themes
        self._stream = EntryIds()
        self._full: dict[str, Iterator[bytes]] = {}
        """For each theme, a cycle of its filled keys, so that a command with two keys gets both."""
        self.steps: list[Step] = []

    def resume(self, steps: Sequence[Step]) -> None:
        """Start from the steps of an existing sequence."""
        self.steps = list(steps)
        self._stream.last = sum(isinstance(one, Send) and one.words[0] == b"XADD" for one in steps)

    def go_on(self, speaker: int = 1) -> None:
        """Append a random command, and any steps that follow from it."""
        draw = self._draw
        theme = draw.choice(self._themes)
        if draw.chance(0.25):
            command = self._filler(theme)
        else:
            command = self._any(theme if draw.chance(0.82) else "generic")
        if command is not None:
            self.send(command, theme, speaker)

    def finish(self) -> None:
        """Append the last command.

        It cannot hide later bugs, so it favours error-prone commands.
        """
        theme = self._draw.choice(self._themes)
        commands = self._known.of(theme if self._draw.chance(0.85) else "generic")
        lots = [command for command in commands for _ in range(self._known.promise(command))]
        if lots:
            self.send(self._draw.choice(lots), theme)

    def send(self, command: Command, theme: str, speaker: int = 1, key: bytes = b"") -> None:
        """Append a command. If it sets a short expiry, often add a wait and another command."""
        draw = self._draw
        keys, last = lambda: key or self._key(theme), self._stream.last
        for _ in range(REDRAWS):
            self._stream.last = last
            writer = ArgumentWriter(draw, self._known, command, keys, self._stream)
            words = tuple(writer.words())
            risk = self._known.known.risk(command.name, words)
            if not risk or not draw.chance(risk):
                break
        self.steps.append(Send(words, speaker))
        touched = [word for word in words if word in values.NAMES]
        if writer.short_ms and touched and not key and draw.chance(EXPIRING):
            self.steps.append(Wait(writer.short_ms + 3))
            following = self._filler(theme) if draw.chance(0.5) else self._any(theme)
            if following is not None:
                self.send(following, theme, speaker, touched[0])

    def stock_up(self, theme: str) -> None:
        """Fill the usual key of a theme, and often a second one."""
        draw = self._draw
        keys = sorted(set(values.KEYS[theme]))[: draw.integer(1, 2)]
        self._full[theme] = itertools.cycle(keys)
        grouped = draw.chance(GROUPED)
        for key in keys:
            lines = self._entries(key, grouped) if theme == "stream" else stock(draw, theme, key)
            self.steps += [Send(words) for words in lines if self._known.has(words)]

    def _entries(self, key: bytes, grouped: bool) -> Lines:
        """Return commands that fill a stream, and possibly read and delete some of its entries."""
        draw, group = self._draw, values.GROUPS[0]
        lines: Lines = [
            (b"XADD", key, self._stream.new(), b"a", b"1") for _ in range(draw.integer(1, 5))
        ]
        if grouped:
            count = b"%d" % draw.integer(1, 3)
            reads = (b"XREADGROUP", b"GROUP", group, b"c", b"COUNT", count, b"STREAMS", key, b">")
            goes = ((b"XDEL", key, self._stream.known(draw)), (b"XTRIM", key, b"MAXLEN", count))
            life = [(b"XGROUP", b"CREATE", key, group, b"0"), reads, draw.choice(goes), reads]
            lines += life[: draw.choice((1, 1, 2, 2, 3, 4, 4, 4))]
        return lines

    def _key(self, theme: str) -> bytes:
        """Return a key of the theme, or occasionally any key."""
        if self._draw.chance(0.06):
            return self._draw.choice(values.NAMES)
        if theme in self._full and self._draw.chance(0.6):
            return next(self._full[theme])
        return self._draw.choice(values.KEYS[theme])

    def _filler(self, theme: str) -> Command | None:
        name = self._draw.choice(FILLERS[theme])
        return None if name in self._known.lacks else self._known.commands.get(name)

    def _any(self, group: str) -> Command | None:
        """Choose a command of a group, or return None to skip this step.

        Commands that have often failed, and commands that always block, are mostly skipped.
        """
        commands = self._known.of(group)
        if not commands:
            return None
        command = self._draw.choice(commands)
        waits = command.blocks and command.group != "stream"  # stream reads rarely block
        share = LEAST if waits else self._known.interest(command.name)
        return command if share == 1 or self._draw.chance(share) else None


def build(draw: Draw) -> bytes:
    """Generate a command sequence in which most commands are valid."""
    known = supported_commands.current()
    possible = [theme for theme in THEMES if known.of(theme)] or ["string"]
    themes = [draw.choice(possible)]
    if draw.chance(0.25):
        themes.append(draw.choice(possible))
    author = SequenceGenerator(draw, known, themes)
    stocked = draw.chance(STOCKED)
    for theme in dict.fromkeys(themes) if stocked else ():
        author.stock_up(theme)
    speakers = draw.choice((1, 1, 1, 1, 1, 1, 2, 3))
    brief = stocked and speakers == 1 and draw.chance(0.7)
    for _ in range(some(draw, 0, BRIEF_STEPS) if brief else some(draw, 1, MOST_STEPS)):
        speaker = draw.integer(1, speakers)
        if speakers > 1 and draw.chance(0.3):
            _transact(draw, author, speaker)
        author.go_on(speaker)
    author.finish()
    return dialog.write(author.steps)


def _transact(draw: Draw, author: SequenceGenerator, speaker: int) -> None:
    """Append MULTI, WATCH or UNWATCH, or EXEC or DISCARD if a transaction is open."""
    names = [step.words[0] for step in author.steps if isinstance(step, Send)]
    opened = names.count(b"MULTI") > names.count(b"EXEC") + names.count(b"DISCARD")
    if opened:
        word = draw.choice((b"EXEC", b"EXEC", b"EXEC", b"DISCARD"))
    else:
        word = draw.choice((b"MULTI", b"MULTI", b"WATCH", b"UNWATCH"))
    keys = (draw.choice(values.NAMES),) if word == b"WATCH" else ()
    author.steps.append(Send((word, *keys), speaker))


def piece(draw: Draw) -> bytes:
    """Generate a command for insertion into an existing sequence."""
    author = SequenceGenerator(draw, supported_commands.current(), (draw.choice(THEMES),))
    author.go_on()
    return dialog.write(author.steps)


def change(data: bytes, max_size: int, rng: random.Random) -> bytes:
    """Return a new sequence, a line-level mutation of `data`, or a prefix of it with new commands.

    An input that has shown a new difference after a known one comes first.
    """
    if waiting := supported_commands.current().known.waiting:
        return waiting.popleft()[:max_size]
    draw, data = from_random(rng), commands_of(data)
    steps = dialog.parse(data)
    named = {word for step in steps if isinstance(step, Send) for word in step.words[1:3]}
    themes = [theme for theme in THEMES if named.intersection(values.KEYS[theme])]
    if not themes or draw.chance(0.6):
        return build(draw)[:max_size]
    if draw.chance(0.3):
        return _LINES.mutate(data, max_size, rng)
    author = SequenceGenerator(draw, supported_commands.current(), themes)
    author.resume(steps[: draw.integer(1, MOST_STEPS)])
    for _ in range(some(draw, 0, BRIEF_STEPS)):
        author.go_on()
    author.finish()
    return dialog.write(author.steps)[:max_size]


_LINES: Final = Grammar(build, piece=piece, tokens=dialog.lines)
GRAMMAR: Final = Grammar(build, piece=piece, tokens=dialog.lines, change=change)
