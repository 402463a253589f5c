"""Persistent vectors and queues behave like lists and deques, and old versions do not change."""

import collections
from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, initialize, rule
from pyrsistent import pdeque, pvector

Version = tuple[Any, list[int]]
CALLS = st.one_of(
    st.tuples(st.sampled_from(["append", "appendleft"]), st.integers()),
    st.tuples(st.sampled_from(["extend", "extendleft"]), st.lists(st.integers(), max_size=5)),
    st.tuples(st.sampled_from(["pop", "popleft"])),
)


def checked(old: Version, new: Version) -> Version:
    for vector, model in (old, new):
        assert (len(vector), list(vector)) == (len(model), model)
    return new


class VectorMachine(RuleBasedStateMachine):
    versions: Bundle[Version] = Bundle("versions")

    @initialize(target=versions, size=st.integers(1, 1200))
    def create(self, size: int) -> Version:
        return pvector(range(size)), list(range(size))

    @rule(target=versions, old=versions, item=st.integers())
    def append(self, old: Version, item: int) -> Version:
        return checked(old, (old[0].append(item), [*old[1], item]))

    @rule(target=versions, old=versions, count=st.integers(0, 100))
    def extend(self, old: Version, count: int) -> Version:
        return checked(old, (old[0].extend(range(count)), [*old[1], *range(count)]))

    @rule(target=versions, old=versions, index=st.integers(-1200, 1200), item=st.integers())
    def replace(self, old: Version, index: int, item: int) -> Version:
        vector, model = old[0], old[1].copy()
        if -len(model) <= index < len(model):
            assert vector[index] == model[index]
            vector, model[index] = vector.set(index, item), item
        return checked(old, (vector, model))

    @rule(target=versions, old=versions, indexes=st.lists(st.integers(-1200, 1200), max_size=4))
    def evolve(self, old: Version, indexes: list[int]) -> Version:
        evolver, model = old[0].evolver(), old[1].copy()
        for item, index in enumerate(indexes):
            if -len(model) <= index < len(model):
                assert evolver[index] == model[index]
                evolver[index] = model[index] = item
            else:
                evolver.append(item)
                model.append(item)
        return checked(old, (evolver.persistent(), model))


TestVector = VectorMachine.TestCase
TestVector.settings = settings(TestVector.settings, stateful_step_count=20)


@given(limit=st.none() | st.integers(0, 20), calls=st.lists(CALLS))
def test_a_queue_is_like_a_deque(limit: int | None, calls: list[tuple[Any, ...]]) -> None:
    queue = pdeque(maxlen=limit)
    model: collections.deque[int] = collections.deque(maxlen=limit)
    for name, *arguments in calls:
        queue = getattr(queue, name)(*arguments)
        if model or arguments:
            getattr(model, name)(*arguments)
        assert (len(queue), list(queue)) == (len(model), list(model))
    assert not model or (queue.left, queue.right) == (model[0], model[-1])
