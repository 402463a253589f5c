"""The features that a run tries on the user's store, and the valid inputs of the gate."""

from __future__ import annotations

import itertools
import json
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.kit.trials import Trial, Trials
from fuzzfarm.targets.kv.checks.machine.in_process import MOST_FILLED
from fuzzfarm.targets.kv.checks.machine.in_process_data import KEYS, SECONDS, VALUES
from fuzzfarm.targets.kv.checks.operation_table import LISTINGS
from fuzzfarm.targets.kv.interface import REJECTED
from fuzzfarm.targets.kv.subjects.shape import OwnStore

SMALL_MEMORY: Final = 2048
"""A limit that the machine's few keys stay far below, unless the store miscounts them."""
_WRITES: Final = ("set", "set_unusual", "set_many", "add", "incr", "expire")
_FILLING: Final = ("set", "get", "delete", "outlive", "fill")
_REMOVALS: Final = ("delete", "pop", "clear")


def _features(subject: OwnStore) -> Iterator[Trial]:
    if subject.has_expiry:
        yield Trial("precision", 0, ("machine",))
        if not subject.operations.isdisjoint(("length", *LISTINGS)):
            steps = ("outlive", "length", "iterate")
            yield Trial("exact-length", True, ("machine",), steps=steps)
    if subject.takes_path:
        yield Trial("persistent", True, ("machine",), steps=(*_WRITES, *_REMOVALS, "reopen"))
    if subject.takes_memory_limit:
        yield Trial("max-memory", SMALL_MEMORY, ("machine",))
    capacity = subject.features.capacity
    if not capacity:
        kept = _keys_kept(subject)
        # A capacity below the number of the machine's keys would excuse their loss.
        if len(KEYS) <= kept <= MOST_FILLED:
            capacity = kept
            yield Trial("capacity", kept, ("machine",), steps=_FILLING)
    if 0 < capacity <= MOST_FILLED:
        for policy in ("lru", "fifo"):
            yield Trial("evicts", policy, ("machine",), steps=("set", "get", "renew_and_fill"))
    if subject.shape.code.has_threads:
        yield Trial("concurrent", True, ("concurrent",))


def _keys_kept(subject: OwnStore) -> int:
    """Return how many of many keys a store keeps, or 0 if it rejects some.

    A store that rejects keys may count their bytes, so that their number is no constant.
    """
    keys = [f"k{number}" for number in range(MOST_FILLED + 1)]
    with subject.timeline() as timeline:
        store = subject.shape.calls(timeline)
        results = [store.set(key, "x", None) for key in keys]
        kept = sum(store.get(key) is not None for key in keys)
        for key in keys:  # the instances may share their data
            store.delete(key)
    return 0 if REJECTED in results else kept


def _valid_inputs(subject: OwnStore, _inputs: Iterable[bytes]) -> Iterator[bytes]:
    times = (None, *SECONDS) if subject.shape.sets_expiry else (None,)
    for write in itertools.product(KEYS, VALUES, times):
        yield json.dumps(write).encode()


def _send(subject: OwnStore, write: bytes) -> None:
    key, value, ttl = json.loads(write)
    with subject.timeline() as timeline:
        store = subject.shape.calls(timeline)
        store.set(key, value, ttl)
        store.delete(key)


TRIALS: Final = Trials(_features, _valid_inputs, _send)
