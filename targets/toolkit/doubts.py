"""Reads from a failing input whether it shows only a possible bug.

The search writes that into a program, so it travels with the input to every store and machine.
"""

from __future__ import annotations

import json
from typing import Final

from fuzzfarm.targets.toolkit import input_sequences

HEAD: Final = b'{"program":1,'
"""The beginning of every stored program, with the version of the format."""
UNSTEADY: Final = "it depends on earlier calls, or on chance"
STOPPED: Final = "it had to be stopped inside compiled code, which may only be slow"
_PENALTY: Final = 1 << 24


def of(data: bytes) -> str:
    """Return the reason for which a failing input shows only a possible bug, or ""."""
    *earlier, last = input_sequences.split(data)
    if not last.startswith(HEAD):
        return ""
    try:
        return str(
            json.loads(last.decode(errors="surrogatepass")).get("doubt", "")
        ) or UNSTEADY * bool(earlier)
    except ValueError:
        return ""


def size(data: bytes) -> int:
    """Return the size by which inputs are compared, in which any ordinary one is smaller."""
    return len(data) + _PENALTY * bool(of(data))
