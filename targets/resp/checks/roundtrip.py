"""The `roundtrip` check: encoding frames and parsing the result returns the same frames."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.resp.checks import demands, outcomes, rules, values
from fuzzfarm.targets.resp.checks.specification import RESP3_FORMS
from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, Frame
from fuzzfarm.targets.resp.inputs.frames import encode as canonical
from fuzzfarm.targets.resp.inputs.samples import SIZED
from fuzzfarm.targets.resp.inputs.valid_frames import generate
from fuzzfarm.targets.resp.interface import Implementation, run
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.owed import Different
from fuzzfarm.targets.toolkit.rules import depends_on
from fuzzfarm.targets.toolkit.values import flattened

_LOOK_ALIKES: Final = (
    ("a null and an empty string", b"*1\r\n$-1\r\n", b"*1\r\n$0\r\n\r\n"),
    ("a null and an empty array", b"*1\r\n*-1\r\n", b"*1\r\n*0\r\n"),
    ("a null and no element", b"*1\r\n$-1\r\n", b"*0\r\n"),
    ("an array and its element", b"*1\r\n*1\r\n:1\r\n", b"*1\r\n:1\r\n"),
    (
        "differently nested arrays",
        b"*2\r\n*1\r\n:1\r\n:2\r\n",
        b"*1\r\n*2\r\n:1\r\n:2\r\n",
    ),
)
"""Frames that hold the same data, and that a parser must still distinguish."""


@dataclasses.dataclass(frozen=True)
class LookAlikes(Different):
    """Different values for two frames that hold the same data."""

    first: bytes
    second: bytes


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if an encoded frame is parsed as something else.

    Exceptions that are no rejections propagate and count as crashes.
    """
    if data.decode("latin-1") in SIZED:
        _require_limit(data.decode(), subject)
        return
    if subject.commands:
        frames = _commands(data)
    else:
        depends_on("reads", "resp3")  # these decide which frames the input stands for
        frames = generate(data, resp3=subject.resp3)
    _send_frames(frames, subject)
    if frames and not subject.commands:
        # Each input tries only one pair, so that a parser which confuses it still passes others.
        with rules.DISTINCT:
            _require_distinct(_LOOK_ALIKES[len(data) % len(_LOOK_ALIKES)], subject)
    if not subject.resp3 and subject.style.forms & RESP3_FORMS:
        _send_frames(generate(data, resp3=True), subject)


def _require_limit(name: str, subject: Implementation) -> None:
    """Send the frames on both sides of a declared limit, which no fixed input could know."""
    if limit := getattr(subject.features, name.replace("-", "_")):
        depends_on(name)
        for size in (limit, limit + 1):
            _send(SIZED[name](size), subject)


def _send_frames(frames: list[Frame], subject: Implementation) -> None:
    """Send the frames that the subject must read as one stream, and one of the others alone."""
    null = b"_\r\n" if subject.resp3 else b"$-1\r\n"
    required = []
    optional = []
    for encoded in (canonical(frame, null) for frame in frames):
        demand = demands.frames(encoded, subject.features, subject.style)[0].demand
        if demand is demands.Demand.RETURN:
            required.append(encoded)
        else:
            optional.append(encoded)
    # A parser may reject an optional frame, which would hide the frames after it.
    for stream in (b"".join(required), *optional[:1]):
        _send(stream, subject)


def _send(stream: bytes, subject: Implementation) -> None:
    note(f"sent to {subject.name}", stream)
    outcomes.require(stream, run(subject, (stream,)), subject.features, subject.style)


def _require_distinct(pair: tuple[str, bytes, bytes], subject: Implementation) -> None:
    description, *streams = pair
    for stream in streams:
        note(f"sent to {subject.name}", stream)
    first, second = (run(subject, (stream,)).frames for stream in streams)
    if first and flattened(first) == flattened(second):
        raise Violation(
            f"the parser returns the same value for {description}",
            f"{streams[0]!r} and {streams[1]!r} both give {shown(first[0])}",
            key=values.NULL if b"-1" in streams[0] else None,
            owed=LookAlikes(*streams, wording=f"different values for {description}"),
        )


def _commands(data: bytes) -> list[Frame]:
    """Return a SET command whose key and value come from `data`, and a GET of the same key."""
    cut = data[0] % len(data) if data else 0
    key = Bulk(data[1 : 1 + cut])
    value = Bulk(data[1 + cut :])
    return [Array((Bulk(b"SET"), key, value)), Array((Bulk(b"GET"), key))]
