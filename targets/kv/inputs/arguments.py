"""Generates command arguments from the argument trees in `COMMAND DOCS`.

The tree defines the syntax, and the name of each argument selects plausible values.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv.inputs import values
from fuzzfarm.targets.kv.inputs.commands import NOT_SENT, Argument, Command
from fuzzfarm.targets.kv.inputs.supported_commands import Repertoire
from fuzzfarm.targets.toolkit.drawing import Draw, some

OPTION: Final = 0.3
"""The probability that an optional argument is included."""
WRONG_COUNT: Final = 0.03
"""The probability that a count of keys or fields does not match the arguments after it."""
REORDERED: Final = 0.3
"""The probability that an option is moved before earlier options."""
BOTH: Final = 0.04
"""The probability that two mutually exclusive options are both included."""
SMALL_LETTERS: Final = 0.04
"""The probability that an option is written in lower case."""
BY_CHANCE: Final = frozenset({"SPOP", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER"})
"""The commands that select members at random."""
EVERYTHING: Final = b"1000"
"""The count that makes the commands in `BY_CHANCE` select all members, so that servers agree."""
UNITS: Final = {b"M": b"m", b"KM": b"km", b"FT": b"ft", b"MI": b"mi"}
"""Distance units in lower case, which all releases accept."""
Value = Callable[["ArgumentWriter", Argument], bytes]


class ArgumentWriter:
    """A generator for the arguments of one command. It calls `keys` to choose each key."""

    def __init__(
        self,
        draw: Draw,
        repertoire: Repertoire,
        command: Command,
        keys: Callable[[], bytes],
        stream: EntryIds,
    ) -> None:
        self.draw = draw
        self.command = command
        self.stream = stream
        self.short_ms = 0
        """The generated time to live in milliseconds, if it is short enough to wait for.

        Otherwise 0.
        """
        self._repertoire = repertoire
        self._keys = keys
        self._count = 0
        """The number of values that repeated arguments must have, or 0 for any number."""

    def words(self) -> list[bytes]:
        """Return the command's name and its generated arguments."""
        return [*self.command.words, *self._all(self.command.arguments)]

    def _all(self, arguments: Sequence[Argument]) -> list[bytes]:
        found: list[list[bytes]] = []
        options = 0  # the number of consecutive options at the end of `found`
        for argument in arguments:
            if argument.optional and not self.draw.chance(self._share()):
                continue
            if self._is_sent(argument):
                options = options + 1 if _is_option(argument) else 0
                moves = options > 1 and self.draw.chance(REORDERED)
                back = self.draw.integer(1, options - 1) if moves else 0
                found.insert(len(found) - back, self._one(argument))
        return [word for words in found for word in words]

    def _is_sent(self, argument: Argument) -> bool:
        return argument.name not in NOT_SENT and self._repertoire.takes(argument)

    def _share(self) -> float:
        """Return the probability of an optional argument, which is higher if there are few."""
        if self.command.name in BY_CHANCE:
            return 1.0
        return 0.5 if len(self.command.arguments) <= 3 else OPTION

    def _one(self, argument: Argument) -> list[bytes]:
        if argument.name.startswith("num") and argument.kind == "integer" and not argument.token:
            return [self._counted()]
        times = 1
        if argument.multiple:
            times = self._count or some(self.draw, 1, 4)
        found: list[bytes] = []
        for turn in range(times):
            if argument.token and (turn == 0 or argument.repeats_token):
                token = UNITS.get(argument.token, argument.token)
                found.append(token.lower() if self.draw.chance(SMALL_LETTERS) else token)
            found += self._plain(argument)
        return found

    def _counted(self) -> bytes:
        self._count = some(self.draw, 1, 3)
        if self.draw.chance(WRONG_COUNT):
            return values.number(self.draw)
        return b"%d" % self._count

    def _plain(self, argument: Argument) -> list[bytes]:
        """Generate the value of an argument, without its keyword."""
        match argument.kind:
            case "pure-token":
                return []
            case "oneof":
                parts = [part for part in argument.parts if self._is_sent(part)]
                times = bool(parts) * (1 + (_is_option(argument) and self.draw.chance(BOTH)))
                return [word for _ in range(times) for word in self._one(self.draw.choice(parts))]
            case "block":
                if argument.name == "streams":
                    self._count = self.draw.integer(1, 2)
                elif argument.token == b"" and argument.name == "polygon":
                    self._count = 3
                return self._all(argument.parts)
            case "key":
                return [self._keys()]
            case "pattern":
                return [self.draw.choice(_PATTERNS.get(argument.name, values.PATTERNS))]
        write = _BY_NAME.get(argument.name)
        if write is not None:
            return [write(self, argument)]
        if argument.kind == "integer":
            return [values.number(self.draw)]
        if argument.kind == "double":
            return [values.score(self.draw)]
        return [values.text(self.draw)]


def _is_option(argument: Argument) -> bool:
    """Return whether an argument is optional and is identified by a keyword, not by position."""
    is_named = argument.token or (argument.parts and all(part.token for part in argument.parts))
    return argument.optional and bool(is_named)


class EntryIds:
    """A generator of increasing stream entry IDs for one command sequence."""

    def __init__(self) -> None:
        self.last = 0

    def following(self, draw: Draw) -> bytes:
        """Return an ID for a new entry, or occasionally one that may be too low or invalid."""
        if draw.chance(0.05):
            return draw.choice((b"0-0", b"1-*", b"1", b"5-5", b"x"))
        return self.new()

    def new(self) -> bytes:
        """Return an ID that is greater than all earlier ones."""
        self.last += 1
        return b"%d-0" % self.last

    def known(self, draw: Draw) -> bytes:
        """Return an ID in or next to the range of the entries added so far."""
        return b"%d-0" % draw.integer(0, self.last + 1)


def _id(writer: ArgumentWriter, _argument: Argument) -> bytes:
    """Generate a stream ID in a form that suits the command."""
    draw, name = writer.draw, writer.command.name
    match name:
        case "XADD":
            return writer.stream.following(draw)
        case "XREADGROUP":
            return b">" if draw.chance(0.75) else draw.choice((b"0", writer.stream.known(draw)))
        case "XREAD":
            return draw.choice((b"0", b"0", b"0", b"0", b"$", b"+", writer.stream.known(draw)))
        case "XGROUP CREATE" | "XGROUP SETID":
            return draw.choice((b"0", b"0", b"$", writer.stream.known(draw)))
    return writer.stream.known(draw)


def _edge(writer: ArgumentWriter, argument: Argument) -> bytes:
    """Generate the start or end of a range of stream IDs, indexes or bytes."""
    draw = writer.draw
    if writer.command.group == "stream":
        if draw.chance(0.5):  # otherwise most ranges would be empty
            return b"-" if argument.name == "start" else b"+"
        known = writer.stream.known(draw)
        return draw.choice((b"-", b"+", known, known, b"(" + known, b"0"))
    if writer.command.name in ("ZRANGE", "ZRANGESTORE") and draw.chance(0.5):
        return draw.choice(values.BOUNDS + values.LEXICAL)
    return draw.choice(values.INDEXES)


def _of(choices: Sequence[bytes]) -> Value:
    return lambda writer, _: writer.draw.choice(choices)


def _count(writer: ArgumentWriter, _argument: Argument) -> bytes:
    if writer.command.name in BY_CHANCE:
        return EVERYTHING
    return writer.draw.choice((b"1", b"1", b"2", b"2", b"3", b"10", b"10", b"0", b"-1"))


def _threshold(writer: ArgumentWriter, _argument: Argument) -> bytes:
    draw = writer.draw
    return draw.choice((b"0", b"1", b"2", b"3", writer.stream.known(draw)))


def _milliseconds(writer: ArgumentWriter, _argument: Argument) -> bytes:
    draw = writer.draw
    if writer.command.blocks:
        return draw.choice(values.BLOCKED_MS)
    if draw.chance(0.4):
        writer.short_ms = draw.integer(1, values.MOST_SHORT_MS)
        return b"%d" % writer.short_ms
    return values.seconds(draw) + b"000" * draw.integer(0, 1)


def _seconds(writer: ArgumentWriter, _argument: Argument) -> bytes:
    return values.seconds(writer.draw)


def _bound(writer: ArgumentWriter, _argument: Argument) -> bytes:
    lexical = "LEX" in writer.command.name or writer.command.name == "ZRANGESTORE"
    return writer.draw.choice(values.LEXICAL if lexical else values.BOUNDS)


def _offset(writer: ArgumentWriter, _argument: Argument) -> bytes:
    draw = writer.draw
    if writer.command.group == "bitmap":
        return draw.choice((b"0", b"1", b"7", b"8", b"9", b"31", b"100", b"#1", b"#2", b"-1"))
    if writer.command.name == "SETRANGE":
        return draw.choice((b"0", b"1", b"5", b"40", b"-1"))
    return draw.choice((b"0", b"0", b"1", b"2", b"-1"))


_BY_NAME: Final[Mapping[str, Value]] = {
    "id": _id,
    "lastid": _id,
    "start": _edge,
    "stop": _edge,
    "end": _edge,
    "count": _count,
    "limit": _count,
    "threshold": _threshold,
    "milliseconds": _milliseconds,
    "ms": _of((b"0", b"1000")),
    "seconds": _seconds,
    "unix-time-seconds": _of(values.MOMENTS),
    "unix-time-milliseconds": _of(values.MOMENTS_MS),
    "min": _bound,
    "max": _bound,
    "offset": _offset,
    "index": _of(values.INDEXES),
    "longitude": _of(values.LONGITUDES),
    "latitude": _of(values.LATITUDES),
    "radius": _of(values.DISTANCES),
    "width": _of(values.DISTANCES),
    "height": _of(values.DISTANCES),
    "timeout": _of(values.BLOCKED_S),
    "cursor": _of((b"0",)),
    "min-idle-time": _of((b"0", b"0", b"0", b"100000")),
    "encoding": _of(values.ENCODINGS),
    "type": _of(values.TYPES),
    "group": _of(values.GROUPS),
    "consumer": _of(values.CONSUMERS),
    "bit": _of((b"0", b"1")),
    "rank": _of((b"1", b"-1", b"2", b"-2", b"0")),
    "entriesread": _of((b"0", b"1", b"2", b"-1")),
}
"""The value generator for each argument name in `COMMAND DOCS`."""
_PATTERNS: Final = {"by-pattern": values.SORTED_BY, "get-pattern": values.SORTED_GET}
