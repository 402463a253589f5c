"""The adapter of the user's own store, which is selected as `kv@MODULE:NAME`.

The signatures of its methods show which operations it has, and samples show the types of its data.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import inspect
import math
import time
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject import binding
from fuzzfarm.targets.frontends.pyfunction.as_subject.binding import Binding, Role
from fuzzfarm.targets.frontends.pyfunction.as_subject.code import Code
from fuzzfarm.targets.frontends.pyfunction.as_subject.sampling import MisfitError, Sampler, adapter
from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import Timeline, imported
from fuzzfarm.targets.kv.interface import (
    REJECTED,
    RESULT_TRAITS,
    UNKNOWN,
    Features,
    Implementation,
    Operations,
    Trait,
)
from fuzzfarm.targets.kv.subjects.durations import Unit
from fuzzfarm.targets.kv.subjects.python_client import Store
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.results import RejectionError

SHAPES: Final = (
    "a class or function that needs no arguments, and makes a mapping or an object with get(key), "
    "set(key, value) and delete(key), and optionally set(key, value, ttl), expire(key, seconds), "
    "ttl(key) and incr(key, by)",
)
_NAMES: Final = {
    "get": ("get", "__getitem__"),
    "set": ("set", "put", "__setitem__"),
    "delete": ("delete", "remove", "__delitem__"),
    "expire": ("expire",),
    "ttl": ("ttl", "get_ttl"),
    "incr": ("incr", "increment"),
}
_ARGUMENTS: Final = {"get": 1, "set": 2, "delete": 1, "expire": 2, "ttl": 1, "incr": 2}
_OPTIONAL: Final = {
    Trait.SET_TTL: "set(key, value, ttl)",
    Trait.EXPIRE: "expire(key, seconds)",
    Trait.TTL: "ttl(key)",
    Trait.INCR: "incr(key, by)",
}
_TIME_TO_LIVE: Final = Role("ttl", r"(?:ttl|ex|px|expires?|expiry|timeout|seconds)(?:_(?!at)\w+)?")
_MEMORY_LIMIT: Final = Role("limit", r"max_?(?:memory|bytes|memory_bytes|size_bytes)|memory_limit")
_CLOCK: Final = Role("clock", keeps_default=True)
_LONGEST_HISTORY_S: Final = 4000
_REAL_WAIT_S: Final = 1.2


@dataclasses.dataclass(frozen=True, slots=True)
class Shape:
    """The way in which one kind of store is called."""

    code: Code
    make: functools.partial[object]
    methods: Mapping[str, str]
    """The name of the method for each operation that the store has."""
    of_set: Binding
    units: Mapping[str, Unit]
    """The unit of the duration that `set` and `expire` take, and of a number that `ttl` returns."""
    key_type: type = str
    value_type: type = bytes
    counter_type: type | None = None
    reporting: frozenset[str] = frozenset()
    """The operations whose result shows whether the key existed."""
    starts_counters: bool = False

    @property
    def name(self) -> str:
        """The name that contracts store."""
        types = f"{self.key_type.__name__}, {self.value_type.__name__}"
        return f"{self.methods['set']}({types}), {self.methods['get']}, {self.methods['delete']}"

    @property
    def sets_expiry(self) -> bool:
        """Whether `set` takes a time to live."""
        return self.of_set.takes("ttl")

    def encoded(self, name: str, key: str, *rest: Any) -> list[object]:
        """Return the arguments of an operation in the store's types."""
        arguments = [key.encode() if self.key_type is bytes else key, *rest]
        if name == "set":
            arguments[1] = self.stored(str(rest[0]))
        elif name == "expire":
            arguments[1] = self.units[name].of(rest[0])
        return arguments

    def stored(self, value: str) -> object:
        """Return a value in the type that the store is given."""
        kind = self.counter_type if self.counter_type and value.isdecimal() else self.value_type
        return value.encode("latin-1", "replace") if kind is bytes else kind(value)

    def spelled(self, name: str, key: str, *rest: Any) -> str:
        """Return a call as the user would write it."""
        words = [*map(repr, self.encoded(name, key, *rest)[: _ARGUMENTS[name]])]
        if name == "set" and rest[1] is not None and (ttl := self.of_set.parameter("ttl")):
            words.append(f"{ttl.name}={self.units['set'].of(rest[1])!r}")
        return f"{self.methods[name].strip('_')}({', '.join(words)})"

    def open(self, timeline: Timeline) -> Operations:
        """Return the operations of a new store."""
        calls = self.calls(timeline)
        return Operations(**{name: getattr(calls, name) for name in self.methods})

    def calls(self, timeline: Timeline) -> Calls:
        """Return a new store."""
        return Calls(self, timeline, self.code.call(self.make, time=timeline, may_reject=False))


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class OwnStore(Implementation):
    """The user's store, with the shape from which a finding writes its calls."""

    shape: Shape


@dataclasses.dataclass(frozen=True, slots=True)
class Calls:
    """One store of the user's, whose results are converted to those of `Operations`."""

    shape: Shape
    timeline: Timeline
    store: object

    def raw(self, name: str, key: str, *rest: object, ttl: float | None = None) -> Any:
        """Return the store's own result, or REJECTED."""
        arguments = self.shape.encoded(name, key, *rest)
        values = {} if ttl is None else {"ttl": self.shape.units["set"].of(ttl)}
        method = getattr(self.store, self.shape.methods[name])
        call = self.shape.of_set.bind(method, values, *arguments)
        try:
            return self.shape.code.call(call, time=self.timeline)
        except RejectionError:
            return REJECTED
        except KeyError as error:
            if name == "set" or error.args != (arguments[0],):
                raise
            return REJECTED  # the key is missing

    def get(self, key: str) -> object:
        """Return the value of a key as text, or None."""
        value = self.raw("get", key)
        if isinstance(value, bytes | bytearray | memoryview):
            return bytes(value).decode("latin-1")
        return None if value is None or value is REJECTED else str(value)

    def set(self, key: str, value: str, ttl: float | None) -> object:
        """Write a key. Return REJECTED if the store rejects that."""
        result = self.raw("set", key, value, ttl=ttl)
        if result is REJECTED or (result is False and "set" in self.shape.reporting):
            self.shape.code.note_rejection((key, value, ttl), "a rejected write")
            return REJECTED
        return result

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
        return left_s if left_s is not None and 0 < left_s < math.inf else None

    def incr(self, key: str, by: int) -> object:
        """Add to a counter. Return its new value, or REJECTED."""
        try:
            total = self.raw("incr", key, by)
        except (ValueError, TypeError):  # the usual errors for a value that is no number
            if self.get(key) is None:
                raise
            return REJECTED
        if isinstance(total, bytes | str) and total.isdigit():
            return int(total)
        return REJECTED if total is None else total


@adapter("kv", SHAPES, imported)
def adapt(sampler: Sampler) -> Implementation:
    """Return the user's store as a subject."""
    code = sampler.code
    features = code.features(Features)
    takes_memory_limit = binding.match(code.function, [_MEMORY_LIMIT]).takes("limit")
    if features.max_memory and not takes_memory_limit:
        raise MisfitError("it declares max-memory, but has no parameter such as `max_memory`")
    with Timeline(is_asynchronous=True) as timeline:
        store = sampler.attempt(lambda: code.call(_factory(code), time=timeline))
        if isinstance(store, Exception):
            raise MisfitError
        methods = _methods_of(store)
        if missing := [name for name in ("get", "set", "delete") if name not in methods]:
            kind = type(store).__name__
            raise MisfitError(f"{kind} has no suitable method {' or '.join(missing)}")
        candidates = (Calls(shape, timeline, store) for shape in _shapes(code, store, methods))
        # Only the first counts, because most stores take any type, and their hints may change.
        first = next((calls for calls in candidates if _works(sampler, calls)), None)
        calls = sampler.choose([(first.shape.name, first)] if first else [])
        _require_operations(sampler, calls.shape)
        shape = _learned(sampler, _with_observed_units(calls))
        calls = dataclasses.replace(calls, shape=shape)
        _require_virtual_time(calls)
        if not features.lifetime:
            _require_lasting_keys(sampler, calls)
    functions = (code.function, *(getattr(store, name) for name in methods.values()))
    return OwnStore(
        shape=shape,
        stored=shape.stored,
        open=shape.open,
        spelled=shape.spelled,
        operations=frozenset(methods),
        features=features,
        sets_expiry=shape.sets_expiry,
        starts_counters=shape.starts_counters,
        takes_memory_limit=takes_memory_limit,
        is_asynchronous=any(map(inspect.iscoroutinefunction, functions)),
    )


def _require_operations(sampler: Sampler, shape: Shape) -> None:
    """Name the optional operations that the store lacks. It must keep those that it has had."""
    for trait, call in _OPTIONAL.items():
        is_there = shape.sets_expiry if trait is Trait.SET_TTL else trait in shape.methods
        sampler.require(trait, is_observed=is_there, evidence=f"the store has no {call}")
        if not is_there:
            remarks.leave_out(call)


def _factory(code: Code) -> functools.partial[object]:
    """Return the call that makes a store. One that requires a `clock` gets the virtual one."""
    make = code.bound()
    values: dict[str, object] = {"clock": time.time}
    if limit := code.features(Features).max_memory:
        values["limit"] = limit
    return binding.match(make, [_CLOCK, _MEMORY_LIMIT]).bind(make, values)


def _methods_of(store: object) -> dict[str, str]:
    found = {}
    for operation, names in _NAMES.items():
        # In other stores, `add` writes a key only if it is missing.
        is_add = operation == "incr" and isinstance(store, Store)
        for name in ("add",) if is_add else names:
            if operation not in found and _takes(getattr(store, name, None), _ARGUMENTS[operation]):
                found[operation] = name
    return found


def _takes(method: object, count: int) -> bool:
    """Return whether a method needs a key, and can be called with this many arguments."""
    if not callable(method):
        return False
    found = binding.match(method, (), leading=count)
    needs_key = all(key.default is key.empty for key in found.leading[:1])
    return needs_key and found.takes_leading and not found.unknown


def _shapes(code: Code, store: object, methods: Mapping[str, str]) -> Iterator[Shape]:
    """Yield the types of keys and values to try, beginning with those in the type hints."""
    of_set = binding.match(getattr(store, methods["set"]), [_TIME_TO_LIVE], leading=2)
    ttl = of_set.parameter("ttl")
    units = dict.fromkeys(("set", "expire", "ttl"), Unit.SECONDS)
    if ttl is not None:
        units["set"] = Unit.declared_by(ttl)
    if "expire" in methods:
        for duration in binding.match(getattr(store, methods["expire"]), (), leading=2).leading[1:]:
            units["expire"] = Unit.declared_by(duration)
    key_hint, value_hint, *_ = [*(str(each.annotation) for each in of_set.leading), "", ""]
    wants_bytes = isinstance(store, Store) or ("bytes" in key_hint and "str" not in key_hint)
    wants_text = "str" in value_hint and "bytes" not in value_hint
    for key_type in (bytes, str) if wants_bytes else (str, bytes):
        for value_type in (str, bytes) if wants_text else (bytes, str):
            yield Shape(code, _factory(code), methods, of_set, units, key_type, value_type)


def _works(sampler: Sampler, calls: Calls) -> bool:
    def written() -> object:
        calls.set("sample", "value", None)
        return calls.get("sample")

    call = f"{calls.shape.spelled('set', 'sample', 'value', None)} and then get"
    return sampler.attempt(written, shape=calls.shape.name, description=call) == "value"


def _learned(sampler: Sampler, calls: Calls) -> Shape:
    """Return the shape with the meaning of the results, and with the type of a counter."""
    reporting, counter_type = set(), None
    # An error in any of these calls is a crash, which the machine will find.
    written = sampler.attempt(lambda: calls.raw("set", "sample", "value"))
    if written is True:
        reporting.add("set")
    if not isinstance(written, Exception):
        evidence = f"{calls.shape.spelled('set', 'sample', 'value', None)} returns {written!r}"
        sampler.require(Trait.SET_RESULT, is_observed=written is True, evidence=evidence)
    for name, arguments in (("expire", (60,)), ("delete", ())):
        answers = []
        with contextlib.suppress(Exception):
            answers = [calls.raw(name, key, *arguments) for key in ("sample", "missing")]
        is_there = name in calls.shape.methods
        if is_there and sampler.owes(RESULT_TRAITS[name], is_observed=answers == [True, False]):
            reporting.add(name)
    starts_counters = False
    for kind in (None, calls.shape.value_type, int) if "incr" in calls.shape.methods else ():
        with contextlib.suppress(Exception):
            if kind is not None:  # the store counts only from an existing number
                shape = dataclasses.replace(calls.shape, counter_type=kind)
                dataclasses.replace(calls, shape=shape).set("counter", "0", None)
            if calls.incr("counter", 1) is not REJECTED:
                counter_type = type(calls.raw("get", "counter"))
                starts_counters = kind is None
                break
    if "incr" in calls.shape.methods:
        starts_counters = sampler.owes(Trait.NEW_COUNTERS, is_observed=starts_counters)
    with contextlib.suppress(Exception):
        calls.delete("counter")
    counter_type = counter_type if counter_type in (int, str, bytes) else None
    return dataclasses.replace(
        calls.shape,
        reporting=frozenset(reporting),
        counter_type=counter_type,
        starts_counters=starts_counters,
    )


def _with_observed_units(calls: Calls) -> Calls:
    """Return the calls with the units that no signature shows."""

    def changed(operation: str, unit: Unit) -> Calls:
        shape = dataclasses.replace(calls.shape, units={**calls.shape.units, operation: unit})
        return dataclasses.replace(calls, shape=shape)

    def succeeds(candidate: Calls, operation: str) -> bool:
        with contextlib.suppress(Exception):  # a wrong type can fail in any way
            if operation == "set":
                return candidate.set("sample", "value", 60) is not REJECTED
            return candidate.raw("expire", "sample", 60) is not REJECTED
        return False

    with contextlib.suppress(Exception):  # this is a crash, which the machine will find
        calls.set("sample", "value", None)
        for operation in ("set", "expire"):
            other = changed(operation, Unit.TIMEDELTA)
            if not succeeds(calls, operation) and succeeds(other, operation):
                calls = other
        # Without that condition, a wrong factor in `set` would pass for a unit.
        if Unit.MILLISECONDS in calls.shape.units.values() and calls.raw("ttl", "sample") > 1000:
            calls = changed("ttl", Unit.MILLISECONDS)
    return calls


def _require_lasting_keys(sampler: Sampler, calls: Calls) -> None:
    """Raise FarmError if a new key without a time to live expires, as it does in many caches."""
    try:
        calls.set("lasting", "value", None)
        was_stored = calls.get("lasting") is not None
        calls.timeline.wait(_LONGEST_HISTORY_S)
        has_expired = was_stored and calls.get("lasting") is None
        calls.delete("lasting")
    except Exception:  # this is a crash, which the machine will find
        return
    evidence = f"a key without a time to live is gone after {_LONGEST_HISTORY_S} s"
    sampler.require(Trait.LASTING_KEYS, is_observed=not has_expired, evidence=evidence)
    if has_expired:
        raise FarmError(
            f"{calls.shape.code.name} drops a key that was set without a time to live: if that is "
            "intended, declare lifetime = SECONDS in its entry in [tool.fuzzfarm.subjects]"
        )


def _require_virtual_time(calls: Calls) -> None:
    """Raise FarmError if keys expire by a real clock, such as a server's or a thread's."""
    try:
        calls.set("sample", "value", 1 if calls.shape.sets_expiry else None)
        if not calls.shape.sets_expiry:
            calls.expire("sample", 1)
        calls.timeline.wait(100)
        is_real = calls.get("sample") is not None
        if is_real:
            time.sleep(_REAL_WAIT_S)
            is_real = calls.get("sample") is None
        calls.delete("sample")
    except Exception:  # the store has no expiry, or a crash that the machine will find
        return
    if is_real:
        raise FarmError(
            f"the keys of {calls.shape.code.name} expire by a clock that cannot be replaced, such "
            "as that of a server or a thread: test it with "
            "fuzzfarm.targets.kv.subjects.python_client"
        )
