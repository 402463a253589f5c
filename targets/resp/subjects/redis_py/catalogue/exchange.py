"""The `CallAndReply` record that reply generators return, and helpers for generating replies."""

from __future__ import annotations

import dataclasses
import decimal
import math
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from fuzzfarm.targets.resp.inputs.frames import (
    NULL,
    Array,
    Boolean,
    Bulk,
    Double,
    Frame,
    Integer,
    Map,
    Set,
    Simple,
    Verbatim,
    children,
)
from fuzzfarm.targets.toolkit.drawing import Draw

WORDS: Final = (
    b"a", b"key", b"x:1", b"", b"0", b"-1", b"1.5", b"inf", b"nan", b"None", b"OK", b"a b",
    b"a=b", b"a,b", b"a:b", b"a@b", b"a|b", b"*", b"\xc3\xa9", b"\xff", b"\0", b"\r\n", b"\n",
    b"functions", b"1-0", b"flags", b"(nil)", b"~*", b"127.0.0.1:6379", b"name", b"len",
)  # fmt: skip
PLAIN: Final = (
    b"a", b"app", b"node-1", b"worker_2", b"x.y", b"db0", b"caf\xc3\xa9", b"0", b"1.5",
    b"127.0.0.1:6379", b"[::1]:6379", b"::1", b"cron", b"default", b"redis-py", b"7.4.0",
)  # fmt: skip
NUMBERS: Final = (0, 1, 2, -1, 3, 255, 1526569495631, 2**31, 2**53 + 1, 2**63 - 1, -(2**63))
SCORES: Final = (
    0.0,
    1.0,
    -1.0,
    1.5,
    3.25,
    1e21,
    1.7732526297292595e18,
    1e-7,
    -2.5e-300,
    5e-324,
    float("inf"),
    float("-inf"),
    2.0**53,
    123456789.0,
)


@dataclasses.dataclass(frozen=True, slots=True)
class CallAndReply:
    """A client call, the server's reply to it, and the requirements for the returned value."""

    method: str
    """The name of the client method to call, such as `xinfo_stream`."""
    reply: Frame
    """The reply in its RESP3 form."""
    arguments: tuple[Any, ...] = ()
    options: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    older: Frame | None = None
    """The reply in its RESP2 form, or None to derive it from `reply` with the function `older`."""
    kept: tuple[object, ...] | None = None
    """The strings and numbers that the returned value must contain, at least as often as they are
    listed.

    None means every string and number in the reply.
    """
    kinds: tuple[type, ...] = ()
    """The documented types of the returned value. If empty, the type is not checked."""
    size: int | None = None
    """The expected length of the returned value, or None if the length is not checked."""
    more: tuple[Frame, ...] = ()
    """The replies to any further commands that `read` makes the client send."""
    decodes: bool = True
    """Whether `decode_responses` applies. False if the client returns bytes by design."""
    needs: str = ""
    """A `module:object.attribute` that the installed redis-py must have, or the input is
    skipped."""
    read: Callable[[Any], Any] | None = None
    """A function to call with the client instead of `method`, to test the command parsers."""
    read_as: str = ""
    """The call that `read` makes, as a finding shows it."""


Command = Callable[[Draw], CallAndReply]


def name(draw: Draw) -> bytes:
    """Generate arbitrary bytes for use as a key, member or field name."""
    return draw.choice(WORDS) if draw.chance(0.8) else draw.binary(0, 6)


def plain(draw: Draw) -> bytes:
    """Generate a word that is safe inside a text reply, without whitespace or field separators."""
    return draw.choice(PLAIN)


def number(draw: Draw) -> int:
    """Generate a signed 64-bit integer."""
    return draw.choice(NUMBERS) if draw.chance(0.7) else draw.integer(-(2**40), 2**40)


def count(draw: Draw) -> int:
    """Generate a non-negative integer for use as a length or count."""
    return abs(draw.choice(NUMBERS[:9]))


def score(draw: Draw) -> float:
    """Generate a sorted-set score, which is never NaN."""
    return draw.choice(SCORES) if draw.chance(0.7) else draw.integer(-4000, 4000) / 8


def some(draw: Draw, make: Callable[[Draw], Frame], most: int = 3) -> tuple[Frame, ...]:
    """Generate up to `most` frames by calling `make`."""
    return tuple(make(draw) for _ in range(draw.integer(0, most)))


def names(draw: Draw, most: int = 3) -> tuple[bytes, ...]:
    """Generate up to `most` distinct names."""
    return distinct(name(draw) for _ in range(draw.integer(0, most)))


def distinct(made: Iterable[bytes]) -> tuple[bytes, ...]:
    """Return the items of `made` in order, without duplicates."""
    return tuple(dict.fromkeys(made))


def bulk(draw: Draw) -> Frame:
    """Generate a bulk string with arbitrary bytes."""
    return Bulk(name(draw))


def maybe(draw: Draw, frame: Frame) -> Frame:
    """Return `frame`, or null in one case out of five."""
    return NULL if draw.chance(0.2) else frame


def texts(*words: bytes) -> Array:
    """Return an array of bulk strings."""
    return Array(tuple(map(Bulk, words)))


def table(entries: Iterable[tuple[bytes, Frame]]) -> Map:
    """Return a map whose keys are bulk strings."""
    return Map(tuple((Bulk(key), value) for key, value in entries))


def scored(draw: Draw, members: Iterable[bytes]) -> tuple[tuple[Frame, Frame], ...]:
    """Pair each member with a generated score."""
    return tuple((Bulk(member), Double(score(draw))) for member in members)


def pairs(entries: Iterable[tuple[Frame, Frame]]) -> Array:
    """Return an array that holds each pair as an array of two elements."""
    return Array(tuple(Array(entry) for entry in entries))


def flat(entries: Iterable[tuple[Frame, Frame]]) -> Array:
    """Return a flat array in which keys and values alternate."""
    return Array(tuple(part for entry in entries for part in entry))


def older(frame: Frame) -> Frame:
    """Convert a RESP3 frame to its RESP2 form.

    Maps become flat arrays, sets become arrays, booleans become integers, and doubles and verbatim
    strings become bulk strings.
    """
    match frame:
        case Map(entries):
            return Array(tuple(older(part) for entry in entries for part in entry))
        case Set(items) | Array(items):
            return Array(tuple(map(older, items)))
        case Double(value):
            return Bulk(spelled(value))
        case Boolean(value):
            return Integer(int(value))
        case Verbatim(_, data):
            return Bulk(data)
        case _:
            return frame


def spelled(value: float) -> bytes:
    """Format a double as Redis 7.2 and later do, with the fewest digits that identify it."""
    if not math.isfinite(value):
        return b"%g" % value
    if not value:
        return b"-0" if math.copysign(1, value) < 0 else b"0"
    if abs(value) <= 1 << 62 and value.is_integer():
        return b"%d" % int(value)
    sign, parts, power = decimal.Decimal(repr(value)).normalize().as_tuple()
    digits, shift = "".join(map(str, parts)), int(power)
    exponent = shift + len(digits) - 1
    if shift >= 0 and exponent < len(digits) + 7:
        text = digits + "0" * shift
    elif shift < 0 and (shift > -7 or abs(exponent) < 4):
        padded = digits.rjust(1 - shift, "0")
        text = f"{padded[:shift]}.{padded[shift:]}"
    else:
        text = f"{digits[0]}{'.' * (len(digits) > 1)}{digits[1:]}e{exponent:+d}"
    return f"{'-' * sign}{text}".encode()


def leaves(frame: Frame) -> list[object]:
    """Return every string and number in `frame`, including map keys."""
    found: list[object] = []
    waiting = [frame]
    while waiting:
        current = waiting.pop()
        waiting.extend(children(current))
        match current:
            case Bulk(data) | Verbatim(_, data):
                found.append(data)
            case Simple(text):
                found.append(text)
            case Integer(value) | Double(value) | Boolean(value):
                found.append(value)
            case _:  # nulls and aggregates have no value of their own
                pass
    return found
