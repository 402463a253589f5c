"""The facts about a failure that masking its secrets would otherwise destroy."""

from __future__ import annotations

import re
from typing import Any, NamedTuple


class Masking(NamedTuple):
    """The field `masking` of a stored failure. Most failures have none."""

    input_spans: tuple[tuple[int, int], ...] = ()
    """The byte ranges of the input that hold a secret."""
    ids: tuple[str, ...] = ()
    """The crash ID and its aliases from before masking. Empty if masking does not change them."""
    fingerprint: str = ""
    """The fingerprint that is shown for `ids`."""
    sealed: str = ""
    """The real fingerprint, encrypted and in hexadecimal. Empty if `fingerprint` is real."""
    variables: tuple[str, ...] = ()
    """The variables, or labels of other secrets, whose values are the key of `sealed`.

    If there are none, `sealed` is the SHA-256 of the real fingerprint.
    """
    part_ids: tuple[tuple[str, str], ...] = ()
    """The ID of each part that was split off, as pairs of fingerprint suffix and ID."""


def from_record(record: dict[str, Any]) -> Masking:
    """Return the note in a JSON object.

    Raise KeyError, TypeError or ValueError if it is malformed.
    """
    note = Masking(
        input_spans=tuple((int(start), int(end)) for start, end in record["input_spans"]),
        ids=tuple(map(str, record["ids"])),
        fingerprint=str(record["fingerprint"]),
        sealed=bytes.fromhex(record["sealed"]).hex(),
        variables=tuple(map(str, record["variables"])),
        part_ids=tuple((str(split), str(name)) for split, name in record["part_ids"]),
    )
    names = (*note.ids, *(name for _, name in note.part_ids))
    if not all(re.fullmatch("crash-[0-9a-f]{12}", name) for name in names):
        raise ValueError("its field `masking` has a malformed crash ID")
    if note.sealed and not note.ids:
        raise ValueError("its field `masking` lacks the crash ID")
    return note
