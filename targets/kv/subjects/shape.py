"""Calls the user's store with the model's keys and values, and converts its results.

The model has only texts. For a store of bytes, each character stands for one byte.
"""

from __future__ import annotations

import dataclasses
import functools
import math
import re
from collections.abc import AsyncIterable, Callable, Iterable, Mapping, Sequence, Sized
from typing import Any, Final

from fuzzfarm.targets.kit.binding import Binding
from fuzzfarm.targets.kit.call_writer import collected
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.life_cycle import Instance, LifeCycle
from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.kv.interface import (
    LISTINGS,
    OF_WHOLE_STORE,
    REJECTED,
    UNKNOWN,
    Implementation,
    Operations,
    Pairs,
)
from fuzzfarm.targets.kv.subjects.durations import Unit
from fuzzfarm.targets.toolkit.results import RejectionError

WRITES: Final = ("set", "add", "set_many")
"""The operations whose last argument is a time to live, or None."""
is_number: Final = re.compile(r"0|[1-9][0-9]*").fullmatch
"""Returns a match if a value is one that a counter can have."""
MARKER_SHAPE: Final = ", with a marker for a missing key"
_SHOWN: Final = 60
_UNTIMED: Final = Binding()


@dataclasses.dataclass(frozen=True, slots=True)
class Shape:
    """The way in which one kind of store is called."""

    code: Code
    make: functools.partial[object]
    life: LifeCycle
    methods: Mapping[str, str]
    """The name of the method for each operation that the store has."""
    bindings: Mapping[str, Binding]
    """The parameters of each of its `WRITES`."""
    units: Mapping[str, Unit]
    """The unit of the duration that an operation takes, or of the number that `ttl` returns."""
    key_type: type = str
    value_type: type = bytes
    counter_type: type | None = None
    result_type: type = bytes
    """The type in which `get` returns a value. If it is another one, the store uses UTF-8."""
    reporting: frozenset[str] = frozenset()
    """The operations whose result shows whether the key existed."""
    adds_silently: bool = False
    """Whether `add` returns None for a write, and reports an existing key with an error."""
    starts_counters: bool = False
    has_lost_counters: bool = False
    """Whether the store owes `starts_counters`, but its sample has not shown it."""
    spread: frozenset[str] = frozenset()
    """The batches that take each key as an argument of its own."""
    takes_pairs: bool = False
    """Whether `set_many` takes a list of pairs, and not a mapping."""
    batch_report: str = ""
    """The `report_of` a `set_many` that has succeeded, or "" if none has."""
    marker: object = None
    """The result of `get` for a missing key."""

    @property
    def name(self) -> str:
        """The name that contracts store."""
        types = f"{self.key_type.__name__}, {self.value_type.__name__}"
        name = f"{self.methods['set']}({types}), {self.methods['get']}, {self.methods['delete']}"
        return name if self.marker is None else name + MARKER_SHAPE

    @property
    def timed(self) -> frozenset[str]:
        """The writes that take a time to live."""
        return frozenset(name for name, found in self.bindings.items() if found.takes("ttl"))

    @property
    def sets_expiry(self) -> bool:
        """Whether `set` takes a time to live."""
        return self.bindings["set"].takes("ttl")

    @property
    def sets_deadlines(self) -> bool:
        """Whether a key can be given a time to live in some way."""
        return self.sets_expiry or "expire" in self.methods

    @property
    def has_wall_clock(self) -> bool:
        """Whether the store picks its clocks. It may take one that it is given as monotonic."""
        given = (*self.make.args, *self.make.keywords.values())
        return not (isinstance(self.code, ProgramCode) or any(map(callable, given)))

    def fitted_key(self, text: str) -> str:
        """Return the model's key for any text."""
        return _as_bytes(text) if self.key_type is bytes else text

    def fitted_value(self, text: str) -> str:
        """Return the model's value for any text."""
        if (self.value_type, self.result_type) == (bytes, str):
            return text.encode().decode("latin-1")
        return _as_bytes(text) if self.value_type is bytes else text

    def key(self, key: str) -> object:
        """Return a key in the type that the store is given."""
        return key.encode("latin-1") if self.key_type is bytes else key

    def stored(self, value: str) -> object:
        """Return a value in the type that the store is given."""
        kind = self.value_type
        if self.counter_type and is_number(value):
            kind = self.counter_type
        if kind is bytes:
            return value.encode("latin-1", "replace")
        return kind(value)

    def returned(self, value: str) -> object:
        """Return a value as the store should return it."""
        stored = self.stored(value)
        if self.counter_type and is_number(value):
            return stored
        if isinstance(stored, bytes) and self.result_type is str:
            return stored.decode(errors="replace")
        if isinstance(stored, str) and self.result_type is bytes:
            return stored.encode()
        return stored

    def encoded(self, name: str, *arguments: Any) -> list[object]:
        """Return the leading arguments of an operation in the store's types."""
        match name:
            case "set" | "add":
                return [self.key(arguments[0]), self.stored(arguments[1])]
            case "expire":
                return [self.key(arguments[0]), self.units[name].of(arguments[1])]
            case "get_many" | "delete_many":
                keys = [*map(self.key, arguments[0])]
                return keys if name in self.spread else [keys]
            case "set_many":
                pairs = [(self.key(key), self.stored(value)) for key, value in arguments[0]]
                return [pairs if self.takes_pairs else dict(pairs)]
        return [*map(self.key, arguments[:1]), *arguments[1:]]

    def bind(
        self, method: Callable[..., Any], name: str, *arguments: Any
    ) -> functools.partial[Any]:
        """Return the call of the method for an operation."""
        values = {}
        if name in WRITES and arguments[-1] is not None:
            values["ttl"] = self.units[name].of(arguments[-1])
        return self.bindings.get(name, _UNTIMED).bind(
            method, values, *self.encoded(name, *arguments)
        )

    def spelled(self, name: str, *arguments: Any) -> str:
        """Return a call as the user would write it, without the ends of long values."""
        call = self.bind(print, name, *arguments)  # only to get the arguments
        words = [*map(brief, call.args)]
        words += (f"{keyword}={value!r}" for keyword, value in call.keywords.items())
        return f"{self.methods[name].strip('_')}({', '.join(words)})"

    def open(self, timeline: Timeline) -> Operations:
        """Return the operations of a new store."""
        calls = self.calls(timeline)
        return Operations(
            **{name: getattr(calls, name) for name in self.methods},
            close=calls.instance.close,
            reopen=calls.instance.reopen,
            reopen_unclosed=calls.instance.reopen_unclosed,
        )

    def calls(self, timeline: Timeline) -> Calls:
        """Return a new store, which is closed with the timeline."""
        return Calls(self, timeline, self.life.open(self.make, timeline))


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class OwnStore(Implementation):
    """The user's store, with the shape from which a finding writes its calls."""

    shape: Shape


@dataclasses.dataclass(frozen=True, slots=True)
class Calls:
    """One store of the user's, whose results are converted to those of `Operations`."""

    shape: Shape
    timeline: Timeline
    instance: Instance

    @property
    def store(self) -> Any:
        """The user's object."""
        return self.instance.value

    def changed(self, **fields: Any) -> Calls:
        """Return the same store with other fields in its shape."""
        return dataclasses.replace(self, shape=dataclasses.replace(self.shape, **fields))

    def bound(self, name: str, *arguments: Any) -> functools.partial[Any]:
        """Return the call of the user's method for an operation with the model's arguments."""
        return self.shape.bind(getattr(self.store, self.shape.methods[name]), name, *arguments)

    def raw(self, name: str, *arguments: Any) -> Any:
        """Return the store's own result, or REJECTED. An iterator is read into a list."""
        call = functools.partial(self.shape.code.call, time=self.timeline)
        try:
            result = call(self.bound(name, *arguments))
            if (name in LISTINGS or name == "get_many") and not _is_complete(name, result):
                collect = collected if isinstance(result, AsyncIterable) else list
                result = call(collect, result)
        except RejectionError as rejection:
            if name in OF_WHOLE_STORE or name == "commit":  # there is no argument to reject
                raise rejection.error from None
            is_operator = self.shape.methods[name] == "__contains__"
            if is_operator and self._names_key(rejection.error, arguments):
                raise rejection.error from None
            return REJECTED
        except KeyError as error:
            if not self._may_miss(name) or not self._names_key(error, arguments):
                raise
            return REJECTED  # the key is missing
        return result

    def _may_miss(self, name: str) -> bool:
        """Return whether an operation may report a missing key with KeyError."""
        if name == "get" and self.shape.methods[name] == "get":
            return not isinstance(self.store, Mapping)
        return name not in (*WRITES, "contains")

    def _names_key(self, error: BaseException, arguments: Sequence[Any]) -> bool:
        if not isinstance(error, KeyError) or not arguments or len(error.args) != 1:
            return False
        keys = arguments[:1] if isinstance(arguments[0], str) else arguments[0]
        return self._key(error.args[0]) in keys

    def _key(self, key: object) -> str:
        return _text(key, self.shape.key_type)

    def _value(self, value: object) -> str | None:
        marker = self.shape.marker
        if value is None or value is REJECTED or (type(value) is type(marker) and value == marker):
            return None
        return _text(value, self.shape.value_type)

    def get(self, key: str) -> object:
        """Return the value of a key as text, or None."""
        return self._value(self.raw("get", key))

    def set(self, key: str, value: str, ttl: float | None) -> object:
        """Write a key. Return REJECTED if the store rejects that."""
        result = self.raw("set", key, value, ttl)
        if result is REJECTED or (result is False and "set" in self.shape.reporting):
            self.shape.code.note_rejection((key, value, ttl), "a rejected write")
            return REJECTED
        return result

    def set_briefly(self, key: str, value: str, seconds: int = 1) -> None:
        """Write a key with a time to live, if the store offers that."""
        self.set(key, value, seconds if self.shape.sets_expiry else None)
        if not self.shape.sets_expiry and "expire" in self.shape.methods:
            self.expire(key, seconds)

    def add(self, key: str, value: str, ttl: float | None) -> object:
        """Write a key that is missing. Return whether that was done, or UNKNOWN or REJECTED."""
        result = self.raw("add", key, value, ttl)
        if result is REJECTED and "add" not in self.shape.reporting:
            return REJECTED
        if result is None and "add" in self.shape.reporting:
            return self.shape.adds_silently
        return self._existed("add", result)

    def delete(self, key: str) -> object:
        """Remove a key. Return whether it existed, or UNKNOWN."""
        return self._existed("delete", self.raw("delete", key))

    def expire(self, key: str, seconds: float) -> object:
        """Give a key a time to live. Return whether it existed, or UNKNOWN."""
        return self._existed("expire", self.raw("expire", key, seconds))

    def _existed(self, name: str, result: object) -> object:
        if name not in self.shape.reporting:
            return UNKNOWN  # many stores return None whether or not the key existed
        return result is not REJECTED and bool(result)

    def ttl(self, key: str) -> object:
        """Return the seconds that a key has left, or None."""
        left_s = self.shape.units["ttl"].seconds_in(self.raw("ttl", key))
        if left_s is not None and 0 < left_s < math.inf:
            return left_s
        return None  # stores have various codes for "never" and "missing", such as -1 and -2

    def incr(self, key: str, by: int) -> object:
        """Add to a counter. Return its new value, or REJECTED."""
        try:
            total = self.raw("incr", key, by)
        except (ValueError, TypeError, OverflowError):  # the value is no number, or too large
            if self.get(key) is None:
                raise
            return REJECTED
        if isinstance(total, bytes | str) and total.isdigit():
            return int(total)
        return REJECTED if total is None else total

    def contains(self, key: str) -> object:
        """Return whether the store has a key."""
        result = self.raw("contains", key)
        return result is not REJECTED and bool(result)

    def pop(self, key: str) -> object:
        """Remove a key, and return its value as text, or None."""
        return self._value(self.raw("pop", key))

    def length(self) -> object:
        """Return the number of keys."""
        return self.raw("length")

    def keys(self) -> object:
        """Return a list of the keys."""
        return [*map(self._key, self.raw("keys"))]

    def values(self) -> object:
        """Return a list of the values."""
        return [*map(self._value, self.raw("values"))]

    def items(self) -> object:
        """Return a list of the keys, each with its value."""
        return [(self._key(key), self._value(value)) for key, value in self.raw("items")]

    def clear(self) -> object:
        """Remove all keys."""
        return self.raw("clear")

    def sweep(self) -> object:
        """Remove expired keys."""
        return self.raw("sweep")

    def commit(self) -> object:
        """Make the writes durable."""
        return self.raw("commit")

    def get_many(self, keys: Sequence[str]) -> object:
        """Return a list with the value of each key as text or None, or else REJECTED."""
        found = self.raw("get_many", keys)
        if found is REJECTED:
            return REJECTED
        if isinstance(found, Mapping):
            by_key = {self._key(key): value for key, value in found.items()}
            found = map(by_key.get, keys)
        return [*map(self._value, found)]

    def set_many(self, pairs: Pairs, ttl: float | None) -> object:
        """Write several keys. Return REJECTED unless the store reports its usual success."""
        result = self.raw("set_many", pairs, ttl)
        if self.shape.batch_report not in ("", report_of(result, len(pairs))):
            return REJECTED
        return result

    def delete_many(self, keys: Sequence[str]) -> object:
        """Remove several keys. Return REJECTED if the store has stopped at one of them."""
        return self.raw("delete_many", keys)


def report_of(result: object, count: int) -> str:
    """Describe the result of a batch of writes so that all successes of one store are equal.

    Some stores return the keys that they have written, and others those that they have not.

    >>> report_of(["a", "b"], 2), report_of(["a"], 2), report_of([], 2), report_of(None, 2)
    ('all', 'some', 'none', 'NoneType')
    """
    if isinstance(result, bool):
        return str(result)
    number = result
    if isinstance(result, Sized) and not isinstance(result, str):
        number = len(result)
    if not isinstance(number, int):
        return type(result).__name__
    return {0: "none", count: "all"}.get(number, "some")


def brief(value: object) -> str:
    """Return the `repr` of an argument or a result, with the length in place of a long end."""
    if isinstance(value, str | bytes) and len(value) > _SHOWN:
        return f"{value[: _SHOWN // 3]!r}… ({len(value)} long)"
    if type(value) is dict:
        return f"{{{', '.join(f'{brief(key)}: {brief(item)}' for key, item in value.items())}}}"
    if type(value) is list:
        return f"[{', '.join(map(brief, value))}]"
    if type(value) is tuple:
        return f"({', '.join(map(brief, value))})"
    return repr(value)


def _as_bytes(text: str) -> str:
    if text.isascii() or max(text) <= "\xff":
        return text
    return text.encode().decode("latin-1")


def _text(value: object, given: type) -> str:
    """Return the model's text for a result of a store that was given data of this type."""
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value).decode("latin-1" if given is bytes else "utf-8", "replace")
    text = str(value)
    if given is bytes:
        return text.encode(errors="replace").decode("latin-1")
    return text


def _is_complete(name: str, result: object) -> bool:
    """Return whether a result runs no more of the user's code when it is read."""
    if name == "get_many" and isinstance(result, Mapping):
        return True
    return type(result) in (list, tuple) or not isinstance(result, Iterable | AsyncIterable)
