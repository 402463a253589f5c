"""Our branch counters give the same counts as those of atheris."""

from __future__ import annotations

import collections
import itertools
import pickle
import types
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from fuzzfarm.harness.workers.instrumentation import branch_counts, patch_cache, variants

atheris: Any = pytest.importorskip("atheris")
SUBJECT = """
import functools

def work(number):
    total = 0
    for turn in range(number):
        if turn % 3 == 0:
            continue
        total += turn if turn > 5 else -turn
    return total + deep(number) + sum(each(number)) + within(number)(2)

def deep(number):
    return deep(number - 1) if number > 0 else 0

def each(number):
    while number > 0:
        try:
            yield 10 // (number - 4)
        except ZeroDivisionError:
            yield 0
        finally:
            number -= 1

def within(number):
    @functools.cache
    def inner(other):
        return other if other > number else number
    return inner

class Late:
    def never(self, number):
        return number or None
"""
Call = Callable[[int], object]
numbers = itertools.count()


def loaded(hooks: patch_cache.Hooks, text: str = SUBJECT) -> types.SimpleNamespace:
    """Load a module with these hooks, under a unique file name."""
    path = f"/nowhere/subject{next(numbers)}.py"
    source = variants.SubjectModule(path, path, compile(text, path, "exec"))
    names: dict[str, Any] = {}
    exec(source.instrument(hooks), names)
    del variants.sources[path]
    for function in source.functions:
        function.instrument()
        function.find_holders()
    return types.SimpleNamespace(**names)


class CounterReader:
    """A reader of the counters after a call. `subject` counts its own branches."""

    def __init__(self) -> None:
        self.subject = loaded(patch_cache.COUNTS)
        branch_counts.begin()

    def __call__(self, call: Call, number: int) -> list[int]:
        branch_counts.clear()
        call(number)
        return list(branch_counts.copy().rstrip(b"\0"))


@pytest.fixture
def reader() -> Iterator[CounterReader]:
    """Yield the counters of a new subject."""
    yield CounterReader()
    branch_counts.begin()


@pytest.mark.integration
@pytest.mark.parametrize("number", [0, 1, 4, 30])
def test_branch_counts_match_those_of_atheris(reader, monkeypatch, number: int) -> None:
    trail: list[int] = []
    monkeypatch.setattr(atheris, "_trace_branch", trail.append)
    called = loaded(patch_cache.CALLS)
    trail.clear()
    called.work(number)
    expected = sorted(collections.Counter(trail).values())
    assert sorted(filter(None, reader(reader.subject.work, number))) == expected


def test_counters_keep_their_places(reader) -> None:
    """Counters of newly reached branches are appended, and those of other branches are 0."""
    few = reader(reader.subject.deep, 2)
    reader(reader.subject.work, 9)
    assert reader(reader.subject.deep, 2) == few
    assert not any(reader(lambda number: number, 2))


def test_only_branches_that_are_not_known_report_their_next_hit(reader) -> None:
    reader(reader.subject.deep, 2)
    known = branch_counts.take_news()
    reader(reader.subject.work, 9)
    others = branch_counts.take_news()
    assert min(known, others) > 0 == known & others
    branch_counts.watch_others(known)
    reader.subject.deep(2)
    assert not branch_counts.news
    reader.subject.work(9)
    assert branch_counts.take_news() == others


def test_branch_counts_saturate_at_255(reader) -> None:
    assert max(reader(reader.subject.deep, 254)) == 255
    assert max(reader(reader.subject.deep, 700)) == 255


def test_a_subject_may_hash_and_store_its_code(reader) -> None:
    codes = {reader.subject.deep.__code__, reader.subject.work.__code__}
    assert len(codes) == 2
    constants = reader.subject.deep.__code__.co_consts
    own = next(one for one in constants if type(one) is branch_counts.BranchCounter)
    assert pickle.loads(pickle.dumps(own)) is own


@pytest.mark.integration
def test_many_branches_of_small_and_large_functions_have_a_counter_each(reader) -> None:
    """The branches are reached one by one, and fill several groups."""

    def module(size: int) -> Call:
        source = "def pick(n):\n" + "".join(f"    if n == {n}: return\n" for n in range(size))
        return loaded(patch_cache.COUNTS, source).pick

    calls = [(pick, n) for size in (2, 40, 7) for pick in [module(size)] for n in range(size + 1)]
    first = [bytes(reader(*call)) for call in calls]
    assert len(set(first)) == len(calls)
    assert [bytes(reader(*call)) for call in calls[::-9]] == first[::-9]
    assert branch_counts.reached() > 3 * branch_counts.GROUP
