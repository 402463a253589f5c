"""The mutator that libFuzzer is given: a mix of its own, the target's, and twists."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable
from typing import Any, Final, cast

from fuzzfarm.harness.instrumentation import branch_counts
from fuzzfarm.harness.workers.loading import Mutate
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import drawing, text_mutations, vocabulary

TWISTED: Final = 6
"""Calls for each of `ways`, of which one gives a twisted input."""
LATE_WORD: Final = 13
"""Calls of which one uses a word of a late import: about as many as use libFuzzer's dictionary."""
PATIENCE: Final = 40
"""Inputs in a row that the target makes from nothing without a new branch, before that ends."""


class Sweep:
    """The beginning of a search, in which every second input is made from nothing: a grammar knows
    far more forms than the seeds show, and changes to those lead to the others only slowly."""

    def __init__(self) -> None:
        self._left = PATIENCE
        self._before: int | None = None
        """Number of branches that were reached before the last input, if that was a new one."""

    def is_due(self) -> bool:
        """Whether the next input is to be made from nothing; asked once for each input."""
        if self._before is not None:
            self._left = PATIENCE if branch_counts.reached() > self._before else self._left - 1
            self._before = None
        elif self._left:
            self._before = branch_counts.reached()
        return self._before is not None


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
    sweep = Sweep()
    late = _late_words()

    def choose(data: bytes, max_size: int, seed: int) -> bytes:
        if mutate is not None and sweep.is_due():
            rng.seed(seed)
            with contextlib.suppress(FarmError):  # a mutator that needs an input gets one below
                if made := _checked(mutate, b"", max_size, rng):
                    return made
        if late and seed % LATE_WORD == 0:
            rng.seed(seed)
            return _with_word(data, rng.choice(late), rng)[:max_size]
        way = seed % ways
        if seed % (ways * TWISTED) == 1:
            rng.seed(seed)
            if (made := text_mutations.twisted(draw, data, max_size)) != data and made:
                return made
        if way == 0 or mutate is None:
            return cast(bytes, library.Mutate(data, max_size))
        rng.seed(seed)
        made = _checked(mutate, data, max_size, rng)
        return cast(bytes, library.Mutate(made, max_size)) if way == 1 and made else made

    return choose


def _late_words() -> list[bytes]:
    """Return a list that receives the words which come after libFuzzer has read its dictionary."""
    early = set(vocabulary.words())
    late: list[bytes] = []

    def update() -> None:
        late[:] = [word for word in vocabulary.words() if word not in early]

    vocabulary.listen(update)
    return late


def _with_word(data: bytes, word: bytes, rng: random.Random) -> bytes:
    """Return the input with the word inserted or written over a part of it."""
    at = rng.choice((0, len(data), rng.randint(0, len(data)), rng.randint(0, len(data))))
    return data[:at] + word + data[at + rng.choice((0, len(word))) :]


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
