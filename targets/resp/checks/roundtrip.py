"""The `roundtrip` check: encoding frames and parsing the result returns the same frames."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.resp.checks import demands, outcomes, rules, values
from fuzzfarm.targets.resp.checks.normalizing import view
from fuzzfarm.targets.resp.checks.specification import RESP3_FORMS
from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, Frame
from fuzzfarm.targets.resp.inputs.frames import encode as canonical
from fuzzfarm.targets.resp.inputs.samples import SIZED
from fuzzfarm.targets.resp.inputs.valid_frames import generate
from fuzzfarm.targets.resp.interface import Implementation, modes, run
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

    Exceptions that the subject does not document propagate and count as crashes.
    """
    for variant in modes(subject, data):
        if data.decode("latin-1") in SIZED:
            _require_limit(data.decode(), variant)
            continue
        frames = _frames_for(data, variant)
        if variant.is_exact:
            with rules.VALUES:
                _require_equal_frames(data, frames, variant)
        else:
            _require_same_data(data, frames, variant)


def _frames_for(data: bytes, subject: Implementation) -> list[Frame]:
    if subject.commands:
        return _commands(data)
    return generate(data, resp3=subject.resp3)


def _require_limit(name: str, subject: Implementation) -> None:
    """Send the frames on both sides of a declared limit, which no fixed input could know."""
    if limit := getattr(subject.features, name.replace("-", "_")):
        depends_on(name)
        for size in (limit, limit + 1):
            _send(SIZED[name](size), subject)


def _require_equal_frames(data: bytes, frames: list[Frame], subject: Implementation) -> None:
    if subject.commands:
        _require_back(frames, subject, "a value does not come back")
        return
    _require_back(frames, subject, "a frame does not come back")
    if subject.encode is not None:
        read = run(subject, (data,)).frames
        _require_back(list(read), subject, "a frame read and written again does not come back")


def _require_same_data(data: bytes, frames: list[Frame], subject: Implementation) -> None:
    if not subject.commands:  # these decide which frames the input stands for
        depends_on("reads", "resp3")
    _send_frames(frames, subject)
    if frames and not subject.commands:
        # Each input tries only one pair, so that a parser which confuses it still passes others.
        with rules.DISTINCT:
            _require_distinct(_LOOK_ALIKES[len(data) % len(_LOOK_ALIKES)], subject)
    if not subject.resp3 and subject.style.forms & RESP3_FORMS:
        _send_frames(generate(data, resp3=True), subject)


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


def _require_back(frames: list[Frame], subject: Implementation, symptom: str) -> None:
    """Raise Violation unless the encoded frames are parsed back. `symptom` goes into its key."""
    if subject.encode is not None:
        sent_bytes = b"".join(map(subject.encode, frames))
    else:
        null = b"_\r\n" if subject.resp3 else b"$-1\r\n"
        sent_bytes = b"".join(canonical(frame, null) for frame in frames)
    note(f"sent to {subject.name}", sent_bytes)
    outcome = run(subject, (sent_bytes,))
    if outcome.error is not None:
        raise Violation(
            "roundtrip: the parser rejects correctly encoded frames",
            outcome.error,
            key=f"roundtrip: {symptom}: refused",
        )
    sent = view(frames, subject.merges)
    back = view(outcome.frames, subject.merges)
    if sent == back:
        return
    start = 0
    detail = "their number differs"
    kinds = "another number of frames"
    for index, (sent_item, parsed_item) in enumerate(zip(sent, back, strict=False)):
        if sent_item != parsed_item:
            start = index
            detail = f"from item {index} on"
            kinds = f"{parsed_item[0]} for {sent_item[0]}"
            break
    raise Violation(
        "roundtrip: the parsed frames differ from the encoded ones",
        detail,
        key=f"roundtrip: {symptom}: {kinds}",
        expected=sent[start:],
        actual=back[start:],
    )
