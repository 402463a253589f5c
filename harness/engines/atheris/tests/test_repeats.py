"""A known failure gets little of the search, and does not hide its neighbours."""

import random

import pytest

from fuzzfarm.harness.engines.atheris import repeat_rules
from fuzzfarm.harness.engines.atheris.byte_mutations import ByteMutator
from fuzzfarm.harness.engines.atheris.repeats import Repeats
from fuzzfarm.harness.engines.atheris.shares import Effort
from fuzzfarm.harness.failures.failure import Hang

CORPUS = (b"a=(b;c);d=(e);", b"x;y", b"(1,2)", b"k=v")


def search(fails, *, is_steered=True, error=KeyError, fatal=()):
    """Mutate in chains of five as libFuzzer does, and return the executed inputs."""
    rng, executed = random.Random(1), []
    bytewise = ByteMutator(rng, (), CORPUS)
    repeats = Repeats(Effort(executed.__len__, is_deterministic=True), lambda: 0, 1, fatal)

    def usual(data, max_size, _seed):
        return bytewise(data, max_size)

    mutate = repeats.steering(usual) if is_steered else usual
    for _ in range(2000):
        data = rng.choice(CORPUS)
        for _ in range(5):
            executed.append(data := mutate(data, 64, rng.getrandbits(32)))
            if fails(data):
                repeats.failed("known", error(), data)
    return executed


def doubled(data):
    return b";;" in data


def test_a_known_hang_is_avoided_but_its_bytes_are_not():
    before, after = search(doubled, is_steered=False), search(doubled, error=Hang)
    assert sum(map(doubled, after)) < sum(map(doubled, before)) / 4
    assert sum(b";" in data for data in after) > 0.7 * sum(b";" in data for data in before)


def test_crashes_of_earlier_processes_are_avoided():
    before = [*filter(doubled, search(doubled, is_steered=False))]
    after = search(lambda _: False, fatal=before[::10][:16])
    assert sum(map(doubled, after)) < len(before) / 4


def test_a_parent_whose_children_mostly_fail_gets_less_but_not_nothing():
    def fails(data):
        return data.startswith(b"(") and data != b"(1,2)"

    before = sum(map(fails, search(fails, is_steered=False)))
    assert 100 < sum(map(fails, search(fails))) < 0.7 * before


def test_a_failing_input_is_mutated_although_no_corpus_has_it():
    rng = random.Random(1)
    repeats = Repeats(Effort(lambda: 0, is_deterministic=True), lambda: 0, 1)
    mutate = repeats.steering(lambda data, *_: data + b"+")
    repeats.failed("known", KeyError(), b"deep")
    assert b"deep+" in {mutate(rng.choice(CORPUS), 64, 0) for _ in range(20)}


def test_a_deterministic_search_repeats_itself():
    assert search(doubled, error=Hang) == search(doubled, error=Hang)


@pytest.mark.parametrize(
    ("failing", "parts"),
    [([b"Qab", b"Qc", b"Qxyz"], (b"\xf5Q",)), ([b"ab", b"cd", b"ef"], None)],
)
def test_a_rule_needs_something_that_only_failing_inputs_share(failing, parts):
    passing = [*map(repeat_rules.outline, (b"aQ", b"bQc", b"ab", b"xyz"))]
    rule = repeat_rules.learn([*map(repeat_rules.outline, failing)], passing)
    assert (rule and rule.parts) == parts
