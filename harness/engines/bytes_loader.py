"""Loads a check that is a function `check(data, subject)`, with its mutator."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable
from typing import cast

from fuzzfarm.harness.workers.loading import Loaded, LoadRequest
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import awaiting, claims, mutator_errors, scenario
from fuzzfarm.targets.toolkit.kinds import Fuzz, Schedules, Suite, Wire
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import DECLARED, Rule

_FUNCTION_CHECK = "fuzzfarm.targets.frontends.pyfunction.calling:check"


def load_function(loaded: Loaded, request: LoadRequest) -> Loaded:
    """Add the check's function and mutator. Raise FarmError if one cannot be loaded."""
    reference = cast("Fuzz | Schedules | Suite | Wire", loaded.check).check
    where = f"{request.where}: {reference}"
    run = load(reference, request.where)
    _must_take_two(run, where)
    run = awaiting.checking(run, where)
    if isinstance(loaded.check, Suite):
        run = scenario.selecting(run)
    if prepare := getattr(loaded.check, "prepare", None):
        load(prepare)(loaded.adapter)
    if reference == _FUNCTION_CHECK and not request.instrumented:
        from fuzzfarm.harness.engines import stored_arguments  # no other check needs its imports

        loaded.adapter.adapt = stored_arguments.adapted
    if loaded.subject.kit and not request.instrumented:
        from fuzzfarm.harness.engines import stored_kit_inputs  # no other check needs its imports

        run = stored_kit_inputs.on_stored_values(run, load(loaded.subject.kit).inputs)
    mutate = load(loaded.inputs.mutate) if loaded.inputs.mutate else None
    if mutate is not None and mutate in vars(type(loaded.adapter)).values():
        mutate = functools.partial(mutate, loaded.adapter)  # a method of the subject
    if mutate is not None and mutator_errors.is_ours(loaded.inputs.mutate or ""):
        mutate = mutator_errors.forgiving(mutate)
    if loaded.subject.of_target:
        run = _with_claims(run, loaded)
    return dataclasses.replace(loaded, run=run, mutate=mutate)


def _with_claims(check: Callable[..., object], loaded: Loaded) -> Callable[..., object]:
    def run(data: bytes, subject: object) -> object:
        if not data.startswith(claims.START):
            return check(data, subject)
        try:
            return check(*loaded.opened(data))
        except Violation as violation:
            rule = violation.broken
            if isinstance(rule, Rule) and rule.source == DECLARED:
                violation.broken = dataclasses.replace(rule, source="the base of the change")
            raise

    return run


def _must_take_two(run: Callable[..., object], where: str) -> None:
    """Raise FarmError unless the function can be called with an input and a subject."""
    try:
        signature = signatures.signature(run)
    except (TypeError, ValueError):  # a function in C may have no signature
        return
    try:
        signature.bind(b"", None)
    except TypeError as error:
        raise FarmError(
            f"{where} takes {signature}, but a check must take (data, subject)"
        ) from error
