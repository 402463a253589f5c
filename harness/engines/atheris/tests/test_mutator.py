"""When the target's mutator is asked to generate an input from scratch."""

import pytest

from fuzzfarm.harness.engines.atheris import mutator
from fuzzfarm.harness.instrumentation import branch_counts

pytest.importorskip("atheris")
OWN = 2
"""A seed with which the target's mutator works alone."""


def test_new_inputs_are_made_for_as_long_as_they_reach_new_branches(monkeypatch):
    made = []
    monkeypatch.setattr(branch_counts, "reached", lambda: min(made.count(b"new"), 100))
    choose = mutator.mixed(lambda data, *_: data or b"new", 4)
    made.extend(choose(b"old", 10, OWN) for _ in range(1000))
    assert made[:4] == [b"new", b"old"] * 2
    assert made.count(b"new") == 100 + mutator.PATIENCE


def test_a_mutator_may_need_an_input():
    choose = mutator.mixed(lambda data, *_: bytes([data[0]]), 4)
    assert choose(b"old", 10, OWN) == b"o"
