"""The linearizability checker on crafted histories, and compared with trying every order."""

import itertools
import math
import random

import pytest

from fuzzfarm.targets.frontends.cluster.outcomes import Operation
from fuzzfarm.targets.frontends.cluster.promises import linearizable as lin


def write(value, began, ended, outcome="ok"):
    return Operation(1, "n1", "write", "r", value, began, ended, outcome)


def read(value, began, ended, outcome="ok"):
    return Operation(2, "n2", "read", "r", value, began, ended, outcome)


def has_order(history):
    """Try every order of the successful operations with every subset of the unknown writes."""

    def completes(state, left):
        earliest_end = min((it.ended_s for it in left if it.outcome == "ok"), default=math.inf)
        return earliest_end == math.inf or any(
            completes(it.value, left[:index] + left[index + 1 :])
            for index, it in enumerate(left)
            if it.began_s <= earliest_end and (it.kind == "write" or it.value == state)
        )

    possible = {("ok", "read"), ("ok", "write"), ("unknown", "write")}
    return completes(None, [it for it in history if (it.outcome, it.kind) in possible])


A, B = write("a", 0, 1), write("b", 2, 3)


@pytest.mark.parametrize(
    ("history", "summary"),
    [
        ([A, B, read("b", 4, 5)], None),
        ([A, B, read("a", 2.5, 5)], None),
        ([A, B, read(None, 4, 5, "unknown")], None),
        ([A, write("b", 2, 3, "unknown"), read("a", 4, 5), read("b", 6, 7)], None),
        ([A, write("b", 2, 3, "rejected"), read("a", 4, 5)], None),
        ([A, B, read("a", 4, 5)], lin.STALE_READ),
        ([A, read(None, 4, 5)], lin.STALE_READ),
        ([A, write("b", 2, 3, "unknown"), read("b", 4, 5), read("a", 6, 7)], lin.STALE_READ),
        ([A, B, read("a", 101, 102)], lin.LOST_WRITE),
        ([A, read("z", 4, 5)], lin.NEVER_WRITTEN),
        ([read("b", 0, 1), B], lin.NEVER_WRITTEN),
        ([write("b", 2, 3, "rejected"), read("b", 4, 5)], lin.REJECTED_WRITE),
        ([A, write("b", 0, 1), read("a", 2, 3), read("b", 4, 5)], lin.NO_ORDER),
    ],
)
def test_the_kind_of_a_contradiction_is_named(history, summary):
    broken = lin.check(history, settled_s=100)
    assert (broken and broken.summary) == summary


@pytest.mark.integration
def test_it_agrees_with_brute_force_and_its_evidence_fails_alone():
    rng, failures = random.Random(1), 0
    for _ in range(4000):
        history = []
        for number in range(rng.randint(1, 8)):
            began = rng.randrange(10)  # whole numbers, so that times are often equal
            span = began, began + rng.randrange(4)
            outcome = rng.choice(["ok"] * 6 + ["unknown"] * 3 + ["rejected"])
            values = [None, *(it.value for it in history if it.kind == "write")]
            if rng.random() < 0.5:
                history.append(write(str(number), *span, outcome))
            else:
                history.append(read(rng.choice(values), *span, outcome))
        broken = lin.check(history)
        assert (broken is None) == has_order(history) == lin.is_linearizable(history), history
        if broken:
            failures += 1
            assert not has_order(broken.operations)
            assert set(broken.operations) <= set(history)
            assert len(broken.operations) <= 6
    assert 1000 < failures < 3000


def long_history():
    rounds = (
        (write(f"v{n}", n, n + 0.4), write(f"u{n}", n, n + 2, "unknown"), read(f"v{n}", n, n + 0.9))
        for n in range(1000)
    )
    return list(itertools.chain.from_iterable(rounds))


def test_many_unknown_writes_cost_no_search():
    assert lin.check(long_history(), budget=10_000) is None


def test_a_long_history_is_reduced_to_three_operations():
    broken = lin.check([*long_history(), read("v400", 500.5, 500.6)])
    assert broken.summary == lin.STALE_READ
    assert [it.value for it in broken.operations] == ["v400", "v401", "v400"]


def test_an_exhausted_budget_is_no_pass():
    with pytest.raises(lin.OverBudget):
        lin.check(long_history(), budget=100)
