"""The parts of a fingerprint, and how they are written as one line."""

from __future__ import annotations

import dataclasses

FORM = "v2"
"""The prefix of every fingerprint. The layout of the parts has been the same since version 2."""


@dataclasses.dataclass(frozen=True, slots=True)
class FingerprintParts:
    """The readable parts of a fingerprint. A part that does not apply is empty.

    `place` is a module or `module.function`, and `detail` describes what failed there.
    """

    kind: str
    type: str
    place: str = ""
    detail: str = ""

    @property
    def line(self) -> str:
        """The fingerprint: the parts that apply, separated by `|`."""
        fields = (self.kind, self.type, self.place, self.detail)
        return "|".join(printable(part) for part in (FORM, *fields) if part)


def printable(text: str, also: str = "|") -> str:
    """Return the text on one line, with unprintable characters and those in `also` escaped."""
    return "".join(
        character if character.isprintable() and character not in also else _escaped(character)
        for character in text
    )


def _escaped(character: str) -> str:
    return "\\x7c" if character == "|" else character.encode("unicode_escape").decode("ascii")
