"""A known failure gets little of the search, and does not hide its neighbours."""

import pytest

from fuzzfarm.harness.engines.byte_mutation import repeats
from fuzzfarm.harness.engines.byte_mutation.tests.subjects import Trial

CORPUS = (b"a=(b;c);d=(e);", b"x;y", b"(1,2)", b"k=v")


def search(fails=lambda _: False, **options):
    """Mutate the corpus, and return the executed inputs."""

    def subject(data, reach):
        reach(data if data in CORPUS else None)
        if fails(data):
            raise KeyError

    return Trial(subject, CORPUS, max_size=64, **options).run(30_000, ["bytes", "tokens"]).executed


def doubled(data):
    return b";;" in data


@pytest.mark.integration
def test_a_known_hang_is_avoided_but_its_bytes_are_not():
    before, after = search(), search(doubled, failure_s=0.05)
    assert sum(map(doubled, after)) < sum(map(doubled, before)) / 4
    assert sum(b";" in data for data in after) > 0.5 * sum(b";" in data for data in before)


@pytest.mark.integration
def test_crashes_of_earlier_processes_are_avoided():
    before = [*filter(doubled, search())]
    after = search(doubled, fatal=before[::10][:16], failure_s=0.1)
    assert sum(map(doubled, after)) < len(before) / 4


@pytest.mark.integration
def test_a_parent_whose_children_mostly_fail_gets_less_but_not_nothing():
    def fails(data):
        return data.startswith(b"(") and data != b"(1,2)"

    assert 100 < sum(map(fails, search(fails))) < 0.7 * sum(map(fails, search()))


@pytest.mark.parametrize(
    ("failing", "parts"),
    [([b"Qab", b"Qc", b"Qxyz"], (b"\xf5Q",)), ([b"ab", b"cd", b"ef"], None)],
)
def test_a_rule_needs_something_that_only_failing_inputs_share(failing, parts):
    passing = [*map(repeats.outline, (b"aQ", b"bQc", b"ab", b"xyz"))]
    rule = repeats.learn_rule([*map(repeats.outline, failing)], passing)
    assert (rule and rule.parts) == parts
