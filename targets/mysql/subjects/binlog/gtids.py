"""The check `gtids`: sets of global transaction IDs (GTIDs) obey set arithmetic and survive
encoding.

An input is a sequence of decisions (`binlog/choices.py`) that describes two sets. The library
parses, encodes, adds, subtracts and compares them. Overlapping sets are not added, because the
libraries document that they reject this.

Source: MySQL 8.0 Reference Manual, 19.1.3.1 (GTID sets); "Previous_gtids_log_event" for the binary
format.
"""

from __future__ import annotations

import dataclasses
import io
import re
from collections.abc import Callable, Sequence
from typing import Any, Final, Protocol

from fuzzfarm.targets.mysql.subjects.binlog.choices import Choices
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

SERVERS: Final = (
    "57b70f4e-20d3-11e5-a393-4a63946f7eac",
    "00000000-0000-0000-0000-000000000001",
    "abcdef01-2345-6789-abcd-ef0123456789",
)
EDGES: Final = (1, 2, 3, 5, 9, 10, 11, 99, 1 << 31, (1 << 63) - 10)
_ONE: Final = re.compile(r"([0-9a-fA-F-]{36})((?::\d+(?:-\d+)?)+)")
_RESULTS: Final = {
    "what was read": "a parsed set",
    "what was written as bytes": "one server's set after encoding and decoding",
    "a difference": "the difference of two sets",
    "a sum": "the union of two sets",
    "what was added to": "the left operand after a union",
    "a set written as bytes": "a set of several servers after encoding and decoding",
    "a sum of sets": "the union of sets of several servers",
}
"""The wording for each result that is checked, by its name in the crash key."""
Ranges = tuple[tuple[int, int], ...]
"""Inclusive (first, last) ranges that are sorted and neither overlap nor touch."""


@dataclasses.dataclass(frozen=True, slots=True)
class Gtids:
    """A library's constructors and decoders for GTID sets."""

    one: Callable[[str], Any]
    """The constructor for the GTIDs of one server."""
    several: Callable[[Sequence[Any]], Any]
    """The constructor for a set that covers several servers."""
    decode_one: Callable[[io.BytesIO], Any]
    decode: Callable[[io.BytesIO], Any]


class GtidLibrary(Protocol):
    """A subject that may support GTID sets."""

    @property
    def gtids(self) -> Gtids | None:
        """The subject's GTID functions, or None if it has none."""


def check(data: bytes, subject: GtidLibrary) -> None:
    """Raise Violation if a set has the wrong members. Undocumented errors propagate."""
    if subject.gtids is None:
        return
    choices = Choices(data)
    server = choices.choice(SERVERS)
    left, right = _draw(choices), _draw(choices)
    _one_server(subject.gtids, server, left, right, choices)
    _several(subject.gtids, {server: left}, _draw_several(choices))


def _draw(choices: Choices) -> Ranges:
    """Draw one to four ranges and merge them."""
    ranges = []
    for _ in range(choices.choice((1, 1, 2, 3, 4))):
        first = choices.choice(EDGES) + choices.integer(0, 3)
        ranges.append((first, first + choices.choice((0, 0, 1, 2, 7))))
    return _merged(ranges)


def _draw_several(choices: Choices) -> dict[str, Ranges]:
    chosen = [server for server in SERVERS if choices.chance(0.6)]
    return {server: _draw(choices) for server in chosen}


def _merged(ranges: Sequence[tuple[int, int]]) -> Ranges:
    found: list[tuple[int, int]] = []
    for first, last in sorted(ranges):
        if found and first <= found[-1][1] + 1:
            found[-1] = found[-1][0], max(last, found[-1][1])
        else:
            found.append((first, last))
    return tuple(found)


def _minus(left: Ranges, right: Ranges) -> Ranges:
    found = list(left)
    for start, end in right:
        parts = [((a, min(b, start - 1)), (max(a, end + 1), b)) for a, b in found]
        found = [one for pair in parts for one in pair if one[0] <= one[1]]
        found = sorted(set(found))
    return _merged(found)


def _text(server: str, ranges: Sequence[tuple[int, int]]) -> str:
    return server + "".join(f":{a}" if a == b else f":{a}-{b}" for a, b in ranges)


def _read(text: str) -> dict[str, Ranges]:
    """Parse a library's text form of a GTID set, or raise Violation if it is invalid."""
    found: dict[str, Ranges] = {}
    for part in filter(None, text.split(",")):
        match = _ONE.fullmatch(part.strip())
        if match is None:
            raise Violation(
                "gtids: the text form of a set is invalid",
                text[:200],
                key="gtids: the text of a set is none",
            )
        pairs = (word.partition("-") for word in match[2].split(":")[1:])
        ranges = [(int(first), int(last or first)) for first, _, last in pairs]
        found[match[1].lower()] = _merged([*found.get(match[1].lower(), ()), *ranges])
    return found


def _require(what: str, found: Any, wanted: dict[str, Ranges]) -> None:
    if _read(str(found)) != wanted:
        raise Violation(
            f"gtids: {_RESULTS[what]} is wrong",
            expected=wanted,
            actual=_read(str(found)),
            key=f"gtids: {what} differs",
        )


def _one_server(gtids: Gtids, server: str, left: Ranges, right: Ranges, choices: Choices) -> None:
    pieces = list(left)
    if choices.chance(0.5):
        pieces.reverse()
    note("sent", lambda: (_text(server, pieces), _text(server, right)))
    one, other = gtids.one(_text(server, pieces)), gtids.one(_text(server, right))
    _require("what was read", one, {server: left})
    data = one.encode()
    if len(data) != one.encoded_length:
        raise Violation(
            "gtids: encoded_length is wrong for one server's set",
            f"{one!s:.200}",
            expected=len(data),
            actual=one.encoded_length,
            key="gtids: the length in bytes differs",
        )
    _require("what was written as bytes", gtids.decode_one(io.BytesIO(data)), {server: left})
    rest = _minus(left, right)
    if rest:
        _require("a difference", one - other, {server: rest})
    if (other in one) != (not _minus(right, left)):
        raise Violation(
            "gtids: the subset test for one server's GTIDs is wrong",
            f"{other} in {one}",
            expected=not _minus(right, left),
            actual=other in one,
            key="gtids: what is part of a set is not, or the reverse",
        )
    if rest == left:
        _require("a sum", one + other, {server: _merged((*left, *right))})
    _require("what was added to", one, {server: left})


def _several(gtids: Gtids, one: dict[str, Ranges], other: dict[str, Ranges]) -> None:
    note("sent", lambda: [[_text(*item) for item in each.items()] for each in (one, other)])
    first, second = (
        gtids.several([gtids.one(_text(server, ranges)) for server, ranges in each.items()])
        for each in (one, other)
    )
    data = second.encode()
    if len(data) != second.encoded_length:
        raise Violation(
            "gtids: encoded_length is wrong for a set of several servers",
            f"{second!s:.200}",
            expected=len(data),
            actual=second.encoded_length,
            key="gtids: the length of a set in bytes differs",
        )
    _require("a set written as bytes", gtids.decode(io.BytesIO(data)), other)
    apart = all(_minus(ranges, other.get(server, ())) == ranges for server, ranges in one.items())
    if apart:
        whole = {
            server: _merged((*one.get(server, ()), *other.get(server, ())))
            for server in {*one, *other}
        }
        _require("a sum of sets", first + second, whole)
    for server, ranges in one.items():
        inside = not _minus(ranges, other.get(server, ()))
        if (gtids.one(_text(server, ranges)) in second) != inside:
            raise Violation(
                "gtids: the subset test for one server's GTIDs is wrong",
                f"{_text(server, ranges)} in {second}",
                expected=inside,
                actual=not inside,
                key="gtids: what is part of a set is not, or the reverse",
            )
    inside = all(not _minus(ranges, other.get(server, ())) for server, ranges in one.items())
    if (first in second) != inside:
        raise Violation(
            "gtids: the subset test for sets of several servers is wrong",
            f"{first} in {second}",
            expected=inside,
            actual=not inside,
            key="gtids: a set within a set is not, or the reverse",
        )
