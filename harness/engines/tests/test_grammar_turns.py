"""The grammar's share of a native fuzzer's time follows its finds."""

from __future__ import annotations

import collections

import pytest

from fuzzfarm.harness.engines.grammar_turns import GrammarTurns, Totals
from fuzzfarm.harness.workers.protocol.spec import Spec


def turns_of(folder):
    return GrammarTurns(Spec("job", "", "", "", str(folder)), "json", {}, [folder])


def shares_of(turns, totals, finder, count):
    """Play a fuzzer in which only one side finds edges, and return the share of the grammar."""
    spent = collections.Counter()
    for _ in range(count):
        batch = turns.next(totals)
        side = "grammar" if batch.inputs else "native"
        executions = len(batch.inputs) or batch.own_executions
        cost_s = executions * (2e-3 if batch.inputs else 1e-5)
        spent[side] += cost_s
        edges = totals.edges + (side == finder)
        totals = Totals(totals.executions + executions, edges, edges, totals.cpu_s + cost_s)
    return spent["grammar"] / spent.total(), totals


@pytest.mark.parametrize(("first", "later"), [("native", "grammar"), ("grammar", "native")])
def test_the_side_that_has_found_edges_lately_gets_most_of_the_time(tmp_path, first, later):
    turns, totals, shares = turns_of(tmp_path), Totals(0, 0, 0, 0.0), {}
    for finder in (first, later):
        _, totals = shares_of(turns, totals, finder, 300)
        shares[finder], totals = shares_of(turns, totals, finder, 100)
    assert 0.02 < shares["native"] < 0.2
    assert 0.6 < shares["grammar"] < 0.9


def test_an_input_that_the_fuzzer_keeps_later_is_mutated(tmp_path):
    turns = turns_of(tmp_path)
    _, totals = shares_of(turns, Totals(0, 0, 0, 0.0), "grammar", 20)
    (tmp_path / "new").write_bytes(b'[1, {"unheard": null}, 2]')
    made = []
    for _ in range(40):
        totals = totals._replace(executions=totals.executions + 50, cpu_s=totals.cpu_s + 0.05)
        made += turns.next(totals).inputs
    assert len({data for data in made if b"unheard" in data}) > 10
