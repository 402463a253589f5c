"""Adapts a Python key-value store to the `kv` checks through a few functions.

Commands for which the store has no function are skipped. Each client opens the store separately, so
that clients can run concurrently. The store may hold other data, because every key gets this
process's prefix.
"""

from __future__ import annotations

import contextlib
import dataclasses
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, TypeVar

from fuzzfarm.targets.kv.inputs.values import FEW
from fuzzfarm.targets.kv.subjects.key_prefix import key_prefix
from fuzzfarm.targets.toolkit.wire.resp_client import UNKNOWN, Line, Refusal, Reply
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

T = TypeVar("T")
OK: Final = Line(b"OK")
UNAVAILABLE: Final = "the store timed out or could not be reached: check that it runs"
_UNAVAILABLE: Final = re.compile(
    r"(?i)time[d -]*out|deadline.?exceeded|unavailable|connection.?(?:error|failed|refused|reset)"
    r"|database is locked"
)
"""A pattern for the class name or message of an error that leaves a call's outcome unknown."""
_MOST_CAUSES: Final = 8


class OutcomeUnknown(Undecided):
    """A call timed out or lost its connection, so it may take effect at any later time."""

    def __init__(self) -> None:
        super().__init__("test cases in which the store timed out or was unreachable", UNAVAILABLE)


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Store:
    """The functions of one client of your store. Keys and values are bytes."""

    get: Callable[[bytes], bytes | None]
    """A function that returns the value of a key, or None if the key does not exist."""
    put: Callable[[bytes, bytes], object]
    """A function that stores a value under a key, without an expiry."""
    delete: Callable[[bytes], object]
    """A function that removes a key if it exists."""
    add: Callable[[bytes, int], int] | None = None
    """A function that adds to a counter and returns the new value.

    A missing key counts as 0. It must raise ValueError if the value is not an integer or the result
    does not fit in 64 bits.
    """
    expire: Callable[[bytes, float], object] | None = None
    """A function that makes an existing key expire after the given number of seconds."""


class Own:
    """The subject for your own store. Each call of `open_store` must return a new client.

    `unavailable` lists the exceptions of your client, other than timeouts and lost connections,
    after which a call may or may not have taken effect. They are not reported as crashes.
    """

    def __init__(
        self, open_store: Callable[[], Store], unavailable: Sequence[type[Exception]] = ()
    ) -> None:
        self._open = open_store
        self._unavailable: tuple[type[Exception], ...] = (
            TimeoutError,
            ConnectionError,
            *unavailable,
        )
        self._clients: dict[int, Store] = {}
        self._generation = 0
        """The number of times that the keys were replaced, because a late call may change them."""
        self._is_in_doubt = False

    def client(self, number: int) -> Store:
        """Return the functions of one client, which add the prefix to each key."""
        found = self._clients.get(number)
        if found is None:
            found = self._clients[number] = self._prefixed(self._called(self._open))
        return found

    def takes(self, words: Sequence[bytes]) -> bool:
        """Return whether the store has the functions for a command of the `concurrent` check."""
        counts = self.client(0).add is not None
        return words[0] in (b"GET", b"SET", b"DEL") or (words[0] == b"INCR" and counts)

    def ask(self, *words: bytes, client: int = 0) -> Reply:
        """Run a Redis command with the store's functions, and return the result as a Redis reply.

        Raise OutcomeUnknown if a function times out.
        """
        try:
            return self._answer(self.client(client), *words)
        except ValueError as error:
            # The text can become part of a crash ID, which must not depend on the process.
            return Refusal(f"ERR {error}".encode().replace(self._prefix, b""))

    def _answer(self, store: Store, name: bytes, key: bytes, *rest: bytes) -> Reply:
        match name, list(rest):
            case b"GET", []:
                return store.get(key)
            case b"SET", [value]:
                store.put(key, value)
                return OK
            case b"DEL" | b"EXISTS", others:
                return sum([self._counts(store, name, one) for one in (key, *others)])
            case b"INCR", [] if store.add is not None:
                return store.add(key, 1)
            case b"INCRBY", [more] if store.add is not None:
                return store.add(key, int(more))
            case b"PEXPIRE", [ms] if store.expire is not None:
                there = store.get(key) is not None
                if there:
                    store.expire(key, int(ms) / 1000)
                return int(there)
        return Refusal(UNKNOWN)

    def expire_missing(self, key: bytes) -> None:
        """Call `expire` for a key that has expired. Raise OutcomeUnknown if that times out."""
        expire = self.client(0).expire
        try:
            if expire is not None:
                expire(key, 100.0)
        except OutcomeUnknown:
            raise
        except Exception:  # the function only has to work for a key that exists
            return

    def clear(self) -> None:
        """Remove the keys that checks use. After an unknown outcome, switch to new keys."""
        if self._is_in_doubt:
            self._generation, self._is_in_doubt = self._generation + 1, False
        for key in FEW:
            self.client(0).delete(key)

    def rest(self, keys: Iterable[bytes] = FEW, client: int = 0) -> None:
        """Remove the keys of a test case that has ended, as far as the store still works."""
        # Any error here would hide the failure that broke the store.
        with contextlib.suppress(Exception):
            for key in keys:
                self.client(client).delete(key)

    @staticmethod
    def _counts(store: Store, name: bytes, key: bytes) -> bool:
        there = store.get(key) is not None
        if name == b"DEL":
            store.delete(key)
        return there

    @property
    def _prefix(self) -> bytes:
        return key_prefix() + (b"%d:" % self._generation if self._generation else b"")

    def _prefixed(self, store: Store) -> Store:
        def get(key: bytes) -> bytes | None:
            value = self._called(store.get, self._prefix + key)
            return bytes(value) if isinstance(value, bytearray | memoryview) else value

        def on_own_keys(function: Callable[..., T]) -> Callable[..., T]:
            return lambda key, *rest: self._called(function, self._prefix + key, *rest)

        return Store(
            get=get,
            put=on_own_keys(store.put),
            delete=on_own_keys(store.delete),
            add=store.add and on_own_keys(store.add),
            expire=store.expire and on_own_keys(store.expire),
        )

    def _called(self, function: Callable[..., T], *arguments: object) -> T:
        """Call a function of the store. Raise OutcomeUnknown if the store is unavailable."""
        try:
            return function(*arguments)
        except Exception as error:  # all other errors are raised again
            if not any(map(self._is_unavailable, _causes(error))):
                raise
            self._is_in_doubt = True
            raise OutcomeUnknown from error

    def _is_unavailable(self, error: BaseException) -> bool:
        if isinstance(error, self._unavailable):
            return True
        # A mistake in the store's code may mention a variable or an argument named `timeout`.
        is_mistake = isinstance(error, NameError | AttributeError | TypeError | LookupError)
        return not is_mistake and bool(_UNAVAILABLE.search(f"{type(error).__name__} {error}"))


def _causes(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an error and those that it was raised from, because clients wrap network errors."""
    for _ in range(_MOST_CAUSES):
        if error is not None:
            yield error
            error = error.__cause__
