"""The adapter of the user's own store, which is selected as `kv@MODULE:NAME`.

The signatures of its methods show which operations it may have. Samples confirm them, and show the
types of its data.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import inspect
import itertools
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from fuzzfarm.targets.kit import binding, guesses, life_cycle, sample_sessions, uncalled_methods
from fuzzfarm.targets.kit.binding import Role
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.guesses import Basis, Question
from fuzzfarm.targets.kit.life_cycle import Instance
from fuzzfarm.targets.kit.sampling import MisfitError, Sampler, adapter
from fuzzfarm.targets.kit.timeline import Timeline, imported
from fuzzfarm.targets.kv.checks.operation_table import OF_WHOLE_STORE, STEPS
from fuzzfarm.targets.kv.interface import LONGEST, REJECTED, RESULT_TRAITS, Aliases, Features, Trait
from fuzzfarm.targets.kv.subjects import aliases, clock_samples, method_names
from fuzzfarm.targets.kv.subjects.durations import Unit
from fuzzfarm.targets.kv.subjects.method_samples import TIME_TO_LIVE, MethodSamples
from fuzzfarm.targets.kv.subjects.python_client import Store
from fuzzfarm.targets.kv.subjects.shape import MARKER_SHAPE, Calls, OwnStore, Shape
from fuzzfarm.targets.kv.subjects.thread_samples import Timers, timers_of
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import calls as recorded
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.program.stand_ins import RemoteObject

__all__ = ["Calls", "OwnStore", "Shape", "adapt"]

_REQUIRED: Final = [row.name for row in STEPS if row.is_required]
_OPTIONAL: Final = [name for name in method_names.BASIC if name not in _REQUIRED]
"""The operations that are sampled first, because the samples of others need their units."""
_FURTHER: Final = [row.name for row in STEPS if row.name not in method_names.BASIC]
_MEMORY_LIMIT: Final = Role("limit", r"max_?(?:memory|bytes|memory_bytes|size_bytes)|memory_limit")
_CAPACITY: Final = Role("capacity", r"capacity|limit|max_?(?:size|entries|items|keys|len|count)")
_SMALL_ENTRY_BYTES: Final = 64
_CLOCK: Final = Role("clock", keeps_default=True)
_LONGEST_HISTORY_S: Final = 4000
_KEYS_IN_A_CASE: Final = 3


@adapter("kv", load=imported)
def adapt(sampler: Sampler) -> OwnStore:
    """Return the user's store as a subject."""
    code = sampler.code
    features = code.features(Features)
    takes_memory_limit = binding.match(code.function, [_MEMORY_LIMIT]).takes("limit")
    if features.max_memory and not takes_memory_limit:
        raise MisfitError("the promise `max-memory` needs a parameter such as `max_memory`")
    with Timeline(is_asynchronous=True) as timeline:
        samples = _basic_samples(sampler, timeline, features)
        with contextlib.suppress(Exception):  # this is a crash, which the machine will find
            samples.calls.delete("sample")
        samples.close()
    is_awaited = _is_asynchronous(samples.calls)
    timers = timers_of(samples.calls.shape, features, is_asynchronous=is_awaited)
    with Timeline(is_asynchronous=True, has_threads=timers is Timers.NEEDED) as timeline:
        samples.renew(timeline)
        try:
            _confirm_deletion(samples)
            _learn_expiry_and_counters(sampler, samples, features)
            is_private = samples.is_private()
            _learn_further_operations(sampler, samples, features, is_private=is_private)
            sweeps_completely = samples.sweeps_completely(features)
            longest = _longest(sampler, samples, features)
            second_methods = aliases.learn(sampler, samples)
        finally:
            samples.close()
    shape = samples.calls.shape
    store = samples.calls.store
    if "set" in shape.reporting and (features.capacity or longest < LONGEST):
        second_methods.pop("set", None)  # an operator cannot return False for a full store
    samples.ask([*shape.methods.values(), *second_methods.values(), shape.life.closing])
    sampled = [*second_methods.values(), *samples.questions, *samples.unsupported]
    _name_uncalled_methods(shape, store, sampled, is_private=is_private)
    former_operations = frozenset(method_names.basic_methods(store, {})) & {*shape.methods}
    shape = clock_samples.without_real_clock(shape, has_threads=timers is Timers.NEEDED)
    subject = OwnStore(
        shape=shape,
        former_operations=former_operations,
        is_private=is_private,
        longest=longest,
        takes_path=life_cycle.takes_path(shape.make),
        features=features,
        takes_memory_limit=takes_memory_limit,
        is_program=isinstance(store, RemoteObject),
        is_asynchronous=_is_asynchronous(samples.calls),
        sweeps_completely=sweeps_completely,
        has_timers=timers in (Timers.OPTIONAL, Timers.NEEDED),
        runs_timers=timers is Timers.NEEDED,
        parks_threads=timers is not Timers.NONE and not is_awaited,
    )
    return _with_aliases(subject, second_methods)


def with_limit(subject: OwnStore, count: int) -> OwnStore:
    """Return the store with room for about this many keys, if its constructor accepts that."""
    make = subject.shape.make
    limits = binding.match(make, [_CAPACITY, _MEMORY_LIMIT])
    if subject.is_program or not (limits.assigned and subject.is_private):
        return subject  # a small store could evict the data of others
    values = {"capacity": count, "limit": count * _SMALL_ENTRY_BYTES}
    shape = dataclasses.replace(
        subject.shape, make=limits.bind(make, values), starts_counters=False
    )
    small = _reshaped(subject, shape)
    return dataclasses.replace(small, is_small=True) if small else subject


def with_files(subject: OwnStore) -> OwnStore | None:
    """Return the store with its data in files, even if its path is optional, or None."""
    shape = subject.shape
    if not subject.takes_path:
        return None
    if shape.life.parameter is not None:
        return subject
    for life in life_cycle.locations(shape.code, shape.make, is_persistent=True):
        usual = dataclasses.replace(life, opening=shape.life.opening, closing=shape.life.closing)
        if found := _reshaped(subject, dataclasses.replace(shape, life=usual)):
            return found
    return None


def _reshaped(subject: OwnStore, shape: Shape) -> OwnStore | None:
    """Return the store with other arguments for its constructor, or None if those do not fit."""
    try:
        with subject.timeline() as timeline:
            shape.calls(timeline)
    except Exception:  # a guessed argument can fail in any way
        return None
    return dataclasses.replace(subject, shape=shape)


def _with_aliases(subject: OwnStore, second_methods: Mapping[str, str]) -> OwnStore:
    groups: dict[Aliases, dict[str, str]] = {}
    for operation, name in second_methods.items():
        if operation in subject.operations:
            group = Aliases.SET if operation == "set" else Aliases.OTHERS
            groups.setdefault(group, {})[operation] = name
    variants = {
        group: dataclasses.replace(subject, shape=aliases.applied(subject.shape, methods))
        for group, methods in groups.items()
    }
    return dataclasses.replace(subject, aliases=variants)


def _is_asynchronous(calls: Calls) -> bool:
    shape = calls.shape
    methods = (getattr(calls.store, name) for name in shape.methods.values())
    return shape.life.is_asynchronous or any(
        inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)
        for function in (shape.code.function, *methods)
    )


def _basic_samples(sampler: Sampler, timeline: Timeline, features: Features) -> MethodSamples:
    """Make a first store, and find the types with which it writes and reads a key."""
    factory = functools.partial(_factory, sampler.code)
    # Only a method runs code here. A message about a misfit would show any attempt as a sample.
    make = sampler.attempt(factory) if sampler.code.is_method else factory()
    if isinstance(make, Exception):
        raise MisfitError
    instance = life_cycle.learn(sampler, make, timeline, is_persistent=features.persistent)
    declared = method_names.declared_in(sampler.code.methods, instance.value)
    methods = method_names.basic_methods(instance.value, declared)
    if missing := [name for name in _REQUIRED if name not in methods]:
        raise MisfitError(method_names.lack_of(instance.value, missing))
    candidates = (Calls(shape, timeline, instance) for shape in _shapes(make, instance, methods))
    # Only the first counts, because most stores take any type, and their hints may change.
    first = next((calls for calls in candidates if _works(sampler, calls)), None)
    if first is not None:
        first = _with_marker(first)
    calls = sampler.choose([(first.shape.name, first)] if first else [])
    returns_text = isinstance(calls.raw("get", "sample"), str)
    calls = calls.changed(result_type=str if returns_text else bytes)
    return MethodSamples(sampler, _with_observed_units(calls), declared)


def _with_marker(calls: Calls) -> Calls:
    """Return the calls with the object that `get` returns for a missing key, if it is not None."""
    code = calls.shape.code
    if code.contract.shape and not code.contract.shape.endswith(MARKER_SHAPE):
        return calls  # an earlier version returned None, so a marker is a regression
    if isinstance(calls.store, Store | RemoteObject):
        return calls  # their interfaces specify None
    try:
        with recorded.recording() as made:
            marker, other = (calls.raw("get", key) for key in ("missing", "absent"))
    except Exception:  # this is a crash, which the machine will find
        return calls
    if marker is None or marker is REJECTED or calls.get("missing") == calls.get("sample"):
        return calls  # another key's value is no marker, but a bug
    is_value = isinstance(marker, str | bytes) or (type(marker) is int and marker >= 0)
    if is_value or marker != other:
        with recorded.recording() as creation:
            calls.shape.calls(calls.timeline)
        raise Question(
            f"is {calls.shape.methods['get']}() meant to return None for a missing key?",
            sample_sessions.written(calls.shape.life, "store", [*creation, *made]),
            f'shape = "{calls.shape.name}"',
            f"run `{code.adapter_command('kv')}`, because that result looks like a value",
        ).as_error()
    return calls.changed(marker=marker)


def _confirm_deletion(samples: MethodSamples) -> None:
    """Raise FarmError if a method that is only guessed to be `delete` leaves its key in place."""
    calls = samples.calls
    name = calls.shape.methods["delete"]
    code = calls.shape.code
    if name in ("delete", "__delitem__") or guesses.basis_of(code, "delete") is not Basis.GUESSED:
        return
    try:
        with recorded.recording() as made:
            calls.set("sample", "value", None)
            calls.delete("sample")
            is_kept = calls.get("sample") is not None
    except Exception:  # this is a crash, which the machine will find
        return
    if is_kept:
        raise Question(
            f"is {name}() meant to delete a key?",
            samples.session([*made]),
            f'methods.delete = "{name}"',
            "name the right method there",
        ).as_error()


def _learn_expiry_and_counters(
    sampler: Sampler, samples: MethodSamples, features: Features
) -> None:
    """Find the operations on deadlines and counters. The store must keep those that it has had."""
    clock_samples.require_virtual_time(samples.calls)
    samples.confirm_time_to_live()
    evidence = "the store has no set(key, value, ttl)"
    sampler.require(Trait.SET_TTL, is_observed=samples.calls.shape.sets_expiry, evidence=evidence)
    for operation in _OPTIONAL:
        samples.adopt(operation)
        samples.require(operation, is_private=True)
    calls = _with_observed_units(samples.calls)
    samples.calls = dataclasses.replace(calls, shape=_learned(sampler, calls))
    if not features.lifetime:
        _require_lasting_keys(sampler, samples.calls)


def _learn_further_operations(
    sampler: Sampler, samples: MethodSamples, features: Features, *, is_private: bool
) -> None:
    for operation in _FURTHER:
        if is_private or operation not in OF_WHOLE_STORE:
            samples.adopt(operation)
        samples.require(operation, is_private=is_private)
    if features.persistent and features.buffered:
        samples.adopt("commit")
    shape = samples.calls.shape
    if "add" in shape.methods:
        reporting = shape.reporting - {"add"}
        if sampler.owes(Trait.ADD_RESULT, is_observed="add" in shape.reporting):
            reporting |= {"add"}
        samples.calls = samples.calls.changed(reporting=reporting)


def _longest(sampler: Sampler, samples: MethodSamples, features: Features) -> int:
    """Return the size of the entries that are no excuse for an eviction."""
    longest = samples.longest(min(features.capacity or _KEYS_IN_A_CASE, _KEYS_IN_A_CASE))
    if not features.max_memory and sampler.owes(Trait.LONG_VALUES, is_observed=longest == LONGEST):
        return LONGEST
    return longest


def _name_uncalled_methods(
    shape: Shape, store: object, sampled: Iterable[str], *, is_private: bool
) -> None:
    called = {*shape.methods.values(), *sampled, shape.life.opening, shape.life.closing}
    if not is_private:
        declared = method_names.declared_in(shape.code.methods, store)
        unsafe = [
            name
            for operation in OF_WHOLE_STORE
            for name in method_names.candidates(store, operation, declared)
            if name not in called
        ]
        if unsafe:
            names = ", ".join(dict.fromkeys(unsafe))
            remarks.leave_out(f"{names} (a new store is not empty, or shares its data)")
        called.update(unsafe)
    uncalled_methods.report(type(store), called)


def _factory(code: Code) -> functools.partial[object]:
    """Return the call that makes a store. One that requires a `clock` gets the virtual one."""
    make = code.bound()
    values: dict[str, object] = {"clock": time.time}
    if limit := code.features(Features).max_memory:
        values["limit"] = limit
    return binding.match(make, [_CLOCK, _MEMORY_LIMIT]).bind(make, values)


def _shapes(
    make: functools.partial[object], instance: Instance, methods: Mapping[str, str]
) -> Iterator[Shape]:
    """Yield the types of keys and values to try, beginning with those in the type hints."""
    store = instance.value
    life = instance.life
    of_set = binding.match(getattr(store, methods["set"]), [TIME_TO_LIVE], leading=2)
    ttl = of_set.parameter("ttl")
    units = dict.fromkeys(("set", "expire", "ttl"), Unit.SECONDS)
    if ttl is not None:
        units["set"] = Unit.declared_by(ttl)
    if "expire" in methods:
        for duration in binding.match(getattr(store, methods["expire"]), (), leading=2).leading[1:]:
            units["expire"] = Unit.declared_by(duration)
    key_hint, value_hint, *_ = [
        *(str(parameter.annotation) for parameter in of_set.leading),
        "",
        "",
    ]
    wants_bytes = isinstance(store, Store) or ("bytes" in key_hint and "str" not in key_hint)
    wants_text = "str" in value_hint and "bytes" not in value_hint
    key_types = (bytes, str) if wants_bytes else (str, bytes)
    value_types = (str, bytes) if wants_text else (bytes, str)
    for key_type, value_type in itertools.product(key_types, value_types):
        yield Shape(life.code, make, life, methods, {"set": of_set}, units, key_type, value_type)


def _works(sampler: Sampler, calls: Calls) -> bool:
    def written() -> object:
        calls.set("sample", "value", None)
        return calls.get("sample")

    call = f"{calls.shape.spelled('set', 'sample', 'value', None)} and then get"
    return sampler.attempt(written, shape=calls.shape.name, description=call) == "value"


def _learned(sampler: Sampler, calls: Calls) -> Shape:
    """Return the shape with the meaning of the results, and with the type of a counter."""
    reporting = set()
    # An error in any of these calls is a crash, which the machine will find.
    written = sampler.attempt(lambda: calls.raw("set", "sample", "value", None))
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
    counter_type = None
    starts_counters = has_started = False
    if "incr" in calls.shape.methods:
        counter_type, has_started = _sample_counter(calls)
        starts_counters = sampler.owes(Trait.NEW_COUNTERS, is_observed=has_started)
    with contextlib.suppress(Exception):
        calls.delete("counter")
    if counter_type not in (int, str, bytes):
        counter_type = None
    return dataclasses.replace(
        calls.shape,
        reporting=frozenset(reporting),
        counter_type=counter_type,
        starts_counters=starts_counters,
        has_lost_counters=starts_counters and not has_started,
    )


def _sample_counter(calls: Calls) -> tuple[type | None, bool]:
    """Return the type in which `get` returns a counter, and whether `incr` starts a missing one."""
    for kind in (None, calls.shape.value_type, int):
        with contextlib.suppress(Exception):  # a wrong type can fail in any way
            if kind is not None:  # the store counts only from an existing number
                calls.changed(counter_type=kind).set("counter", "0", None)
            if calls.incr("counter", 1) is not REJECTED:
                return type(calls.raw("get", "counter")), kind is None
    return None, False


def _with_observed_units(calls: Calls) -> Calls:
    """Return the calls with the units that no signature shows."""

    def changed(operation: str, unit: Unit) -> Calls:
        return calls.changed(units={**calls.shape.units, operation: unit})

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
