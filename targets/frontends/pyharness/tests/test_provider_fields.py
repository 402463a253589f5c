"""A changed value arrives whole at its call of the real provider, and leaves the others alone."""

import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.targets.frontends.pyharness.provider_calls import Watcher

atheris = pytest.importorskip("atheris")


def sized(provider, method, most=None):
    size = provider.ConsumeIntInRange(0, provider.remaining_bytes() if most is None else most)
    return getattr(provider, method)(size)


READERS = {
    "all text": lambda it: [it.ConsumeUnicode(sys.maxsize)],
    "the rest": lambda it: [it.ConsumeBool(), it.ConsumeBytes(it.remaining_bytes())],
    "limited text": lambda it: [it.ConsumeInt(2), it.ConsumeUnicodeNoSurrogates(1024)],
    "option first": lambda it: [it.PickValueInList([*"abc"]), it.ConsumeString(4096)],
    "three sized": lambda it: [sized(it, "ConsumeUnicode", 1000) for _ in range(3)],
    "sized by what is left": lambda it: [
        sized(it, "ConsumeUnicodeNoSurrogates"),
        it.ConsumeIntInRange(-5, 70_000),
        sized(it, "ConsumeBytes"),
    ],
    "sized from the start": lambda it: [it.ConsumeBytes(it.ConsumeUInt(2)), it.ConsumeUInt(1)],
}


def values(reader, data):
    return READERS[reader](atheris.FuzzedDataProvider(data))


def fields(reader, data):
    return Watcher(atheris.FuzzedDataProvider).split(data, lambda it: values(reader, it))


@pytest.mark.integration
@pytest.mark.parametrize("reader", READERS)
@given(
    data=st.binary(max_size=300),
    text=st.text(st.characters(exclude_categories=["Cs"]), min_size=1, max_size=400),
)
def test_text_arrives_whole_in_each_value(reader, data, text):
    before = values(reader, data)
    places = [at for at, it in enumerate(before) if isinstance(it, str | bytes)]
    places = places[reader == "option first" :]
    for place, field in zip(places, [it for it in fields(reader, data) if it.weight], strict=True):
        wanted = [*before]
        wanted[place] = text if isinstance(before[place], str) else text.encode()
        assert values(reader, field.put(text.encode())) == wanted


@pytest.mark.integration
@pytest.mark.parametrize("reader", READERS)
@given(data=st.binary(max_size=300), number=st.integers(0, 999))
def test_a_number_changes_by_itself(reader, data, number):
    before = values(reader, data)
    for field in fields(reader, data):
        assert values(reader, field.put(field.data)) == before
        if not field.weight:
            after = values(reader, field.put(b"%d" % number))
            assert sum(one != other for one, other in zip(before, after, strict=True)) <= 1


def test_the_provider_is_as_before_afterwards():
    before = dict(vars(atheris.FuzzedDataProvider))
    fields("all text", b"\1abc")
    assert dict(vars(atheris.FuzzedDataProvider)) == before
