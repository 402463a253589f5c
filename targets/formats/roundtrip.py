"""The `roundtrip` check: an encoder's output decodes to the same value with every option."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator

from fuzzfarm.targets.formats.choices import Recipe
from fuzzfarm.targets.formats.flat import brief, difference
from fuzzfarm.targets.formats.implementation import (
    Encoder,
    Implementation,
    Normal,
    Refused,
    modes,
    outcome,
)
from fuzzfarm.targets.formats.wording import reworded
from fuzzfarm.targets.toolkit.notes import note


@dataclasses.dataclass(frozen=True, slots=True)
class _Trial:
    """A value to encode and decode, with cached results."""

    origin: str
    value: object
    kept: dict[Normal, object] = dataclasses.field(default_factory=dict)
    done: set[tuple[bytes, object, object]] = dataclasses.field(default_factory=set)
    """The outputs that were already read back. Most options do not change most outputs."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if a value decoded or generated from `data` changes in a round trip."""
    for variant in modes(subject, data):
        for trial in _trials(data, variant):
            for option, encoder in variant.encoders.items():
                _require_back(trial, variant, encoder, f"{trial.origin}, {option}")
        if variant.edit is not None:
            variant.edit(data)


def _trials(data: bytes, subject: Implementation) -> Iterator[_Trial]:
    if not subject.encoders:
        return
    read = outcome(subject.decode, data)
    if read.accepted:
        yield _Trial("read before", read.value)
    if subject.build is not None:
        trial = _Trial("made", subject.build(Recipe(data)))
        note("value to encode", lambda: trial.value)
        yield trial


def _require_back(trial: _Trial, subject: Implementation, encoder: Encoder, what: str) -> None:
    normal = encoder.normal or subject.normal
    keeps = encoder.keeps or normal
    decode = encoder.decode or subject.decode
    try:
        written = encoder.encode(trial.value)
        if keeps not in trial.kept:
            trial.kept[keeps] = keeps(trial.value)
        expected = trial.kept[keeps]
    except Refused:
        return
    if (written, decode, keeps) in trial.done:
        return
    trial.done.add((written, decode, keeps))
    back = outcome(decode, written)
    if not back.accepted:
        raise reworded(
            f"roundtrip: {subject.name} refuses what it wrote ({what}): {back.refused}",
            f"it encodes {brief(trial.value)} as {brief(written)}",
        )
    found = difference(normal(back.value), expected)
    if found is not None:
        raise reworded(
            f"roundtrip: {subject.name} does not give back what it wrote ({what}): {found[0]}",
            f"{found[1]}; the encoding is {brief(written)}",
        )
    if encoder.canonical and encoder.encode(back.value) != written:
        raise reworded(
            f"roundtrip: {subject.name} writes other bytes the second time ({what})",
            expected=written,
            actual=encoder.encode(back.value),
        )
