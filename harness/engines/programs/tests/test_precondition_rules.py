"""A callable that leaves validation to its callers has only possible bugs."""

import itertools

import pytest

from fuzzfarm.harness.engines.programs.ranking.preconditions import Preconditions
from fuzzfarm.harness.engines.programs.tests.rule_tables import LIKELY, Row, worker_for
from fuzzfarm.targets.support.effort import clock

SECOND = "def second(word): return word[1]"
TESTED, RETURNS, FAILS, UNUSUAL = "ab", "cd", "c", "\x01"
"""Arguments for `second`. The last one fails too, but has a control character."""
ALIKE = "3 or more other calls fail alike on an empty text"


def fragile(share):
    return (
        f"{share} variants of the tested calls fail too, so the call seems to need valid arguments"
    )


def add_preconditions(worker, variants=(), effort_s=0.0):
    """Install the rules. Their mutants have these arguments, and after them the tested one."""
    words = itertools.chain(variants, itertools.repeat(TESTED))

    def mutate(sample):
        clock.add(effort_s)
        return sample.program.with_value((0, 0), next(words))

    worker.session.preconditions = Preconditions(worker.knowledge, mutate, worker.session.fails)


def doubt_about(worker, call):
    program = worker.program(call)
    return worker.session.preconditions.doubt(program, worker.error_of(program))


VARIANTS = {
    "a quarter fail": ([FAILS] * 5 + [RETURNS] * 15, fragile("5 of 20")),
    "less than a quarter fail": ([FAILS] * 5 + [RETURNS] * 16, LIKELY),
    "too few variants": ([FAILS] * 19, LIKELY),
    "unchanged calls do not count": ([TESTED, FAILS] * 20, fragile("20 of 20")),
    "unusual arguments do not count": ([UNUSUAL, FAILS] * 20, fragile("20 of 20")),
    "80 variants are enough": ([FAILS] * 81, fragile("80 of 80")),
    "240 attempts are enough": ([TESTED] * 220 + [FAILS] * 21, fragile("20 of 20")),
}


@pytest.fixture
def well_tested(tmp_path):
    with worker_for(Row(SECOND, "second('ab')", other_tests=49), tmp_path) as worker:
        yield worker


@pytest.mark.parametrize(("variants", "doubt"), VARIANTS.values(), ids=list(VARIANTS))
def test_a_call_whose_variants_often_fail_has_a_precondition(variants, doubt, well_tested):
    add_preconditions(well_tested, variants)
    assert well_tested.reported("second('a')") == [doubt]


def test_variants_mean_nothing_with_fewer_than_50_recorded_calls(tmp_path):
    with worker_for(Row(SECOND, "second('ab')", other_tests=48), tmp_path) as worker:
        add_preconditions(worker, [FAILS] * 20)
        assert doubt_about(worker, "second('a')") == LIKELY


def test_slow_variants_end_when_their_effort_is_spent(well_tested):
    add_preconditions(well_tested, [FAILS] * 80, effort_s=0.01)
    assert doubt_about(well_tested, "second('a')") == fragile("30 of 30")


def test_the_variants_of_a_callable_are_tried_only_once(well_tested):
    add_preconditions(well_tested, [FAILS] * 20)
    assert doubt_about(well_tested, "second('a')") == fragile("20 of 20")
    assert doubt_about(well_tested, "second('b')") == fragile("20 of 20")


CHARACTERS = """
def first(word): return word[0]
def second(word): return word[1]
def third(word): return word[2]
def fourth(word): return word[3]
def share(word): return 1 / len(word)
"""
THREE = ["first('')", "second('')", "third('')"]
EMPTY_TEXTS = {
    "the fourth callable": (THREE, "fourth('')", ALIKE),
    "the third callable": (THREE[:2], "third('')", LIKELY),
    "one of the first three again": ([*THREE, "fourth('')"], "first('')", LIKELY),
    "one callable counts once": (["first('')"] * 3, "second('')", LIKELY),
    "another class of error": (THREE, "share('')", LIKELY),
    "a text that is not empty": (THREE, "fourth('a')", LIKELY),
}


@pytest.mark.parametrize(
    ("earlier", "failing", "doubt"), EMPTY_TEXTS.values(), ids=list(EMPTY_TEXTS)
)
def test_only_three_equal_errors_for_an_empty_text_are_likely(earlier, failing, doubt, tmp_path):
    with worker_for(Row(CHARACTERS, ""), tmp_path) as worker:
        add_preconditions(worker)
        for call in earlier:
            doubt_about(worker, call)
        assert doubt_about(worker, failing) == doubt
