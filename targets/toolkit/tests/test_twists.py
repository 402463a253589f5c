"""Text mutations produce inputs that lenient parsers accept."""

import random
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.generation import text_mutations


@pytest.fixture(scope="module")
def made():
    draw = drawing.from_random(random.Random(1))
    return {text_mutations.twisted(draw, rb'k = [12, "\u00ef"]', 20_000) for _ in range(20_000)}


@pytest.mark.parametrize(
    "wanted",
    [
        "\u0661\u0662",
        "1\u00b2",
        r"\+12",
        "1_2",
        r"u0_ef",
        r"u0ef",
        "\u212a",
        "\x0c=",
        r"\[{4097}12.*\"\]{4097}$",
        r"\[(12, ){1025}",
        r"\[\d{5000}",
    ],
)
def test_each_kind_of_mutation_occurs(made, wanted):
    assert any(re.search(wanted.encode(), one) for one in made)


@pytest.mark.integration
@given(
    st.binary(), st.lists(st.sampled_from(b"0123456789k%( )\xff")).map(bytes), st.integers(1, 60)
)
def test_any_input_stays_within_its_limit(decisions, data, size):
    assert len(text_mutations.twisted(drawing.FromBytes(decisions), data, size)) <= size
