"""Words for argument trees: the tree says what may come, its names say what makes sense."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv import values
from fuzzfarm.targets.kv.commands import NOT_SENT, Argument, Command
from fuzzfarm.targets.kv.repertoire import Repertoire
from fuzzfarm.targets.toolkit.drawing import Draw, some

OPTION: Final = 0.3
"""Share of commands in which an optional argument is there."""
WRONG_COUNT: Final = 0.03
"""Share of numbers of keys or fields that are not those of what follows."""
REORDERED: Final = 0.3
"""Share of options that change places with a neighbour."""
BOTH: Final = 0.04
"""Share of choices between options in which two are taken."""
SMALL_LETTERS: Final = 0.04
"""Share of options that are written in small letters."""
BY_CHANCE: Final = frozenset({"SPOP", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER"})
"""Commands that take members by chance,"""
EVERYTHING: Final = b"1000"
"""and the count with which they take all of them, so that servers agree."""
UNITS: Final = {b"M": b"m", b"KM": b"km", b"FT": b"ft", b"MI": b"mi"}
"""Units as all releases take them."""
Value = Callable[["Writer", Argument], bytes]


class Writer:
    """Writes the words of one command. `keys` gives the keys that it works on."""

    def __init__(
        self,
        draw: Draw,
        repertoire: Repertoire,
        command: Command,
        keys: Callable[[], bytes],
        stream: Stream,
    ) -> None:
        self.draw = draw
        self.command = command
        self.stream = stream
        self.short_ms = 0
        """Milliseconds that the value lives, if that is so short that one can wait for its end."""
        self._repertoire = repertoire
        self._keys = keys
        self._count = 0
        """Number of things that have to follow; 0: any number."""

    def words(self) -> list[bytes]:
        """The whole command."""
        return [*self.command.words, *self._all(self.command.arguments)]

    def _all(self, arguments: Sequence[Argument]) -> list[bytes]:
        found: list[list[bytes]] = []
        options = 0  # at the end of what was found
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
        """Share of an optional argument: the only one more often than one of ten."""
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
        """The argument without its token."""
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
    """Whether an argument may be left out, and is known by a word instead of its place."""
    is_named = argument.token or (argument.parts and all(part.token for part in argument.parts))
    return argument.optional and bool(is_named)


class Stream:
    """The entries that a dialog has put into streams: their ids grow."""

    def __init__(self) -> None:
        self.last = 0

    def following(self, draw: Draw) -> bytes:
        """An id for a new entry, seldom one that is too low."""
        if draw.chance(0.05):
            return draw.choice((b"0-0", b"1-*", b"1", b"5-5", b"x"))
        return self.new()

    def new(self) -> bytes:
        """An id above all that were given."""
        self.last += 1
        return b"%d-0" % self.last

    def known(self, draw: Draw) -> bytes:
        """The id of an entry that is there, or was."""
        return b"%d-0" % draw.integer(0, self.last + 1)


def _id(writer: Writer, _argument: Argument) -> bytes:
    """An id, as the command takes one."""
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


def _edge(writer: Writer, argument: Argument) -> bytes:
    """Begin or end of a range: of ids, places or bytes."""
    draw = writer.draw
    if writer.command.group == "stream":
        if draw.chance(0.5):  # or most ranges would be empty
            return b"-" if argument.name == "start" else b"+"
        known = writer.stream.known(draw)
        return draw.choice((b"-", b"+", known, known, b"(" + known, b"0"))
    if writer.command.name in ("ZRANGE", "ZRANGESTORE") and draw.chance(0.5):
        return draw.choice(values.BOUNDS + values.LEXICAL)
    return draw.choice(values.PLACES)


def _of(choices: Sequence[bytes]) -> Value:
    return lambda writer, _: writer.draw.choice(choices)


def _count(writer: Writer, _argument: Argument) -> bytes:
    if writer.command.name in BY_CHANCE:
        return EVERYTHING
    return writer.draw.choice((b"1", b"1", b"2", b"2", b"3", b"10", b"10", b"0", b"-1"))


def _threshold(writer: Writer, _argument: Argument) -> bytes:
    draw = writer.draw
    return draw.choice((b"0", b"1", b"2", b"3", writer.stream.known(draw)))


def _milliseconds(writer: Writer, _argument: Argument) -> bytes:
    draw = writer.draw
    if writer.command.blocks:
        return draw.choice(values.BLOCKED_MS)
    if draw.chance(0.4):
        writer.short_ms = draw.integer(1, values.MOST_SHORT_MS)
        return b"%d" % writer.short_ms
    return values.seconds(draw) + b"000" * draw.integer(0, 1)


def _seconds(writer: Writer, _argument: Argument) -> bytes:
    return values.seconds(writer.draw)


def _bound(writer: Writer, _argument: Argument) -> bytes:
    lexical = "LEX" in writer.command.name or writer.command.name == "ZRANGESTORE"
    return writer.draw.choice(values.LEXICAL if lexical else values.BOUNDS)


def _offset(writer: Writer, _argument: Argument) -> bytes:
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
    "index": _of(values.PLACES),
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
"""Name of an argument → what stands for it."""
_PATTERNS: Final = {"by-pattern": values.SORTED_BY, "get-pattern": values.SORTED_GET}
