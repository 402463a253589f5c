"""The caches of cachetools behave like a dictionary in the order of eviction."""

import collections
import math

import cachetools
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule

KEYS = st.integers(0, 9)


class CacheMachine(RuleBasedStateMachine):
    @initialize(
        kind=st.sampled_from(["FIFO", "LRU", "TTL", "TLRU"]),
        capacity=st.integers(1, 200),
        ttl=st.integers(1, 300),
    )
    def create(self, kind: str, capacity: int, ttl: int) -> None:
        self.kind, self.capacity, self.ttl, self.now = kind, capacity, ttl, 0
        timing = {"TTL": (ttl, lambda: self.now), "TLRU": (self.deadline, lambda: self.now)}
        make = getattr(cachetools, f"{kind}Cache")
        self.cache = make(capacity, *timing.get(kind, ()), getsizeof=abs)
        self.model: dict[int, int] = {}
        self.deadlines: dict[int, float] = {}

    def deadline(self, _key: int, size: int, now: int) -> float:
        return now + {"TTL": self.ttl, "TLRU": self.ttl + size}.get(self.kind, math.inf)

    @rule(key=KEYS, size=st.integers(1, 60))
    def put(self, key: int, size: int) -> None:
        try:
            self.cache[key] = size
        except ValueError:
            assert size > self.capacity
            return
        if size > self.model.get(key, 0):
            while sum(self.model.values()) + size > self.capacity:
                del self.model[next(iter(self.model))]
        self.model.pop(key, None)
        self.model[key], self.deadlines[key] = size, self.deadline(key, size, self.now)

    @rule(key=KEYS)
    def get(self, key: int) -> None:
        try:
            size = self.cache[key]
        except KeyError:
            size = None
        assert size == self.model.get(key)
        if size and self.kind != "FIFO":
            self.model[key] = self.model.pop(key)

    @rule(key=KEYS)
    def delete(self, key: int) -> None:
        try:
            del self.cache[key]
        except KeyError:
            assert key not in self.model
        else:
            del self.model[key]

    @rule(ticks=st.integers(1, 100))
    def advance(self, ticks: int) -> None:
        self.now += ticks
        self.model = {
            key: size for key, size in self.model.items() if self.now < self.deadlines[key]
        }

    @rule(key=KEYS)
    def measure(self, key: int) -> None:
        assert (key in self.cache) == (key in self.model)
        assert self.cache.currsize == sum(self.model.values())
        assert len(self.cache) == len(self.model)

    @invariant()
    def has_the_same_keys(self) -> None:
        assert sorted(self.cache) == sorted(self.model)


TestCache = CacheMachine.TestCase
TestCache.settings = settings(TestCache.settings, stateful_step_count=20)


@given(capacity=st.integers(1, 8), keys=st.lists(KEYS))
def test_a_least_used_key_is_evicted(capacity: int, keys: list[int]) -> None:
    cache = cachetools.LFUCache(capacity)
    uses: collections.Counter[int] = collections.Counter()
    for key in keys:
        assert cache.setdefault(key, -key) == -key
        for evicted in uses.keys() - set(cache):
            assert len(uses) == capacity
            assert min(uses.values()) == uses.pop(evicted)
        uses[key] += 1
        assert len(cache) == len(uses) <= capacity
