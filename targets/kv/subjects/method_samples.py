"""Shows with samples which further operations the user's store has, and how they are called.

A method with a sure name has to show an effect on the store's keys, so that the machine reports a
wrong detail. One with an ambiguous name, such as `add` or `purge`, has to do the right thing.
If it does not, the basis of the method decides between a crash and a question.
"""

from __future__ import annotations

import contextlib
import dataclasses
import random
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit import accidents, binding, guesses, sample_sessions
from fuzzfarm.targets.kit.binding import Role
from fuzzfarm.targets.kit.guesses import Basis, Question
from fuzzfarm.targets.kit.sampling import Sampler
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.kv.checks.operation_table import (
    LISTINGS,
    OF_WHOLE_STORE,
    TABLE,
    WRITES,
    Parameter,
    Result,
    StoreRow,
)
from fuzzfarm.targets.kv.interface import LONGEST, REJECTED, Features, Trait
from fuzzfarm.targets.kv.subjects import method_names
from fuzzfarm.targets.kv.subjects.durations import Unit
from fuzzfarm.targets.kv.subjects.python_client import Store
from fuzzfarm.targets.kv.subjects.shape import Calls, Shape, report_of
from fuzzfarm.targets.toolkit import calls as recorded
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.calls import Call, Ending

TIME_TO_LIVE: Final = Role("ttl", r"(?:ttl|ex|px|expires?|expiry|timeout|seconds)(?:_(?!at)\w+)?")
_SHORTEST_LONG: Final = 64
_PAIRS: Final = (("sample", "value"), ("sample2", "other"))
_KEYS: Final = tuple(key for key, _ in _PAIRS)
_VALUES: Final = [value for _, value in _PAIRS]
_MISSING: Final = "sample3"
_BRIEF_S: Final = 3
_LATE_S: Final = 4000
"""The time after which a key is gone even if a bug has taken its seconds for another unit."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Failure:
    """A way to call a method that has not shown its operation, with the calls of the sample."""

    shape: Shape
    made: Sequence[Call]

    @property
    def is_accident(self) -> bool:
        """Whether it has raised an exception that our arguments do not explain."""
        return any(accidents.is_accident_of_guess(self.shape.code, call) for call in self.made)

    @property
    def is_unsupported(self) -> bool:
        """Whether the method exists only to reject its calls."""
        return any(
            isinstance(call.value, NotImplementedError)
            or (call.ending is Ending.REJECTION and (call.function is list or not call.arguments))
            for call in self.made
        )

    @property
    def has_items(self) -> bool:
        """Whether the last call has returned a list that is not empty."""
        return isinstance(self.made[-1].value, list | tuple) and bool(self.made[-1].value)


class MethodSamples:
    """The samples of one store. `calls` has the operations that they have shown so far."""

    def __init__(self, sampler: Sampler, calls: Calls, declared: Mapping[str, str]) -> None:
        self.calls = calls
        self._sampler = sampler
        self._declared = declared
        self._creation: Sequence[Call] = ()
        self._durations = [TIME_TO_LIVE]
        """The role of a time to live, unless `set` has shown that its name means something else."""
        self._unproven: set[str] = set()
        """The guessed operations that are kept only for an accident, and so are no traits."""
        self.questions: dict[str, Question] = {}
        """The first question about each method that a sample has contradicted."""
        self.unsupported: set[str] = set()
        """The methods that reject every call on purpose."""

    def close(self) -> None:
        """Close the store."""
        with contextlib.suppress(Exception):  # this is a crash, which the machine will find
            self.calls.instance.close()

    def renew(self, timeline: Timeline | None = None) -> None:
        """Replace the store with a new one, perhaps on another timeline."""
        self.close()
        with recorded.recording() as made:
            self.calls = self.calls.shape.calls(timeline or self.calls.timeline)
        self._creation = [*made]

    def session(self, made: Sequence[Call]) -> list[str]:
        """Return the calls of a sample as Python, after those that make the store."""
        return sample_sessions.written(self.calls.shape.life, "store", [*self._creation, *made])

    def adopt(self, operation: str) -> None:
        """Add an operation to the shape if a method shows it, or if its failure is a crash."""
        known = {key: name for key, name in self.calls.shape.methods.items() if key != operation}
        self.calls = self.calls.changed(methods=known)
        failures: dict[str, list[_Failure]] = {}
        for shape in [*self._forms(operation)]:
            name = shape.methods[operation]
            failure = self._try(shape, operation)
            if failure is None:
                failures.pop(name, None)  # only another way to call it has failed
                break
            failures.setdefault(name, []).append(failure)
            if self._basis(operation, failure) is Basis.LANGUAGE and operation != "set_many":
                break  # a method with a usual name must not take the place of a broken operator
        for attempts in failures.values():
            self._settle(operation, attempts)

    def _settle(self, operation: str, attempts: Sequence[_Failure]) -> None:
        """Keep a method that has failed so that the machine reports it, or else ask about it."""
        first = attempts[0]
        name = first.shape.methods[operation]
        basis = self._basis(operation, first)
        is_free = operation not in self.calls.shape.methods
        kept = next((attempt for attempt in attempts if attempt.is_accident), None)
        if basis in (Basis.LANGUAGE, Basis.GUESSED) and first.is_unsupported:
            self.unsupported.add(name)
        elif is_free and (kept or basis is not Basis.GUESSED):
            self.calls = dataclasses.replace(self.calls, shape=(kept or first).shape)
            if basis is Basis.GUESSED:
                self._unproven.add(operation)
        elif TABLE[operation].trait not in first.shape.code.contract.lacks:
            meaning = f"as the operation {TABLE[operation].signature}"
            made = first.made
            if Parameter.KEY in TABLE[operation].parameters:
                made = [made[0], *made[2:]]  # the second key would only distract
            question = guesses.about_method(operation, name, meaning, self.session(made))
            self.questions.setdefault(name, question)

    def _basis(self, operation: str, failure: _Failure) -> Basis:
        store = self.calls.store
        if isinstance(store, Store) or self._declared.get(operation):
            return Basis.DECLARED
        methods = failure.shape.methods
        is_fixed = method_names.is_fixed(store, methods[operation], methods["set"])
        if operation == "keys" and not isinstance(store, Mapping):
            is_fixed &= not failure.has_items  # only a mapping has to iterate over its keys
        trait = TABLE[operation].trait
        return guesses.basis_of(failure.shape.code, operation, trait=trait, is_fixed=is_fixed)

    def ask(self, used: Collection[str]) -> None:
        """Report the methods whose samples have failed, unless they are another operation."""
        for name, question in self.questions.items():
            if name not in used:
                question.ask()
        for name in sorted(self.unsupported.difference(used)):
            remarks.leave_out(f"{name}()")

    def confirm_time_to_live(self) -> None:
        """Ask about a parameter of `set` such as `timeout`, unless it makes a key expire."""
        shape = self.calls.shape
        parameter = shape.bindings["set"].parameter("ttl")
        basis = guesses.basis_of(shape.code, "set-ttl", trait=Trait.SET_TTL)
        # `ttl` is the name that the target's own interface has.
        if parameter is None or parameter.name.startswith("ttl") or basis is not Basis.GUESSED:
            return

        def write(calls: Calls, seconds: int) -> None:
            calls.set(*_PAIRS[0], seconds)

        with recorded.recording() as made:
            try:
                self.calls.set(*_PAIRS[1], None)
                is_shown = _sets_deadline(self.calls, write, is_sure=True)
            except Exception:  # the parameter may take another kind of value
                is_shown = _Failure(shape, [*made]).is_accident
        _forget(self.calls)
        if is_shown:
            return
        self._durations = []
        self.calls = self.calls.changed(bindings={**shape.bindings, "set": binding.Binding()})
        if Trait.SET_TTL not in shape.code.contract.lacks:
            Question(
                f"is the parameter {parameter.name} of {shape.methods['set']}() a time to live?",
                self.session([*made]),
                *(f'{key} = ["{Trait.SET_TTL}"]' for key in ("provides", "lacks")),
            ).ask()

    def _forms(self, operation: str) -> Iterator[Shape]:
        """Yield the shapes with each method that may be the operation, and each way to call it."""
        store = self.calls.store
        known = self.calls.shape
        parameters = TABLE[operation].parameters
        for name in method_names.candidates(store, operation, self._declared):
            if name in known.methods.values() and operation not in self._declared:
                continue
            method = getattr(store, name)
            shape = _with_method(known, operation, name, method, self._durations)
            if Parameter.KEYS in parameters and method_names.takes_any_number(method):
                yield dataclasses.replace(shape, spread=shape.spread | {operation})
            yield shape
            if Parameter.PAIRS in parameters:
                yield dataclasses.replace(shape, takes_pairs=True)
            elif operation == "expire":
                for unit in {known.units["expire"], Unit.TIMEDELTA} - {shape.units["expire"]}:
                    yield dataclasses.replace(shape, units={**shape.units, "expire": unit})
            elif operation == "incr":  # a store may count only from an existing number
                for kind in (shape.value_type, int):
                    yield dataclasses.replace(shape, counter_type=kind)

    def _try(self, shape: Shape, operation: str) -> _Failure | None:
        """Adopt a shape if its sample shows the operation, and otherwise return the failure."""
        calls = dataclasses.replace(self.calls, shape=shape)
        name = shape.methods[operation]
        is_sure = operation in self._declared or method_names.is_sure(calls.store, operation, name)
        shown = None
        # A wrong form can fail in any way, and the record has the error.
        with recorded.recording() as made, contextlib.suppress(Exception):
            for key, value in _PAIRS:
                calls.set(key, value, None)
            if TABLE[operation].is_plain:
                shown = _kept_if(_shows_plain(TABLE[operation], calls, is_sure=is_sure), calls)
            else:
                shown = _SAMPLES[operation](calls, is_sure)
        _forget(calls)
        if shown is not None:
            self.calls = shown
            return None
        self.renew()  # the method may have done anything to the store
        return _Failure(shape, [*made])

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
                calls = dataclasses.replace(self.calls, shape=shape)
                with contextlib.suppress(Exception):  # the method is not this operation
                    if calls.raw(operation) and (operation != "length" or _counts_keys(calls)):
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
            calls.ask("sweep")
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
        evidence = f"the store has no {TABLE[operation].signature}"
        if operation in OF_WHOLE_STORE and not is_private:
            evidence = f"a new store has data, so that {operation} cannot be tested"
        self._sampler.require(
            TABLE[operation].trait,
            is_observed=operation in self.calls.shape.methods and operation not in self._unproven,
            evidence=evidence,
        )


def _counts_keys(calls: Calls) -> bool:
    """Return whether the length is a number of keys, and not of the bytes that a store takes up."""
    calls.set(*_PAIRS[0], None)
    with_key = calls.raw("length")
    calls.delete(_KEYS[0])
    is_sure = method_names.is_sure(calls.store, "length", calls.shape.methods["length"])
    return is_sure or with_key == calls.raw("length") + 1


def _with_method(
    shape: Shape, operation: str, name: str, method: Callable[..., Any], roles: Sequence[Role]
) -> Shape:
    bindings = dict(shape.bindings)
    units = dict(shape.units)
    count = len(TABLE[operation].leading)
    found = binding.match(method, roles, leading=count)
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


def _shows_plain(row: StoreRow, calls: Calls, *, is_sure: bool) -> bool:
    """Return whether a plain operation finds the first key. A guess must also act as it should."""
    if row.result is not Result.VALUE:
        is_there = calls.raw(row.name, _KEYS[0])
        return isinstance(is_there, int) and is_there > 0
    if calls.ask(row.name, _KEYS[0]) != _VALUES[0]:
        return False
    if row.removes_key:
        return is_sure or calls.get(_KEYS[0]) is None
    return is_sure or (_read(calls) == _VALUES and calls.ask(row.name, _MISSING) is None)


# Each other sample gets a store with `_PAIRS`, and returns it with what it has learned, or None.


def _expire(calls: Calls, is_sure: bool) -> Calls | None:
    method = getattr(calls.store, calls.shape.methods["expire"])
    durations = binding.match(method, (), leading=2).leading[1:]

    def expire(calls: Calls, seconds: int) -> None:
        calls.ask("expire", _KEYS[0], seconds)

    is_named = any(map(TIME_TO_LIVE.fits, durations))
    return _kept_if(_sets_deadline(calls, expire, is_sure=is_sure or is_named), calls)


def _sets_deadline(calls: Calls, change: Callable[[Calls, int], None], *, is_sure: bool) -> bool:
    """Return whether `change` makes the first key live for another time than the second."""
    features = calls.shape.code.features(Features)
    wait_s = _BRIEF_S + 1 + max(features.precision, 1)
    is_fleeting = 0 < features.lifetime <= wait_s  # then only a later deadline makes a difference
    change(calls, _LATE_S if is_fleeting else _BRIEF_S)
    if calls.get(_KEYS[0]) is None:  # the number may be a timestamp
        return False
    calls.timeline.wait(wait_s)
    if (calls.get(_KEYS[0]) is None) != is_fleeting:
        return True
    if not is_sure or is_fleeting:
        return False
    with recorded.recording():  # nobody would paste such a wait
        calls.timeline.wait(_LATE_S)
        return calls.get(_KEYS[0]) is None and calls.get(_KEYS[1]) is not None


def _ttl(calls: Calls, is_sure: bool) -> Calls | None:
    features = calls.shape.code.features(Features)
    wait_s = 2 * max(features.precision, 1)
    seconds = 30 * wait_s
    if calls.shape.sets_deadlines:
        calls.set_briefly(*_PAIRS[0], round(seconds))
    elif features.lifetime:
        seconds = features.lifetime
    else:
        return _kept_if(is_sure and calls.ttl(_KEYS[0]) is None, calls)
    first: Any = calls.ttl(_KEYS[0])
    calls.timeline.wait(wait_s)
    second: Any = calls.ttl(_KEYS[0]) or 0
    # A deadline, or the time to live that a key was given, does not count down.
    counts_down = first is not None and second < first
    return _kept_if(counts_down and (is_sure or abs(first - seconds) <= wait_s / 2), calls)


def _incr(calls: Calls, is_sure: bool) -> Calls | None:
    name = calls.shape.methods["incr"]
    amounts = binding.match(getattr(calls.store, name), (), leading=2).leading[1:]
    if calls.shape.counter_type is not None:
        calls.set(_MISSING, "0", None)
    first = calls.incr(_MISSING, 2)
    total = calls.incr(_MISSING, 3)
    # Some stores have counters that are separate from their values.
    if total == first or calls.get(_MISSING) != str(total):
        return None
    is_sure = is_sure or not method_names.is_shared(name)
    is_sure = is_sure and not any(map(TIME_TO_LIVE.fits, amounts))
    return _kept_if(is_sure or total == 2 + 3, calls.changed(counter_type=None))


def _add(calls: Calls, is_sure: bool) -> Calls | None:
    written, refused = (calls.raw("add", key, "new", None) for key in (_MISSING, _KEYS[0]))
    has_written = calls.get(_MISSING) == "new"
    if not has_written or not (is_sure or calls.get(_KEYS[0]) == _VALUES[0]):
        return None
    adds_silently = written is None and refused is REJECTED
    if adds_silently or (written in (True, "OK") and refused in (False, None, REJECTED)):
        reporting = calls.shape.reporting | {"add"}
        return calls.changed(reporting=reporting, adds_silently=adds_silently)
    return calls


def _length(calls: Calls, is_sure: bool) -> Calls | None:
    before = calls.ask("length")
    calls.delete(_KEYS[0])
    after = calls.ask("length")
    return _kept_if((before, after) == (2, 1) or (is_sure and before != after), calls)


def _listing(operation: str, expected: list[Any]) -> Callable[[Calls, bool], Calls | None]:
    def sample(calls: Calls, is_sure: bool) -> Calls | None:
        # A store may list its keys with a prefix, or its values in a wrapper.
        listed = {*calls.ask(operation)}
        if is_sure:
            return _kept_if(bool(listed) and listed <= {*expected}, calls)
        return _kept_if(listed == {*expected}, calls)

    return sample


def _clear(calls: Calls, is_sure: bool) -> Calls | None:
    calls.ask("clear")
    if is_sure:
        return _kept_if(None in _read(calls), calls)
    return _kept_if(_read(calls) == [None, None] and _still_works(calls), calls)


def _sweep(calls: Calls, is_sure: bool) -> Calls | None:
    calls.ask("sweep")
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
    calls.ask("delete_many", _KEYS)
    return _kept_if(None in _read(calls), calls)


def _commit(calls: Calls, _is_sure: bool) -> Calls | None:
    calls.ask("commit")
    return calls


_SAMPLES: Final[Mapping[str, Callable[[Calls, bool], Calls | None]]] = {
    "expire": _expire,
    "ttl": _ttl,
    "incr": _incr,
    "add": _add,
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
