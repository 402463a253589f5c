"""The interface of a key-value store in this process, and the features that it can declare.

Servers have another interface, the Redis protocol. `subjects/python_client.py` adapts the client of
a remote store.
"""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import Timeline
from fuzzfarm.targets.toolkit.features import feature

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
    SET_RESULT = "set-result"
    """`set` returns True for a write that it has made."""
    DELETE_RESULT = "delete-result"
    """`delete` returns whether the key existed."""
    EXPIRE_RESULT = "expire-result"
    """`expire` returns whether the key existed."""
    NEW_COUNTERS = "new-counters"
    """`incr` counts from 0 for a missing key."""
    LASTING_KEYS = "lasting-keys"
    """A key without a time to live does not expire."""


RESULT_TRAITS: Final = {"delete": Trait.DELETE_RESULT, "expire": Trait.EXPIRE_RESULT}


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The promises of a store that its methods do not show."""

    capacity: int = feature(0)
    """The number of keys that the store holds before it evicts or rejects one."""
    max_memory: int = feature(0)
    """The bytes that the store is given as its limit, through a parameter such as `max_memory`."""
    lifetime: float = feature(0.0)
    """The seconds after which a key expires if it was set without a time to live."""
    precision: float = feature(1.0)
    """The seconds before and after its deadline in which a key may be there or not."""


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


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Implementation:
    """A store under test."""

    open: Callable[[Timeline], Operations]
    """Returns a store that follows this virtual clock."""
    spelled: Callable[..., str]
    """Returns a call, given as the name of an operation and its arguments, in the user's terms."""
    stored: Callable[[str], object]
    """Returns a value in the type that the store is given."""
    operations: frozenset[str]
    """The names of the operations that it has."""
    features: Features = Features()
    sets_expiry: bool = False
    starts_counters: bool = False
    """Whether `incr` must count from 0 for a missing key, and not reject it."""
    takes_memory_limit: bool = False
    is_asynchronous: bool = False
