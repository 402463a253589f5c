"""libFuzzer's custom mutator: a mix of libFuzzer's own, the target's, and text mutations."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.instrumentation import branch_counts, traced_counts
from fuzzfarm.harness.workers import sanitizer
from fuzzfarm.harness.workers.loading import Loaded, Mutate
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import drawing, vocabulary
from fuzzfarm.targets.toolkit.generation import text_mutations

Bytewise = Callable[[bytes, int], bytes]
"""A byte-level mutator, which takes an input and the maximum size."""
Seeded = Callable[[bytes, int, int], bytes]
"""A mutator that also takes a seed, like libFuzzer's custom mutator."""

TEXT_MUTATION_EVERY: Final = 6
"""The rarity of text mutations: one call in `ways * TEXT_MUTATION_EVERY` applies one."""
LATE_WORD: Final = 13
"""The rarity of words from late imports: one call in this many inserts one.

That is about as often as libFuzzer uses its dictionary.
"""
PROBES: Final = 2
"""The number of waiting probes for injection that run before each mutation."""
PATIENCE: Final = 40
"""The number of consecutive generated inputs without a new branch after which the `Sweep` ends."""


class Sweep:
    """The opening phase of fuzzing, in which every second input is generated from scratch.

    A grammar covers far more forms than the seeds do, and mutating the seeds reaches the other
    forms only slowly.
    """

    def __init__(self, reached: Callable[[], int]) -> None:
        self._reached = reached
        self._left = PATIENCE
        self._before: int | None = None
        """The number of branches reached before the previous input, or None if that input was a
        mutation.
        """

    def is_due(self) -> bool:
        """Return whether to generate the next input from scratch. Call this once per input."""
        if self._before is not None:
            self._left = PATIENCE if self._reached() > self._before else self._left - 1
            self._before = None
        elif self._left:
            self._before = self._reached()
        return self._before is not None


def mixed(mutate: Mutate | None, ways: int, bytewise: Bytewise | None = None) -> Seeded:
    """Return a mutator that mixes the target's mutator with libFuzzer's, deterministically for a
    seed.

    One call in `ways` uses libFuzzer's mutator alone, as all calls do if the target has no mutator.
    Another one in `ways` applies libFuzzer's byte-level mutation to the target's result, because a
    grammar's output is too well-formed. Without atheris, `bytewise` replaces libFuzzer's mutator.
    """
    sweep = Sweep(branch_counts.reached if bytewise is None else traced_counts.reached)
    plain = bytewise or _libfuzzer_mutator()
    rng = random.Random()
    draw = drawing.from_random(rng)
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
        if seed % (ways * TEXT_MUTATION_EVERY) == 1:
            rng.seed(seed)
            if (made := text_mutations.twisted(draw, data, max_size)) != data and made:
                return made
        if way == 0 or mutate is None:
            return plain(data, max_size)
        rng.seed(seed)
        made = _checked(mutate, data, max_size, rng)
        return plain(made, max_size) if way == 1 and made else made

    return choose


def steered(
    mutate: Seeded,
    loaded: Loaded,
    execute: Callable[[bytes], object],
    max_len: int,
    at_limit: Callable[[], None],
) -> Seeded:
    """Return a mutator that first executes the probes of the injection detectors that are due.

    A probe is not returned as a mutation, because libFuzzer allows only a few bytes at first.
    libFuzzer does not count probes, so `at_limit` must end the process after its last execution.
    """
    if loaded.detectors is None:
        return mutate
    from fuzzfarm.harness.injection.steering import RANDOM_EVERY

    steering = loaded.detectors.steering
    waiting, has_probed = steering.waiting, False

    def probe_and_mutate(data: bytes, max_size: int, seed: int) -> bytes:
        nonlocal has_probed
        if waiting or seed % RANDOM_EVERY == 0:
            for _ in range(PROBES if waiting else 1):
                probe = steering.probe(lambda: (data,), seed)
                if probe is not None and len(probe[0]) <= max_len:
                    at_limit()
                    has_probed = True
                    with steering.probing():
                        execute(probe[0])
        if has_probed:
            at_limit()
        return mutate(data, max_size, seed)

    return probe_and_mutate


def completed(custom: dict[str, Any]) -> dict[str, Any]:
    """Return the mutators for `atheris.Setup`, with both that a preloaded libFuzzer calls.

    `jobs.sanitizer_runtime` explains why it calls them even if `Setup` does not get them.
    """
    if not sanitizer.variables:
        return custom
    plain = _libfuzzer_mutator()
    mutate = custom.get("custom_mutator") or (lambda data, max_size, _seed: plain(data, max_size))

    def cross(data: bytes, _other: bytes, max_size: int, seed: int) -> object:
        return mutate(data, max_size, seed)

    return {"custom_mutator": mutate, "custom_crossover": cross, **custom}


def _libfuzzer_mutator() -> Bytewise:
    import atheris

    library: Any = atheris

    def mutate(data: bytes, max_size: int) -> bytes:
        made: bytes = library.Mutate(data, max_size)  # `Fuzz` replaces `atheris.Mutate`
        return made

    return mutate


def _late_words() -> list[bytes]:
    """Return a list that collects the words found after libFuzzer has read its dictionary."""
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
    """Call the target's mutator. Raise FarmError if it raises or does not return a valid input."""
    try:
        made: object = mutate(data, max_size, rng)
    except Exception as error:  # the target's author needs one line, not a traceback
        raise FarmError(f"the custom mutator raised {type(error).__name__}: {error}") from error
    if not isinstance(made, bytes):
        raise FarmError(f"the custom mutator returned {type(made).__name__} instead of bytes")
    if len(made) > max_size:
        raise FarmError(
            f"the custom mutator returned {len(made)} bytes, but max_size was {max_size}"
        )
    return made
