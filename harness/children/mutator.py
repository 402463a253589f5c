"""The mutator that libFuzzer is given: a mix of its own, the target's, and twists."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any, Final, cast

from fuzzfarm.harness.children.loading import Mutate
from fuzzfarm.targets import drawing, twists
from fuzzfarm.targets.errors import FarmError

TWISTED: Final = 6
"""Calls for each of `ways`, of which one gives a twisted input."""


def mixed(mutate: Mutate | None, ways: int) -> Callable[[bytes, int, int], bytes]:
    """The target's own mutator, mixed with libFuzzer's: one call in `ways` is libFuzzer's alone,
    and all are where the target has none.

    As many of the target's results go through libFuzzer once more, which blurs what the grammar
    keeps too clean. Deterministic for a seed.
    """
    import atheris

    rng = random.Random()
    draw = drawing.from_random(rng)
    library: Any = atheris  # `Fuzz` puts another `Mutate` into the module: look it up at each call

    def choose(data: bytes, max_size: int, seed: int) -> bytes:
        way = seed % ways
        if seed % (ways * TWISTED) == 1:
            rng.seed(seed)
            if (made := twists.twisted(draw, data, max_size)) != data and made:
                return made
        if way == 0 or mutate is None:
            return cast(bytes, library.Mutate(data, max_size))
        rng.seed(seed)
        made = _checked(mutate, data, max_size, rng)
        return cast(bytes, library.Mutate(made, max_size)) if way == 1 and made else made

    return choose


def _checked(mutate: Mutate, data: bytes, max_size: int, rng: random.Random) -> bytes:
    """The result of the target's mutator; FarmError when it is no input."""
    try:
        made: object = mutate(data, max_size, rng)
    except Exception as error:  # the target's author needs one line, whatever it raises
        raise FarmError(f"its mutator raises {type(error).__name__}: {error}") from error
    if not isinstance(made, bytes):
        raise FarmError(f"its mutator returns {type(made).__name__}: return bytes")
    if len(made) > max_size:
        raise FarmError(f"its mutator returns {len(made)} bytes, max_size was {max_size}")
    return made
