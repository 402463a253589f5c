"""Turns the status lines that libFuzzer prints into coverage messages."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.harness.workers.protocol.messages import IMPORTED, INITIAL, SEARCH, Coverage

_STATUS: Final = re.compile(
    rb"#(?P<runs>\d+)\s+(?P<event>\w+)\s+cov: (?P<edges>\d+) ft: (?P<features>\d+) "
)
_ORIGINS: Final = {b"INITED": INITIAL, b"RELOAD": IMPORTED, b"pulse": IMPORTED}
"""A find of the search has a line of its own, so a pulse shows an increase only during loading."""


def parse(line: bytes) -> tuple[Coverage, ...]:
    """Return the message for a status line, and nothing for any other line.

    >>> parse(b"#57\\tNEW    cov: 12 ft: 30 corp: 4/9b")
    (Coverage(edges=12, features=30, origin='search', executions=57),)
    """
    found = _STATUS.match(line)
    if found is None:
        return ()
    origin = _ORIGINS.get(found["event"], SEARCH)
    return (Coverage(int(found["edges"]), int(found["features"]), origin, int(found["runs"])),)
