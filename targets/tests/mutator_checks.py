"""The check with which the farm fuzzes its own mutators and tokenizers."""

import random

from fuzzfarm.targets.toolkit.oracles import Violation


def check(data, subject):
    """Mutate an input a few times in a row, and split each result."""
    mutate, tokens = subject
    rng = random.Random(data)
    for max_size in (4096, 4096, rng.choice((1, 8, 64, 1024))):
        if tokens is not None and b"".join(tokens(data)) != data:
            raise Violation("the tokens do not concatenate to the input", repr(data))
        if mutate is not None:
            data = mutate(data, max_size, rng)
            if type(data) is not bytes or len(data) > max_size:
                raise Violation("a mutation is too long, or is not bytes", repr(data))
