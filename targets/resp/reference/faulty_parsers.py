"""Bugs to inject into the reference parser. Each is a small mistake that a real parser once had."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.resp.inputs.frames import Frame, Integer
from fuzzfarm.targets.resp.reference.parser import CONTRACT, ERROR, INTEGER, SIMPLE, Decoder, Limits
from fuzzfarm.targets.toolkit import faults


def decoder() -> Decoder:
    """Return a parser of RESP2 and RESP3, with this process's injected bug if it has one."""
    return _KINDS.get(faults.name(), Decoder)(resp3=True)


class _ClaimedCapacity(Decoder):
    def _open_aggregate(self, kind: int, line: bytes) -> Frame | None:
        frame = super()._open_aggregate(kind, line)
        if frame is None:
            self._slots = [None] * self._open[-1].need
        return frame


class _Limited(Decoder):
    beyond: Limits

    def __init__(
        self, *, resp3: bool = False, limits: Limits = CONTRACT, single: bool = False
    ) -> None:
        more = {
            field.name: getattr(limits, field.name) + getattr(self.beyond, field.name)
            for field in dataclasses.fields(Limits)
        }
        super().__init__(resp3=resp3, limits=Limits(**more), single=single)


class _Deeper(_Limited):
    beyond = Limits(bulk=0, array=0, depth=1)


class _OneMore(_Limited):
    beyond = Limits(bulk=0, array=1, depth=0)


class _Recopy(Decoder):
    def _settle(self, frame: Frame) -> Frame | None:
        self._rest = bytes(self._buffer[self._pos :])
        return super()._settle(frame)


class _TornLineEnd(Decoder):
    def feed(self, chunk: bytes) -> list[Frame]:
        frames = super().feed(chunk)
        if self._payload is None and self._buffer[-1:] == b"\r":
            self._scan = len(self._buffer)
        return frames


class _WideIntegers(Decoder):
    def _line(self, kind: int, line: bytes) -> Frame | None:
        if kind == INTEGER and line.isdigit():
            return Integer(int(line))
        return super()._line(kind, line)


class _StrictText(Decoder):
    def _line(self, kind: int, line: bytes) -> Frame | None:
        if kind in (SIMPLE, ERROR):
            line.decode("utf-8")
        return super()._line(kind, line)


class _LateFrame(Decoder):
    late: list[Frame] | None = None

    def feed(self, chunk: bytes) -> list[Frame]:
        frames = super().feed(chunk)
        ready, self.late = self.late or [], frames if len(chunk) < 3 else None
        return ready if self.late is not None else [*ready, *frames]


class _LostSign(Decoder):
    def _line(self, kind: int, line: bytes) -> Frame | None:
        frame = super()._line(kind, line)
        return Integer(abs(frame.value)) if isinstance(frame, Integer) else frame


_KINDS: Final[dict[str, type[Decoder]]] = {
    "claimed-capacity": _ClaimedCapacity,
    "deeper": _Deeper,
    "recopy": _Recopy,
    "torn-line-end": _TornLineEnd,
    "one-more": _OneMore,
    "wide-integers": _WideIntegers,
    "strict-text": _StrictText,
    "late-frame": _LateFrame,
    "lost-sign": _LostSign,
}
