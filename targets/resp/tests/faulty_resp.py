"""Parsers that give the right values at too high a cost."""

from __future__ import annotations

from fuzzfarm.targets.resp.inputs.frames import (
    Frame,
    ProtocolError,
)
from fuzzfarm.targets.resp.reference.parser import Decoder, parse


class Rescanning(Decoder):
    """A parser that searches for a line end byte by byte from the start, at every chunk."""

    def feed(self, chunk: bytes) -> list[Frame]:
        self._buffer += chunk
        at = self._pos
        while at + 1 < len(self._buffer):
            if self._buffer[at] == 13 and self._buffer[at + 1] == 10 and self._payload is None:
                break
            at += 1
        return super().feed(b"")


class Restarting:
    """A parser that parses an incomplete frame again from its start at every chunk."""

    def __init__(self) -> None:
        self.buffer = b""

    def feed(self, chunk: bytes) -> list[Frame]:
        self.buffer += chunk
        frames: list[Frame] = []
        try:
            while (found := parse(self.buffer)) is not None:
                frames.append(found[0])
                self.buffer = self.buffer[found[1] :]
        except ProtocolError as error:
            raise ProtocolError(str(error), tuple(frames)) from None
        return frames
