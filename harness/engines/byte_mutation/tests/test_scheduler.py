"""The scheduler gives time to the strategies that find the most for their cost."""

import collections

import pytest

from fuzzfarm.harness.engines.byte_mutation.scheduler import FLOOR, Scheduler, Strategy


def shares(scheduler, batches, cost_s=lambda _: 0.005, finds=lambda _: 0):
    spent = collections.Counter()
    for _ in range(batches):
        turn = scheduler.next()
        name = turn.strategy.name
        spent[name] += cost_s(name)
        scheduler.charge(turn, cost_s(name), finds(name))
    return {name: time_s / spent.total() for name, time_s in spent.items()}


def scheduler_of(*names, **fields):
    return Scheduler([Strategy(name, print, **fields.get(name, {})) for name in names])


def test_without_finds_the_weights_decide():
    got = shares(scheduler_of("a", "b", a={"weight": 3}), 2000)
    assert got["a"] == pytest.approx(0.75, abs=0.02)


def test_a_share_is_time_and_not_batches():
    got = shares(scheduler_of("quick", "slow"), 5000, lambda it: 0.1 if it == "slow" else 0.001)
    assert got["slow"] == pytest.approx(0.5, abs=0.05)


def test_a_strategy_without_finds_falls_to_its_floor_and_no_further():
    got = shares(scheduler_of("good", "bad"), 5000, finds=lambda it: it == "good")
    assert FLOOR <= got["bad"] < 4 * FLOOR


def test_equal_finds_at_a_higher_cost_earn_less():
    cost_s = {"cheap": 0.002, "dear": 0.02}
    got = shares(scheduler_of(*cost_s), 5000, cost_s.get, lambda _: 0.2)
    assert got["cheap"] > 0.85


def test_the_shares_follow_a_change():
    scheduler = scheduler_of("early", "late")
    shares(scheduler, 1000, finds=lambda it: 0.2 * (it == "early"))
    shares(scheduler, 1000, finds=lambda it: 0.2 * (it == "late"))
    assert shares(scheduler, 500, finds=lambda it: 0.2 * (it == "late"))["late"] > 0.85


def test_a_strategy_that_had_nothing_to_do_gets_no_burst():
    ready = []
    scheduler = scheduler_of("always", "later", later={"is_ready": lambda: ready})
    assert shares(scheduler, 1000) == {"always": 1}
    ready.append(True)
    assert shares(scheduler, 20)["later"] == pytest.approx(0.5, abs=0.11)
