"""A finding of `formats` shows what was sent and received, and keeps its crash key."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from fuzzfarm.targets.formats import reuse, roundtrip
from fuzzfarm.targets.formats.cbor.subjects import reference
from fuzzfarm.targets.toolkit import faults, notes
from fuzzfarm.targets.toolkit.oracles import Violation


@pytest.fixture
def noted() -> Iterator[list[str]]:
    """Record notes as a replay does."""
    lines: list[str] = []
    notes.record_with(lines.append)
    yield lines
    notes.record_with(None)


def test_reuse_shows_the_chunks(noted: list[str]) -> None:
    """The last note has the chunks on which the decoder failed."""
    with faults.planted("cbor-loses-head"), pytest.raises(Violation) as raised:
        reuse.check(b"\x19\x01\x00", reference())
    assert noted[-1] == r"chunks: [b'\x19', b'\x01', b'\x00']"
    assert raised.value.oracle == "reuse: reference gives another value in chunks"
    assert raised.value.summary == (
        "reuse: reference returns a different value when the input arrives in chunks"
    )


def test_roundtrip_shows_the_generated_value(noted: list[str]) -> None:
    """The value is generated from the input, so the input alone does not show it."""
    with faults.planted("cbor-half-subnormal"), pytest.raises(Violation) as raised:
        roundtrip.check(b"\x04\x11", reference())
    assert noted == [f"value to encode: {2.0**-24!r}"]
    assert "does not give back what it wrote (made, preferred)" in raised.value.oracle
    assert "to a different value (generated value, preferred)" in raised.value.summary
