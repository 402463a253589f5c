"""Reading a text format with a magic word, a version and sections raises only ValueError."""

import contextlib

from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.reports.bench.choices.subjects.header import read


@given(st.text())
def test(text: str) -> None:
    with contextlib.suppress(ValueError):
        read(text)
