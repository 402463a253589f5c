"""A crash keeps several failing inputs, and shows the smallest that still fails."""

import dataclasses
import functools
import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.crashes import store, witnesses
from fuzzfarm.harness.crashes.crash import Occurrence, Trial, merge, of, tried
from fuzzfarm.harness.crashes.examples import with_example, with_witnesses
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.meaning import Meaning, Step, Value, attached, meaning_of
from fuzzfarm.harness.support.home import open_home

FAILURE = Failure("exception", "IndexError", frames=(Frame("shop", "first", 1, "shop.py"),))
SELECTION = "rows:parse@shop"


def occurrence(data, time_s=1.0, source="bug"):
    seen = Occurrence(
        "rows", "parse", "shop", "shop", None, FAILURE, ("shop",), data, "run", time_s
    )
    return dataclasses.replace(seen, failed=1, tries=1, source=source)


def test_an_example_that_passes_does_not_return_by_a_merge_in_any_order():
    old, other = of(occurrence(b"a")), of(occurrence(b"ab"))
    replaced = with_example(old, of(occurrence(b"abc")).example)
    results = [
        functools.reduce(merge, each) for each in itertools.permutations([old, other, replaced])
    ]
    assert all(result == results[0] for result in results)
    assert results[0].data == b"abc"
    assert [witness.data for witness in results[0].witnesses] == [b"a", b"ab"]


def test_a_fixed_crash_regresses_with_another_input_on_the_same_code(tmp_path):
    home = open_home(tmp_path)
    crash, _ = store.record(home, occurrence(b"a"))
    passed = Trial(None, 2.0, 0, 1, source="partial fix", searched=7)
    assert store.change(home, crash.id, lambda known: tried(known, passed)).state == "fixed"
    for data in (b"long", b"longer", b"ab"):
        store.record(home, occurrence(data, 3.0, "partial fix"))
    crash = store.load(home, crash.id)
    assert (crash.state, crash.data, crash.trials["passed"]) == ("regressed", b"ab", passed)
    assert {witness.data for witness in crash.witnesses} == {b"a", b"long", b"longer"}


def test_a_stored_witness_keeps_its_values(tmp_path):
    home, meaning = open_home(tmp_path), Meaning((Step(arguments=(Value("count", "7"),)),))
    crash, _ = store.record(home, occurrence(b"a"))
    witness = witnesses.of(attached(b"choices", meaning), SELECTION, 1.0, "route")
    store.change(home, crash.id, lambda known: with_witnesses(known, [witness]))
    assert meaning_of(store.load(home, crash.id).witnesses[0].input) == meaning


def test_later_and_smaller_inputs_do_not_displace_a_witness():
    rare = witnesses.of(b"the only input of its cause", SELECTION, 1.0, "0")
    later = [witnesses.of(bytes([at]), SELECTION, 2.0, str(at % 9)) for at in range(200)]
    kept = witnesses.kept([*later, rare])
    assert (rare in kept, len(kept)) == (True, witnesses.MOST_FOUND)


@pytest.mark.integration
@given(st.randoms(use_true_random=True))
def test_the_limits_do_not_make_a_merge_depend_on_its_order(rng):
    routes = ["", "a", "b", "c", "d"]
    every = [
        witnesses.of(rng.randbytes(2), SELECTION, rng.randrange(3), rng.choice(routes))
        for _ in range(150)
    ]
    halves = witnesses.kept(every[75:]) + witnesses.kept(every[:75])
    assert witnesses.kept(halves) == witnesses.kept(every)
