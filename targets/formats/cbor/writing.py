"""Checks that two encoders write the same bytes, and that the canonical form is unique."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Protocol

from fuzzfarm.targets.formats.choices import Recipe
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation


class Writer(Protocol):
    """An implementation that generates values from its own classes and encodes them."""

    name: str

    def build(self, draw: Draw) -> object:
        """Generate a value that the encoder supports."""

    def write(self, value: object, **options: Any) -> bytes | None:
        """Return the encoding of `value`, or None if the encoder rejects it."""


def require_one_writing(codecs: Sequence[Writer], data: bytes) -> None:
    """Raise Violation if two implementations encode a value differently.

    Also raise it if the canonical form of a mapping depends on insertion order.
    """
    note("value for the encoder comparison", lambda: codecs[0].build(Recipe(data)))
    for options in ({}, {"canonical": True}, {"value_sharing": True}, {"string_referencing": True}):
        given: dict[str, Any] = dict(options)
        written = [codec.write(codec.build(Recipe(data)), **given) for codec in codecs]
        what = next(iter(options), "default")
        if None not in written and len(set(written)) > 1:
            raise Violation(
                f"agree: {codecs[0].name} and {codecs[1].name} encode a value differently ({what})",
                key=f"agree: {codecs[0].name} writes other bytes than {codecs[1].name} ({what})",
                expected=written[1],
                actual=written[0],
            )
        if not options.get("canonical") or written[0] is None:
            continue
        turned = codecs[0].write(_turned(codecs[0].build(Recipe(data))), canonical=True)
        if turned != written[0]:
            raise Violation(
                f"agree: {codecs[0].name} has two canonical forms of one value",
                "the encoding depends on the order in which a mapping was filled",
                expected=written[0],
                actual=turned,
            )


def _turned(value: object) -> object:
    """Return an equal value whose dictionaries are filled in reverse order."""
    if type(value) is dict:
        return {key: _turned(held) for key, held in reversed(value.items())}
    if type(value) is list:
        return [_turned(held) for held in value]
    return value
