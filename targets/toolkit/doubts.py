"""Reads from a failing input whether it shows only a possible bug; see docs/packages.md.

The search writes that into a program, so it travels with the input to every store and machine.
"""

from __future__ import annotations

import json
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit import input_sequences

HEAD: Final = b'{"program":1,'
"""The beginning of every stored program, with the version of the format."""
_PENALTY: Final = 1 << 24


class Doubt(NamedTuple):
    """The reason for which a bug is only possible, and whether a run may pass with it."""

    reason: str = ""
    is_optional: bool = False


def of(data: bytes, *, is_flaky: bool = False) -> Doubt:
    """Return the doubt about a failing input. Its reason is empty for a likely bug."""
    *earlier, last = input_sequences.split(data)
    if not last.startswith(HEAD):
        return Doubt()
    try:
        record = json.loads(last.decode(errors="surrogatepass"))
    except ValueError:
        return Doubt()
    reason = str(record.get("doubt", ""))
    if not reason and (earlier or is_flaky):
        reason = "it depends on earlier calls, or on chance"
    return Doubt(reason, bool(reason) and "of_package" in record)


def size(data: bytes) -> int:
    """Return the size by which inputs are compared, in which any ordinary one is smaller."""
    return len(data) + _PENALTY * bool(of(data).reason)
