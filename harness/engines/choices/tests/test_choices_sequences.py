"""The choices engine finds bugs that need several steps, and spends less on known failures."""

import pytest

from fuzzfarm.harness.engines.choices.known_failures import KnownFailures
from fuzzfarm.harness.engines.choices.sequences import RuleSequence, Sequences
from fuzzfarm.harness.tests.sequence_subjects import search

COMMAND = "a command with loud modes"


@pytest.mark.integration
def test_a_loud_bug_takes_a_smaller_share_than_by_chance():
    executions, loud = map(sum, zip(*(search(COMMAND, it, 300) for it in range(3)), strict=True))
    assert 0 < loud < 0.35 * executions  # half of all random test cases fail


@pytest.mark.integration
def test_a_search_that_avoids_failures_is_deterministic():
    assert search(COMMAND, 1, 200) == search(COMMAND, 1, 200)


@pytest.mark.nightly
def test_three_steps_meet_on_one_of_many_keys():
    assert sum(search("three steps, 30 keys", seed, 2500)[0] < 2500 for seed in range(3)) >= 2


def test_only_the_value_that_a_failure_needs_is_avoided():
    known = KnownFailures()
    known.know("bug")
    for number in range(60):
        fails = number % 3 == 0
        picks = [("command", "GET"), ("mode", number % 3), ("key", number % 2)]
        known.learn(picks, repeated=fails and known.is_repeat("bug"))
    assert list(known.avoided) == [("mode", 0)]


def test_the_rules_that_use_one_value_are_a_feature():
    steps = [("set", "a"), ("get", "b"), ("expire", "a"), ("tick", None), ("get", "a")]
    picks, ends = [], []
    for name, key in steps:
        picks += [("rule", name), *([("key", key)] if key else [])]
        ends.append(len(picks))
    features = Sequences().features([name for name, _ in steps], ends, picks)
    assert set(features) == {RuleSequence(("expire", "tick", "get")), RuleSequence(("get", "tick"))}
