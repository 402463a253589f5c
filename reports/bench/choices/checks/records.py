"""Loading binary records with checksums raises only ValueError."""

import contextlib

from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.reports.bench.choices.subjects.records import load


@given(st.binary())
def test(data: bytes) -> None:
    with contextlib.suppress(ValueError):
        load(data)
