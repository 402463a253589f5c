"""The explorer tolerates subject code that runs at any time, even during its own work."""

from __future__ import annotations

import gc
import itertools
import operator
import random
import zlib

import pytest
from hypothesis import HealthCheck, event, given, settings
from hypothesis import strategies as st

from fuzzfarm.harness.engines.choices import explore
from fuzzfarm.harness.engines.choices.cases import of_test
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.workers.instrumentation.string_hooks import OPERATORS

TERMS = settings(database=None, deadline=None, suppress_health_check=list(HealthCheck))
EQUAL, GREATER = OPERATORS.index(operator.eq), OPERATORS.index(operator.gt)


def test_finalizers_may_compare_while_an_execution_is_judged() -> None:
    """The garbage collector can run finalizers at any allocation, including those of the search."""
    feedback, locations = Feedback(), itertools.count()
    compare = feedback.answers()[2]
    ended: list[int] = []

    class Last:
        """Garbage that creates more garbage when it is collected."""

        def __init__(self) -> None:
            self.itself = self

        def __del__(self) -> None:
            ended.append(1)
            if len(ended) < 5000:
                compare(len(ended), 0, EQUAL, next(locations), False)
                Last()

    @TERMS
    @given(st.integers())
    def leaves_garbage(number: int) -> None:
        for _ in range(20):
            compare(number, 7, EQUAL, next(locations), False)
        Last()

    def keep(error: BaseException, _data: object) -> None:
        raise error

    explorer = Explorer(of_test(leaves_garbage), feedback, random.Random(1), keep)
    before = gc.get_threshold()
    gc.set_threshold(1)
    try:
        while len(ended) < 1000:
            explorer.step()
    finally:
        gc.set_threshold(*before)
        ended += [0] * 5000


def test_a_length_limit_is_reached_through_comparisons() -> None:
    """Chance never draws thousands of characters, but the comparison shows how many are missing."""
    feedback = Feedback()
    compare = feedback.answers()[2]
    lengths: list[int] = []

    @TERMS
    @given(st.lists(st.binary(max_size=5000)))
    def takes_little(parts: list[bytes]) -> None:
        length = sum(10 + len(part) for part in parts)
        lengths.append(length)
        compare(length, 3000, GREATER, 1, False)

    explorer = Explorer(of_test(takes_little), feedback, random.Random(1), lambda *_: None)
    while explorer.executions < 2000 and max(lengths, default=0) <= 3000:
        explorer.step()
    assert max(lengths) > 3000


@pytest.mark.integration
def test_data_guarded_by_a_checksum_is_mutated(monkeypatch) -> None:
    """Any change to the body breaks the checksum, so only repaired test cases reach the code."""

    def bodies() -> int:
        feedback, behind = Feedback(), set()
        compare = feedback.answers()[2]

        @TERMS
        @given(st.binary(min_size=8, max_size=8), st.integers(0, 2**32 - 1))
        def reads(body: bytes, total: int) -> None:
            if compare(total, zlib.crc32(body), EQUAL, 1, False):
                feedback.trail.append(1)
                behind.add(body)

        explorer = Explorer(of_test(reads), feedback, random.Random(1), lambda *_: None)
        while explorer.executions < 1500:
            explorer.step()
        return len(behind)

    usual = bodies()
    monkeypatch.setattr(explore, "REPAIR_SUM", explore.REPAIR)
    assert usual > 1.3 * bodies() > 0


@pytest.mark.integration
def test_events_with_data_do_not_make_the_pool_grow_without_end(monkeypatch) -> None:
    monkeypatch.setattr("fuzzfarm.harness.engines.choices.features.MAX_EVENTS", 10)

    @TERMS
    @given(st.integers())
    def reports_its_data(number: int) -> None:
        event(str(number))

    explorer = Explorer(of_test(reports_its_data), Feedback(), random.Random(1), lambda *_: None)
    for _ in range(300):
        explorer.step()
    assert explorer.pool.features == 10
