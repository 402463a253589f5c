"""Shows with samples which further operations the user's store has, and how they are called.

A method with a sure name only has to show its form, so that the machine reports a wrong answer. One
with an ambiguous name, such as `add` or `purge`, has to do the right thing.
"""

from __future__ import annotations

import contextlib
import dataclasses
import random
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject import accidents, binding
from fuzzfarm.targets.frontends.pyfunction.as_subject.binding import Role
from fuzzfarm.targets.frontends.pyfunction.as_subject.sampling import Sampler
from fuzzfarm.targets.kv.interface import (
    LISTINGS,
    LONGEST,
    OF_WHOLE_STORE,
    REJECTED,
    Features,
    Trait,
)
from fuzzfarm.targets.kv.subjects import method_names
from fuzzfarm.targets.kv.subjects.durations import Unit
from fuzzfarm.targets.kv.subjects.shape import WRITES, Calls, Shape, report_of

TIME_TO_LIVE: Final = Role("ttl", r"(?:ttl|ex|px|expires?|expiry|timeout|seconds)(?:_(?!at)\w+)?")
_SHORTEST_LONG: Final = 64
_PAIRS: Final = (("sample", "value"), ("sample2", "other"))
_KEYS: Final = tuple(key for key, _ in _PAIRS)
_VALUES: Final = [value for _, value in _PAIRS]
_MISSING: Final = "sample3"
_OF_ANY_FORM: Final = (NameError, IndexError, ZeroDivisionError, RecursionError)
"""The errors that show a bug, and not an unsupported method or a wrong kind of argument."""


class MethodSamples:
    """The samples of one store. `calls` has the operations that they have shown so far."""

    def __init__(self, sampler: Sampler, calls: Calls, declared: Mapping[str, str]) -> None:
        self.calls = calls
        self._sampler = sampler
        self._declared = declared

    def close(self) -> None:
        """Close the store."""
        with contextlib.suppress(Exception):  # this is a crash, which the machine will find
            self.calls.instance.close()

    def renew(self) -> None:
        """Replace the store with a new one."""
        self.close()
        self.calls = self.calls.shape.calls(self.calls.timeline)

    def adopt(self, operation: str) -> None:
        """Add an operation to the shape if one of the store's methods shows it."""
        forms = [*self._forms(operation)]
        for shape in forms:
            is_sure = operation in self._declared or method_names.is_sure(
                self.calls.store, operation, shape.methods[operation]
            )
            if self._shows(shape, operation, is_sure=is_sure):
                return
        # The machine then reports what a method does wrong that used to work, or that is declared.
        trait = operation.replace("_", "-")
        contract = self._sampler.code.contract
        is_owed = trait in contract.provides and trait not in contract.lacks
        if forms and (operation in self._declared or is_owed):
            self.calls = dataclasses.replace(self.calls, shape=forms[0])

    def _forms(self, operation: str) -> Iterator[Shape]:
        """Yield the shapes with each method that may be the operation, and each way to call it."""
        store = self.calls.store
        known = self.calls.shape
        for name in method_names.candidates(store, operation, self._declared):
            if name in known.methods.values() and operation not in self._declared:
                continue
            method = getattr(store, name)
            shape = _with_method(known, operation, name, method)
            if operation in ("get_many", "delete_many") and method_names.takes_any_number(method):
                yield dataclasses.replace(shape, spread=shape.spread | {operation})
            yield shape
            if operation == "set_many":
                yield dataclasses.replace(shape, takes_pairs=True)

    def _shows(self, shape: Shape, operation: str, *, is_sure: bool) -> bool:
        calls = dataclasses.replace(self.calls, shape=shape)
        shown: Calls | None
        try:
            for key, value in _PAIRS:
                calls.set(key, value, None)
            shown = _SAMPLES[operation](calls, is_sure)
        except Exception as error:  # a wrong form can fail in any way
            is_bug = isinstance(error, _OF_ANY_FORM) and accidents.is_inside(shape.code, error)
            # With a sure name, the operation is kept so that the machine reports the bug.
            shown = _kept_if(is_sure and is_bug, calls)
            is_intact = False
        else:
            is_intact = shown is not None
        _forget(calls)
        if shown is not None:
            self.calls = shown
        if not is_intact:  # the method may have done anything to the store
            self.renew()
        return shown is not None

    def is_private(self) -> bool:
        """Return whether a new store is empty, and has nothing of an earlier one."""
        try:
            self.calls.set(*_PAIRS[0], None)
            self.renew()
            return self.calls.get(_KEYS[0]) is None and not self._has_keys()
        except Exception:  # this is a crash, which the machine will find
            return False
        finally:
            _forget(self.calls)

    def _has_keys(self) -> bool:
        for operation in ("length", "keys", "items"):
            for shape in self._forms(operation):
                if shape.methods[operation] == "size":  # even an empty store may take up bytes
                    continue
                with contextlib.suppress(Exception):  # the method is not this operation
                    if dataclasses.replace(self.calls, shape=shape).raw(operation):
                        return True
        return False

    def sweeps_completely(self, features: Features) -> bool:
        """Return whether a sweep must remove expired keys from the length and the iteration."""
        calls = self.calls
        counts = [name for name in ("length", *LISTINGS) if name in calls.shape.methods]
        if "sweep" not in calls.shape.methods or not counts:
            return False
        is_observed = False
        with contextlib.suppress(Exception):  # this is a crash, which the machine will find
            calls.set_briefly(*_PAIRS[0])
            seconds = 1 if calls.shape.sets_deadlines else features.lifetime
            calls.timeline.wait(seconds + max(features.precision, 1))
            calls.sweep()
            is_observed = not any(map(calls.raw, counts))
        _forget(calls)
        return self._sampler.owes(Trait.COMPLETE_SWEEP, is_observed=is_observed)

    def longest(self, count: int) -> int:
        """Return the size of the entries of which the store holds `count` with room to spare."""
        if self._holds(count, LONGEST):
            return LONGEST
        size = _SHORTEST_LONG
        while size < LONGEST and self._holds(count, size):
            size *= 2
        return size // 2 if size > _SHORTEST_LONG else 0

    def _holds(self, count: int, size: int) -> bool:
        """Return whether keys with values of twice a size are all there, whatever their values."""
        keys = (*_KEYS, _MISSING)[:count]
        source = random.Random(0)  # a store may compress repetitive values
        try:
            for key in keys:
                self.calls.set(key, f"x{source.randbytes(size).hex()}", None)
            return all(self.calls.get(key) is not None for key in keys)
        except Exception:  # this is a crash, which the machine will find
            return False
        finally:
            _forget(self.calls)
            self.renew()  # a store that leaks would otherwise seem to be smaller

    def require(self, operation: str, *, is_private: bool) -> None:
        """Raise BrokenSampleError if the store has lost an operation that it has had."""
        if self._declared.get(operation) == "":
            return
        evidence = f"the store has no {method_names.call_of(operation)}"
        if operation in OF_WHOLE_STORE and not is_private:
            evidence = f"a new store has data, so that {operation} cannot be tested"
        self._sampler.require(
            Trait(operation.replace("_", "-")),
            is_observed=operation in self.calls.shape.methods,
            evidence=evidence,
        )


def _with_method(shape: Shape, operation: str, name: str, method: Callable[..., Any]) -> Shape:
    bindings = dict(shape.bindings)
    units = dict(shape.units)
    count = len(method_names.USUAL[operation].parameters)
    found = binding.match(method, [TIME_TO_LIVE], leading=count)
    durations = found.leading[1:] if operation == "expire" else ()
    if operation in WRITES:
        bindings[operation] = found
        durations = tuple(parameter for _, parameter in found.assigned)
    for duration in durations:
        is_timedelta = shape.units["set"] is Unit.TIMEDELTA
        units[operation] = Unit.TIMEDELTA if is_timedelta else Unit.declared_by(duration)
    methods = {**shape.methods, operation: name}
    return dataclasses.replace(shape, methods=methods, bindings=bindings, units=units)


def _forget(calls: Calls) -> None:
    for key in (*_KEYS, _MISSING):
        with contextlib.suppress(Exception):  # this is a crash, which the machine will find
            calls.delete(key)


def _kept_if(is_shown: bool, calls: Calls) -> Calls | None:
    """Return the store with its new operation, or None unless the sample has shown that."""
    return calls if is_shown else None


def _read(calls: Calls) -> list[object]:
    return [*map(calls.get, _KEYS)]


# Each sample gets a store with `_PAIRS`, and returns it with what it has learned, or else None.


def _expire(calls: Calls, _is_sure: bool) -> Calls | None:
    method = getattr(calls.store, calls.shape.methods["expire"])
    if any(map(TIME_TO_LIVE.fits, binding.match(method, (), leading=2).leading[1:])):
        return calls
    calls.expire(_KEYS[0], 2)
    was_there = calls.get(_KEYS[0]) is not None
    calls.timeline.wait(5)
    return _kept_if(was_there and calls.get(_KEYS[0]) is None, calls)


def _ttl(calls: Calls, _is_sure: bool) -> Calls | None:
    if calls.shape.sets_expiry:
        calls.set(*_PAIRS[0], 60)
    else:
        calls.expire(_KEYS[0], 60)
    return _kept_if(calls.ttl(_KEYS[0]) in (59, 60), calls)  # a store may round down


def _incr(calls: Calls, _is_sure: bool) -> Calls | None:
    if calls.shape.methods["incr"] != "add":
        return calls
    calls.raw("incr", _MISSING, 2)
    return _kept_if(calls.incr(_MISSING, 3) == 2 + 3, calls)


def _add(calls: Calls, is_sure: bool) -> Calls | None:
    written, refused = (calls.raw("add", key, "new", None) for key in (_MISSING, _KEYS[0]))
    is_right = calls.get(_MISSING) == "new" and calls.get(_KEYS[0]) == _VALUES[0]
    if written is REJECTED or not (is_sure or is_right):
        return None
    adds_silently = written is None and refused is REJECTED
    if adds_silently or (written in (True, "OK") and refused in (False, None, REJECTED)):
        reporting = calls.shape.reporting | {"add"}
        return calls.changed(reporting=reporting, adds_silently=adds_silently)
    return calls


def _contains(calls: Calls, _is_sure: bool) -> Calls | None:
    return _kept_if(isinstance(calls.raw("contains", _KEYS[0]), int), calls)


def _pop(calls: Calls, is_sure: bool) -> Calls | None:
    has_value = calls.pop(_KEYS[0]) == _VALUES[0]
    if not has_value:
        return None
    return _kept_if(is_sure or calls.get(_KEYS[0]) is None, calls)


def _length(calls: Calls, is_sure: bool) -> Calls | None:
    return _kept_if(calls.length() == len(_PAIRS) or is_sure, calls)


def _listing(operation: str, expected: list[Any]) -> Callable[[Calls, bool], Calls | None]:
    def sample(calls: Calls, is_sure: bool) -> Calls | None:
        # A store may list its keys with a prefix, or its values in a wrapper.
        listed = {*getattr(calls, operation)()}
        if is_sure:
            return _kept_if(listed <= {*expected}, calls)
        return _kept_if(listed == {*expected}, calls)

    return sample


def _clear(calls: Calls, is_sure: bool) -> Calls | None:
    calls.clear()
    if is_sure:
        return calls
    return _kept_if(_read(calls) == [None, None] and _still_works(calls), calls)


def _sweep(calls: Calls, is_sure: bool) -> Calls | None:
    calls.sweep()
    if is_sure:
        return calls
    return _kept_if(_read(calls) == _VALUES and _still_works(calls), calls)


def _still_works(calls: Calls) -> bool:
    """Return whether keys are still written and expire, after a call that may have closed it."""
    calls.set(_MISSING, "new", 2 if calls.shape.sets_expiry else None)
    if calls.get(_MISSING) != "new":
        return False
    calls.timeline.wait(5)
    return not calls.shape.sets_expiry or calls.get(_MISSING) is None


def _get_many(calls: Calls, _is_sure: bool) -> Calls | None:
    found = calls.get_many((_KEYS[1], _MISSING, _KEYS[0]))
    # Some stores leave out a missing key, or have a placeholder of their own for it.
    if not isinstance(found, list) or len(found) != len(_PAIRS) + 1:
        return None
    return _kept_if({None} < {*found} <= {None, *_VALUES}, calls)


def _set_many(calls: Calls, is_sure: bool) -> Calls | None:
    result = calls.raw("set_many", [(key, "new") for key in _KEYS], None)
    written = _read(calls).count("new")
    required = 1 if is_sure else len(_KEYS)
    if written < required:
        return None
    return calls.changed(batch_report=report_of(result, len(_KEYS)))


def _delete_many(calls: Calls, _is_sure: bool) -> Calls | None:
    calls.delete_many(_KEYS)
    return _kept_if(None in _read(calls), calls)


def _commit(calls: Calls, _is_sure: bool) -> Calls | None:
    calls.commit()
    return calls


_SAMPLES: Final[Mapping[str, Callable[[Calls, bool], Calls | None]]] = {
    "expire": _expire,
    "ttl": _ttl,
    "incr": _incr,
    "add": _add,
    "contains": _contains,
    "pop": _pop,
    "length": _length,
    "keys": _listing("keys", [*_KEYS]),
    "values": _listing("values", _VALUES),
    "items": _listing("items", [*_PAIRS]),
    "clear": _clear,
    "sweep": _sweep,
    "get_many": _get_many,
    "set_many": _set_many,
    "delete_many": _delete_many,
    "commit": _commit,
}
