"""Schedules are generated, written, parsed and shrunk."""

from __future__ import annotations

import itertools
import random

import pytest

from fuzzfarm.targets.frontends.cluster import generating
from fuzzfarm.targets.frontends.cluster.schedules import LEADER, parse
from fuzzfarm.targets.frontends.cluster.settings import FAULTS, ClusterSettings
from fuzzfarm.targets.frontends.cluster.shrinking import MEASURED, Shrinker, candidates
from fuzzfarm.targets.support.errors import FarmError

ALWAYS = ("kill", "stop", "pause", "partition", "one-way")
LONG = parse(
    "1 pause n1\n3 kill n2\n4 resume n1\n5 partition n3 | others\n8 start n2\n"
    "9 stop n1\n11 heal\n12 start n1\n14 end"
)


def generated(nodes=3, seed=1, count=200):
    return list(itertools.islice(generating.schedules(nodes, FAULTS, seed), count))


def test_each_fault_comes_alone_first_and_the_seed_decides():
    first = generated(count=len(FAULTS))
    assert sorted(step.action for it in first for step in it.faults) == sorted(FAULTS)
    assert generated() == generated() != generated(seed=2)


def test_about_half_of_the_faults_aim_at_the_leader():
    faults = [step for it in generated() for step in it.faults if step.action != "join"]
    assert 0.4 < sum(LEADER in (*it.nodes, *it.targets) for it in faults) / len(faults) < 0.6


@pytest.mark.integration
@pytest.mark.parametrize("nodes", [2, 3, 5])
def test_no_majority_loses_its_data_and_every_schedule_has_a_text(nodes):
    for schedule in generated(nodes):
        lost = sum(len(it.nodes) for it in schedule.steps if it.action in ("wipe", "leave"))
        assert 2 * lost <= nodes
        for one in (schedule, *candidates(schedule)):
            assert parse(str(one)) == one


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, ALWAYS),
        ({"join": ("a",), "promises": ("durable",)}, (*ALWAYS, "join")),
        ({"join": ("a",), "leave": ("a",), "promises": ("membership",)}, FAULTS),
        ({"faults": ("wipe",)}, ("wipe",)),
        ({"nodes": 1}, ("kill", "stop", "pause")),
    ],
)
def test_only_legitimate_faults_are_the_default(changes, expected):
    assert set(generating.allowed_faults(ClusterSettings("a", **changes))) == set(expected)


@pytest.mark.parametrize(
    "text",
    ["", "1 kill n1", "1 end\n2 kill n1", "kill n1", "1 kill", "1 kil n1", "1 kill a", "999 end"],
)
def test_a_malformed_schedule_is_rejected(text):
    with pytest.raises(FarmError, match="schedule"):
        parse(text)


def shrunk(fails):
    """Run three trials at a time, and return the result and the number of trials."""
    shrinker, running, trials = Shrinker(LONG), [], 0
    shrinker.record(LONG, "failure")
    while True:
        while len(running) < 3 and (schedule := shrinker.next(running)):
            running.append(schedule)
        if not running:
            return *shrinker.best(), trials
        schedule, trials = running.pop(0), trials + 1
        shrinker.record(schedule, "failure" if fails(schedule) else None)


def needs_two(schedule):
    return {"kill", "partition"} <= {step.action for step in schedule.steps}


def test_a_reliable_failure_shrinks_to_the_faults_that_it_needs():
    schedule, tally, _ = shrunk(needs_two)
    assert [step.action for step in schedule.faults] == ["kill", "partition"]
    assert tally.failed == tally.tries >= MEASURED


@pytest.mark.integration
def test_a_flaky_failure_usually_shrinks_as_far():
    rng = random.Random(1)
    results = [shrunk(lambda it: needs_two(it) and rng.random() < 0.7) for _ in range(40)]
    assert all(needs_two(schedule) for schedule, _, _ in results)
    assert sum(len(schedule.faults) == 2 for schedule, _, _ in results) >= 32


def test_a_failure_that_never_repeats_keeps_its_schedule():
    schedule, tally, trials = shrunk(lambda _: False)
    assert (schedule, tally.failed, tally.tries) == (LONG, 1, MEASURED)
    assert trials < 20
