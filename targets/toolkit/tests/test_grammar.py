"""A grammar that only builds inputs gives a check everything that it needs."""

import random

from hypothesis import find

from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar
from fuzzfarm.targets.toolkit.kinds import Fuzz, Inputs, Subject


def _sentence(draw: Draw) -> bytes:
    return b" ".join(draw.choice((b"ping", b"pong")) for _ in range(draw.integer(1, 4)))


def test_a_grammar_of_one_function_mutates_shrinks_and_cuts() -> None:
    """A mutated input keeps words of the original and gains new ones."""
    grammar = Grammar(_sentence)
    assert grammar.tokens(b"ping, \xff9") == [b"ping", b",", b" ", b"\xff", b"9"]
    assert find(grammar.strategy(), lambda data: b"pong" in data) == b"pong"
    rng = random.Random(1)
    made = [grammar.mutate(b"left right", 64, rng) for _ in range(200)]
    assert all(len(data) <= 64 for data in made)
    mixed = [data for data in made if b"left" in data and b"p" in data]
    assert len(mixed) > 20
    assert len(set(made)) > 100


def test_one_reference_names_mutator_strategy_and_pieces() -> None:
    """A check's own settings override its grammar. A subject's inputs override the check's."""
    subject = Subject("mine:adapter", "mine")
    check = Fuzz("mine:check", "holds", grammar="mine:GRAMMAR", tokens="mine:pieces")
    inputs = check.inputs(subject)
    assert (inputs.mutate, inputs.strategy) == ("mine:GRAMMAR.mutate", "mine:GRAMMAR.strategy")
    assert inputs.tokens == "mine:pieces"
    other = Subject("mine:adapter", "mine", inputs=Inputs("other", grammar="mine:OTHER"))
    assert check.inputs(other).tokens == "mine:OTHER.tokens"
    assert Fuzz("mine:check", "holds").inputs(subject).mutate is None
