"""The stand-in's provider returns what atheris's own does."""

import random

import pytest

from fuzzfarm.targets.frontends.pyharness import stand_in

atheris = pytest.importorskip("atheris")
SIZES = (0, 1, 2, 3, 5, 8, 9, 40)
BOUNDS = (0, 1, -1, 255, 256, -70_000, 2**32, 2**63, 2**64 - 1, 2**64, -(2**90))
FLOATS = (0, 1.5, -3.25, 1e300, -1.7e308, 1.7e308)


def arguments_of(name, rng):
    count = [rng.choice(SIZES)] if "List" in name else []
    if name == "PickValueInList":
        return [list(range(rng.choice((1, 2, 255, 256, 257, 700))))]
    if "InRange" in name:
        return count + rng.choices(BOUNDS if "Int" in name else FLOATS, k=2)
    if "IntList" in name:
        return [*count, rng.choice(SIZES)]
    if name.endswith(("Int", "Bytes", "String", "Unicode", "Surrogates")):
        return [rng.choice((*SIZES, -1, 2**63 - 1, atheris.ALL_REMAINING))]
    return count


def outcome(provider, name, arguments):
    try:
        return ascii(getattr(provider, name)(*arguments))
    except (TypeError, RuntimeError, IndexError) as error:
        return type(error)


@pytest.mark.integration
def test_each_call_returns_the_same_value():
    rng = random.Random(1)
    names = [name for name in vars(atheris.FuzzedDataProvider) if not name.startswith("_")]
    for _ in range(3000):
        data = bytes(rng.choices((rng.randrange(256), rng.randrange(12), 0xD8, 0xFF), k=2))
        data = bytes(rng.choice((*data, rng.randrange(256))) for _ in range(rng.randrange(70)))
        ours, theirs = stand_in.FuzzedDataProvider(data), atheris.FuzzedDataProvider(data)
        for name in rng.choices(names, k=6):
            call = name, arguments_of(name, rng)
            assert outcome(ours, *call) == outcome(theirs, *call), (data, call)
            assert ours.buffer() == theirs.buffer(), (data, call)
