"""The canary's subject, which accepts any input except those with one of three prefixes."""

from __future__ import annotations

MINIMAL_INPUTS = {"exception": b"EX", "hang": b"HA", "memory": b"ME"}
"""The smallest input for each kind of failure. Any input with that prefix fails the same way."""


class Canary:
    """A subject with three deliberate bugs: an exception, a hang and unbounded memory use."""

    def sing(self, song: bytes) -> int:
        """Return the length of `song`, unless it starts with `EX`, `HA` or `ME`.

        `EX` raises LookupError, `HA` loops forever, and `ME` allocates memory without limit.
        """
        if song[:1] == b"E" and song[1:2] == b"X":
            raise LookupError("the canary lost its place")
        if song[:1] == b"H" and song[1:2] == b"A":
            self._hold_a_note()
        if song[:1] == b"M" and song[1:2] == b"E":
            self._take_a_breath()
        return len(song)

    def _hold_a_note(self) -> None:
        held = 0
        while held >= 0:
            held += 1

    def _take_a_breath(self) -> None:
        lungs = []
        while True:
            lungs.append(bytearray(1 << 20))
