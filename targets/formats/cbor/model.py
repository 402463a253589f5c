"""The types of CBOR's generic data model (RFC 8949, section 2) that Python lacks."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.formats.flat import Parts


class CborError(ValueError):
    """The input is malformed or invalid CBOR. The message is a fixed text without input."""


@dataclasses.dataclass(frozen=True, slots=True)
class Simple:
    """A simple value other than false, true and null."""

    number: int


@dataclasses.dataclass(frozen=True, slots=True)
class Map:
    """A map as key-value pairs in input order. Keys may repeat."""

    pairs: tuple[tuple[object, object], ...]


@dataclasses.dataclass(frozen=True, slots=True)
class Tag:
    """A tagged item."""

    number: int
    content: object


UNDEFINED: Final = Simple(23)


def parts(value: object) -> Parts | None:
    """Split a `Map`, `Tag` or `Simple` into parts for `flat`. Return None for other values."""
    match value:
        case Map(pairs):
            return ("map", len(pairs)), [part for pair in pairs for part in pair]
        case Tag(number, content):
            return ("tag", number), (content,)
        case Simple(number):
            return ("simple", number), ()
    return None
