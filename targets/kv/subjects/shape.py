"""Calls the user's store with the model's keys and values, and converts its results.

The model has only texts. For a store of bytes, each character stands for one byte.
"""

from __future__ import annotations

import dataclasses
import functools
import math
import re
from collections.abc import AsyncIterable, Iterable, Mapping, Sequence, Sized
from typing import Any, Final

from fuzzfarm.targets.kit.binding import Binding
from fuzzfarm.targets.kit.call_writer import collected
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.life_cycle import Instance, LifeCycle
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.kv.checks.operation_table import (
    LISTINGS,
    TABLE,
    WRITES,
    Parameter,
    Result,
)
from fuzzfarm.targets.kv.interface import REJECTED, UNKNOWN, Aliases, Features, Pairs
from fuzzfarm.targets.kv.subjects.durations import Unit
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.results import RejectionError

is_number: Final = re.compile(r"0|[1-9][0-9]*").fullmatch
"""Returns a match if a value is one that a counter can have."""
MARKER_SHAPE: Final = ", with a marker for a missing key"
NO_NUMBER: Final = (ValueError, TypeError, OverflowError)
"""The errors with which `incr` may reject a value that is no number, or is too large."""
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

    def takes_ttl(self, name: str) -> bool:
        """Return whether an operation is a write that takes a time to live."""
        return self.bindings.get(name, _UNTIMED).takes("ttl")

    @property
    def sets_expiry(self) -> bool:
        """Whether `set` takes a time to live."""
        return self.takes_ttl("set")

    @property
    def sets_deadlines(self) -> bool:
        """Whether a key can be given a time to live in some way."""
        return self.sets_expiry or "expire" in self.methods

    @property
    def is_given_clock(self) -> bool:
        """Whether the constructor gets a clock, which it may take as monotonic."""
        return any(map(callable, (*self.make.args, *self.make.keywords.values())))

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

    def arguments_for(self, name: str, *arguments: Any) -> tuple[list[object], dict[str, object]]:
        """Return the positional arguments and the keywords that the store gets for an operation."""
        leading: list[object] = []
        values = {}
        for parameter, argument in zip(TABLE[name].parameters, arguments, strict=True):
            match parameter:
                case Parameter.KEY:
                    leading.append(self.key(argument))
                case Parameter.VALUE:
                    leading.append(self.stored(argument))
                case Parameter.TTL if argument is not None:
                    values["ttl"] = self.units[name].of(argument)
                case Parameter.SECONDS:
                    leading.append(self.units[name].of(argument))
                case Parameter.BY:
                    leading.append(argument)
                case Parameter.KEYS:
                    keys = [*map(self.key, argument)]
                    leading += keys if name in self.spread else [keys]
                case Parameter.PAIRS:
                    pairs = [(self.key(key), self.stored(value)) for key, value in argument]
                    leading.append(pairs if self.takes_pairs else dict(pairs))
        return self.bindings.get(name, _UNTIMED).arguments(values, *leading)

    def call_for(self, name: str, *arguments: Any) -> Call:
        """Return the record of an operation's call. It names the attribute, not the function."""
        positional, keywords = self.arguments_for(name, *arguments)
        return Call(self.methods[name], tuple(positional), keywords)

    def spelled(self, name: str, *arguments: Any) -> str:
        """Return a call for a message, without the ends of long values."""
        positional, keywords = self.arguments_for(name, *arguments)
        words = [*map(brief, positional)]
        words += (f"{keyword}={value!r}" for keyword, value in keywords.items())
        return f"{self.methods[name].strip('_')}({', '.join(words)})"

    def calls(self, timeline: Timeline) -> Calls:
        """Return a new store, which is closed with the timeline."""
        return Calls(self, timeline, self.life.open(self.make, timeline))


@dataclasses.dataclass(frozen=True, kw_only=True)
class OwnStore:
    """The user's store, with all that its samples have shown."""

    shape: Shape
    features: Features
    former_operations: frozenset[str]
    """The operations that the former machine has recognized, by the fewer names that it knew."""
    is_private: bool
    """Whether a new store is empty, and shares no data with others."""
    longest: int
    """The size in bytes of the entries of which the store has shown to hold a few."""
    takes_path: bool
    takes_memory_limit: bool
    is_program: bool
    is_asynchronous: bool
    sweeps_completely: bool
    has_timers: bool
    """Whether it has threads that wait for a time."""
    runs_timers: bool
    """Whether those waits take virtual time."""
    parks_threads: bool
    """Whether its threads would otherwise go on waking in real time, after their test case."""
    aliases: Mapping[Aliases, OwnStore] = dataclasses.field(default_factory=dict)
    """The calls to a store through its alternative methods, such as `store[key]`."""
    is_small: bool = False
    """Whether it is made with a small capacity or memory limit, whose exact meaning is unknown."""
    is_strict: bool = False
    """Whether it owes what only some dialects promise, because its base is asked the same."""

    @functools.cached_property
    def operations(self) -> frozenset[str]:
        """The names of the operations that it has."""
        return frozenset(self.shape.methods)

    @functools.cached_property
    def has_expiry(self) -> bool:
        """Whether its keys can expire."""
        return self.shape.sets_deadlines or bool(self.features.lifetime)

    def fitted_ttl(self, name: str, ttl: float | None) -> float | None:
        """Return the time to live that an operation can take. Glue may read it as unsigned."""
        if ttl is None or (name in WRITES and not self.shape.takes_ttl(name)):
            return None
        return max(ttl, 0) if self.is_program else ttl

    def timeline(self, kind: type[Timeline] = Timeline) -> Timeline:
        """Return the virtual time for one test case."""
        return kind(
            is_asynchronous=self.is_asynchronous,
            has_threads=self.runs_timers,
            parks_threads=self.parks_threads,
        )


@dataclasses.dataclass(frozen=True, slots=True)
class Calls:
    """One store of the user's, whose results are converted to the model's terms."""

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
        positional, keywords = self.shape.arguments_for(name, *arguments)
        method = getattr(self.store, self.shape.methods[name])
        return functools.partial(method, *positional, **keywords)

    def ask(self, name: str, *arguments: Any) -> Any:
        """Make an operation, and return its result in the model's terms."""
        match TABLE[name].result:
            case Result.VALUE:
                return self._value(self.raw(name, *arguments))
            case Result.PRESENCE:
                return _is_true(self.raw(name, *arguments))
            case Result.REPORT:
                return self._existed(name, self.raw(name, *arguments))
            case Result.OWN:
                return getattr(self, name)(*arguments)
        return self.raw(name, *arguments)

    def raw(self, name: str, *arguments: Any) -> Any:
        """Return the store's own result, or REJECTED. An iterator is read into a list."""
        call = functools.partial(self.shape.code.call, time=self.timeline)
        try:
            result = call(self.bound(name, *arguments))
            if (name in LISTINGS or name == "get_many") and not _is_complete(name, result):
                collect = collected if isinstance(result, AsyncIterable) else list
                result = call(collect, result)
        except RejectionError as rejection:
            if not arguments:  # there is no argument to reject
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
        return name not in WRITES and TABLE[name].result is not Result.PRESENCE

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
        return self.ask("get", key)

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
            self.ask("expire", key, seconds)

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
        return self.ask("delete", key)

    def _existed(self, name: str, result: object) -> object:
        if name not in self.shape.reporting:
            return UNKNOWN  # many stores return None whether or not the key existed
        return _is_true(result)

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
        except NO_NUMBER:
            if self.get(key) is None:
                raise
            return REJECTED
        if isinstance(total, bytes | str) and total.isdigit():
            return int(total)
        return REJECTED if total is None else total

    def keys(self) -> object:
        """Return a list of the keys."""
        return [*map(self._key, self.raw("keys"))]

    def values(self) -> object:
        """Return a list of the values."""
        return [*map(self._value, self.raw("values"))]

    def items(self) -> object:
        """Return a list of the keys, each with its value."""
        return [(self._key(key), self._value(value)) for key, value in self.raw("items")]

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


def _is_true(result: object) -> bool:
    return result is not REJECTED and bool(result)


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
