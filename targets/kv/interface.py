"""The interface of a key-value store in this process, and the features that it can declare.

Servers have another interface, the Redis protocol. `subjects/python_client.py` adapts the client of
a remote store.
"""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit import life_cycle
from fuzzfarm.targets.kv.checks.operation_table import STEPS, TABLE
from fuzzfarm.targets.toolkit.features import feature

OPERATIONS: Final = (*TABLE, "touch", *life_cycle.OPERATIONS)
"""The keys of the setting `methods`. `touch` is another name for `expire`."""
OPERATION_TRAITS: Final = tuple(row.trait for row in STEPS if not row.is_required)
"""The traits of having an optional operation, in addition to those in `Trait`."""
REOPENINGS: Final = ("reopen", "reopen_unclosed")
LONGEST: Final = 1 << 17
"""The size in bytes of the longest entries that a sample tries."""
Pairs = Sequence[tuple[str, str]]

REJECTED: Final = object()
"""The result of a write that the store has rejected on purpose, for example when it is full."""
UNKNOWN: Final = object()
"""The result of a call that does not report whether the key existed."""


class Trait(enum.StrEnum):
    """The abilities of a store that samples show, and that it must keep."""

    SET_TTL = "set-ttl"
    """`set` takes a time to live."""
    SET_RESULT = "set-result"
    """`set` returns True for a write that it has made."""
    DELETE_RESULT = "delete-result"
    """`delete` returns whether the key existed."""
    EXPIRE_RESULT = "expire-result"
    """`expire` returns whether the key existed."""
    ADD_RESULT = "add-result"
    """`add` reports whether it has written the key."""
    COMPLETE_SWEEP = "complete-sweep"
    """After `sweep`, the length and the iteration leave out expired keys."""
    ALIASES = "aliases"
    """Its second methods for an operation, such as `store[key]` and `has`, mean the same."""
    LONG_VALUES = "long-values"
    """The store holds three values of 128 KiB without evicting one."""
    NEW_COUNTERS = "new-counters"
    """`incr` counts from 0 for a missing key."""
    LASTING_KEYS = "lasting-keys"
    """A key without a time to live does not expire."""


class Aliases(enum.Enum):
    """The operations for which a test case calls a store's second method."""

    NONE = enum.auto()
    SET = enum.auto()
    """`store[key] = value` is separate, because the others need keys that have a time to live."""
    OTHERS = enum.auto()


RESULT_TRAITS: Final = {
    "delete": Trait.DELETE_RESULT,
    "expire": Trait.EXPIRE_RESULT,
    "add": Trait.ADD_RESULT,
}


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The promises of a store that its methods do not show."""

    capacity: int = feature(0)
    """The number of keys that the store holds before it evicts or rejects one."""
    evicts: str = feature("any", {"lru": "The least recently used key.", "fifo": "The oldest key."})
    """The key that a full store evicts."""
    max_memory: int = feature(0, needs_python=True)
    """The bytes that the store is given as its limit, through a parameter such as `max_memory`."""
    lifetime: float = feature(0.0)
    """The seconds after which a key expires if it was set without a time to live."""
    precision: float = feature(1.0)
    """The seconds before and after its deadline in which a key may be there or not."""
    exact_length: bool = feature(False)
    """Whether the length and the iteration leave out every key that has expired."""
    simple_keys: bool = feature(False)
    """Whether the store gets only keys of a few small letters, because it normalizes others."""
    persistent: bool = feature(False)
    """Whether a new store on the same files has every acknowledged write, even without `close`."""
    buffered: bool = feature(False)
    """Whether a persistent store promises that only after `commit` or `close`."""
    concurrent: bool = feature(False)
    """Whether several threads, or the tasks of asynchronous code, may call one store at once."""
