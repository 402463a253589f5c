"""Connects hiredis, a parser in C, to the target `resp`."""

from __future__ import annotations

import hiredis


class Parser:
    """The reader of one connection."""

    def __init__(self) -> None:
        # The default for an incomplete frame is False, which is also the value of `#f`.
        self._reader = hiredis.Reader(notEnoughData=...)

    def feed(self, chunk: bytes) -> list[object]:
        """Return the values that the chunk completes."""
        self._reader.feed(chunk)
        values = []
        while (value := self._reader.gets()) is not ...:
            values.append(value)
        return values
