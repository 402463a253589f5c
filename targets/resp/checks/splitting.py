"""Finds the frames of a stream as a lenient parser does, also after a flaw such as `$01`."""

from __future__ import annotations

import contextlib

from fuzzfarm.targets.resp.inputs.frames import ProtocolError
from fuzzfarm.targets.resp.reference.parser import parse


def complete_frames(data: bytes, *, resp3: bool) -> list[bytes]:
    """Return the frames with which a stream begins, up to one that is incomplete or rejected."""
    frames = []
    with contextlib.suppress(ProtocolError):
        while parsed := parse(data, resp3=resp3):
            _, size = parsed
            frames.append(data[:size])
            data = data[size:]
    return frames
