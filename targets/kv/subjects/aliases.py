"""Finds a store's second method for an operation, such as `store[key]` in addition to `get`."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Iterator, Mapping, Sequence

from fuzzfarm.targets.kit import accidents, guesses
from fuzzfarm.targets.kit.binding import Binding
from fuzzfarm.targets.kit.guesses import Basis, Question
from fuzzfarm.targets.kit.sampling import Sampler
from fuzzfarm.targets.kv.checks.operation_table import TABLE
from fuzzfarm.targets.kv.interface import Trait
from fuzzfarm.targets.kv.subjects import method_names
from fuzzfarm.targets.kv.subjects.method_samples import MethodSamples
from fuzzfarm.targets.kv.subjects.shape import Calls, Shape
from fuzzfarm.targets.toolkit import calls as recorded
from fuzzfarm.targets.toolkit.calls import Call, Ending


def learn(sampler: Sampler, samples: MethodSamples) -> dict[str, str]:
    """Return the second method of each operation, unless it is a guess that a sample refutes."""
    code = sampler.code
    candidates = dict(_candidates(samples.calls))
    kept = {}
    all_work = True
    for operation, name in candidates.items():
        calls = samples.calls
        with recorded.recording() as made:
            works = _works(
                dataclasses.replace(calls, shape=applied(calls.shape, {operation: name}))
            )
        if works:
            kept[operation] = name
            continue
        all_work = False
        samples.renew()
        is_fixed = name.startswith("__") and not _has_other_meaning(calls, name, [*made])
        basis = guesses.basis_of(code, Trait.ALIASES, trait=Trait.ALIASES, is_fixed=is_fixed)
        if Trait.ALIASES in code.contract.lacks:
            continue
        if basis is not Basis.SHOWN and any(map(_is_unsupported, made)):
            samples.unsupported.add(name)
        elif basis is not Basis.GUESSED or any(
            accidents.is_accident_of_guess(code, call) for call in made
        ):
            kept[operation] = name
        else:
            samples.questions[name] = Question(
                f"is {name}() meant to agree with {calls.shape.methods[operation]}()?",
                samples.session([*made]),
                *(f'{key} = ["{Trait.ALIASES}"]' for key in ("provides", "lacks")),
            )
    if candidates and sampler.owes(Trait.ALIASES, is_observed=all_work):
        return candidates
    return kept


def _is_unsupported(call: Call) -> bool:
    return call.ending is Ending.REJECTION and not isinstance(call.value, KeyError)


def _has_other_meaning(calls: Calls, name: str, made: Sequence[Call]) -> bool:
    """Return whether an operator of a class that is no mapping is about something else.

    It may take an index, return an entry instead of its value, or iterate over pairs.
    """
    if isinstance(calls.store, Mapping):
        return False
    for call in made:
        if isinstance(call.value, TypeError | ValueError):
            return True
        is_result = call.ending is Ending.RESULT and call.value is not None
        if is_result and name == call.operation == "__getitem__":
            return not isinstance(call.value, str | bytes)
        if is_result and name == "__iter__" and call.function is list and call.value:
            return call.value != [calls.shape.key("sample")]
    return False


def applied(shape: Shape, aliases: Mapping[str, str]) -> Shape:
    """Return the shape that calls these methods. An operator has no result and no time to live."""
    bindings = dict(shape.bindings)
    if "set" in aliases:
        bindings["set"] = Binding()
    return dataclasses.replace(
        shape,
        methods={**shape.methods, **aliases},
        bindings=bindings,
        reporting=shape.reporting.difference(aliases),
    )


def _candidates(calls: Calls) -> Iterator[tuple[str, str]]:
    shape = calls.shape
    # A subclass of `dict` with its own `get` need not support the operators that it inherits.
    defined = method_names.own_names(calls.store)
    for operation, row in TABLE.items():
        if operation not in shape.methods or operation in shape.code.methods:
            continue
        for name in method_names.candidates(calls.store, operation, {}):
            if name in row.second_names and name in defined and name not in shape.methods.values():
                yield operation, name
                break


def _works(calls: Calls) -> bool:
    with contextlib.suppress(Exception):  # a method with another meaning can fail in any way
        calls.set("sample", "value", None)
        try:
            is_found = _shows(calls, "value")
        finally:
            calls.delete("sample")
        return is_found and _shows(calls, None)
    return False


def _shows(calls: Calls, value: str | None) -> bool:
    """Return whether all reads find the key of the sample with this value, or else miss it."""
    methods = calls.shape.methods
    if "contains" in methods and calls.ask("contains", "sample") != (value is not None):
        return False
    if "keys" in methods and calls.keys() != ([] if value is None else ["sample"]):
        return False
    return calls.get("sample") == value
