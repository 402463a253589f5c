"""The interface of a key-value store in this process, and the features that it can declare.

Servers have another interface, the Redis protocol. `subjects/python_client.py` adapts the client of
a remote store.
"""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kit import life_cycle
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.toolkit.features import feature

OPERATIONS: Final = (
    *("get", "set", "delete", "expire", "touch", "ttl", "incr", "add", "contains", "pop"),
    *("length", "keys", "values", "items", "clear", "sweep"),
    *("get_many", "set_many", "delete_many", "commit"),
    *life_cycle.OPERATIONS,
)
"""The keys of the setting `methods`. `touch` is another name for `expire`."""
LISTINGS: Final = ("keys", "values", "items")
OF_WHOLE_STORE: Final = ("length", *LISTINGS, "clear", "sweep")
"""The operations that reach keys which the caller does not name."""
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
    EXPIRE = "expire"
    """It has the operation `expire`."""
    TTL = "ttl"
    """It has the operation `ttl`."""
    INCR = "incr"
    """It has the operation `incr`."""
    ADD = "add"
    CONTAINS = "contains"
    POP = "pop"
    LENGTH = "length"
    KEYS = "keys"
    VALUES = "values"
    ITEMS = "items"
    CLEAR = "clear"
    SWEEP = "sweep"
    GET_MANY = "get-many"
    SET_MANY = "set-many"
    DELETE_MANY = "delete-many"
    """It has the operation of that name."""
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
    """It holds a few of the longest values without evicting one."""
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
    evicts: str = feature("any", ("lru", "fifo"))
    """The key that a full store evicts: the least recently used one, or the oldest one."""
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
    concurrent: bool = feature(False, needs_python=True)
    """Whether several threads, or the tasks of asynchronous code, may call one store at once."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Operations:
    """The operations of one store. Those that it lacks are None. Times are in seconds."""

    get: Callable[[str], object]
    """Returns the value of a key as text, or None."""
    set: Callable[[str, str, float | None], object]
    """Stores a value, with a time to live if `Implementation.sets_expiry`. May give REJECTED."""
    delete: Callable[[str], object]
    """Removes a key. Returns whether it existed, or UNKNOWN."""
    expire: Callable[[str, float], object] | None = None
    """Gives a key a new time to live. Returns whether it existed, or UNKNOWN."""
    ttl: Callable[[str], object] | None = None
    """Returns the time that a key has left, or None if it is missing or does not expire."""
    incr: Callable[[str, int], object] | None = None
    """Adds to a counter, which keeps its expiry. Returns the new number, or REJECTED."""
    add: Callable[[str, str, float | None], object] | None = None
    """Writes a key that is missing. Returns whether it has done so, or UNKNOWN or REJECTED."""
    contains: Callable[[str], object] | None = None
    pop: Callable[[str], object] | None = None
    """Removes a key, and returns its value like `get`."""
    length: Callable[[], object] | None = None
    keys: Callable[[], object] | None = None
    values: Callable[[], object] | None = None
    items: Callable[[], object] | None = None
    """These three return a list of texts, or of pairs of texts."""
    clear: Callable[[], object] | None = None
    sweep: Callable[[], object] | None = None
    """Removes expired keys, and no others."""
    get_many: Callable[[Sequence[str]], object] | None = None
    """Returns a list with a result like that of `get` for each key, or REJECTED."""
    set_many: Callable[[Pairs, float | None], object] | None = None
    delete_many: Callable[[Sequence[str]], object] | None = None
    """These two give REJECTED if they may have left out some of the keys."""
    commit: Callable[[], object] | None = None
    """Makes the writes of a buffered store durable."""
    close: Callable[[], object]
    reopen: Callable[[], object]
    reopen_unclosed: Callable[[], object]
    """These three are those of `life_cycle.Instance`."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Implementation:
    """A store under test."""

    open: Callable[[Timeline], Operations]
    """Returns a store that follows this virtual clock."""
    spelled: Callable[..., str]
    """Returns a call, given as the name of an operation and its arguments, in the user's terms."""
    returned: Callable[[str], object]
    """Returns a value in the type in which the store returns it."""
    fitted_key: Callable[[str], str]
    fitted_value: Callable[[str], str]
    """These two return the text that stands for any text in the store's types."""
    operations: frozenset[str]
    """The names of the operations that it has."""
    timed: frozenset[str] = frozenset()
    """The writes that take a time to live."""
    former_operations: frozenset[str] = frozenset()
    """The operations that the former machine has recognized, by the fewer names that it knew."""
    is_private: bool = False
    """Whether a new store is empty, and shares no data with others."""
    longest: int = 0
    """The size in bytes of the entries of which the store has shown to hold a few."""
    takes_path: bool = False
    features: Features = Features()
    sets_expiry: bool = False
    starts_counters: bool = False
    """Whether `incr` must count from 0 for a missing key, and not reject it."""
    has_lost_counters: bool = False
    """Whether the store owes `starts_counters`, but its sample has not shown it."""
    takes_memory_limit: bool = False
    is_asynchronous: bool = False
    sweeps_completely: bool = False
    has_timers: bool = False
    """Whether it has threads that wait for a time."""
    runs_timers: bool = False
    """Whether those waits take virtual time."""
    parks_threads: bool = False
    """Whether its threads would otherwise go on waking in real time, after their test case."""
    aliases: Mapping[Aliases, Implementation] = dataclasses.field(default_factory=dict)
    """The same store, called through its second methods."""
    is_program: bool = False
    is_small: bool = False
    """Whether it is made with a small capacity or memory limit, whose exact meaning is unknown."""
    is_strict: bool = False
    """Whether it owes what only some dialects promise, because its base is asked the same."""

    def fitted_ttl(self, name: str, ttl: float | None) -> float | None:
        """Return the time to live that an operation can take. Glue may read it as unsigned."""
        if ttl is None or name not in (*self.timed, "expire"):
            return None
        return max(ttl, 0) if self.is_program else ttl

    def timeline(self, kind: type[Timeline] = Timeline) -> Timeline:
        """Return the virtual time for one test case."""
        return kind(
            is_asynchronous=self.is_asynchronous,
            has_threads=self.runs_timers,
            parks_threads=self.parks_threads,
        )
