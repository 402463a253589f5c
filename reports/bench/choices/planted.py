"""Extra cases named `TARGET+FAULT`, which run only when they are selected explicitly.

Each case injects a bug into a target's reference, and the target's state machine must find it.
"""

from __future__ import annotations

from typing import Any, cast

from fuzzfarm.reports.bench.choices.cases import ANY, Case
from fuzzfarm.targets.discovery.registry import Found, adapter, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.kinds import Machine
from fuzzfarm.targets.toolkit.references import load

SIGN = "+"
"""The separator between the target and the injected bug in a case's name."""


def planted() -> tuple[Case, ...]:
    """Return a case for each injected bug that a built-in target's state machine must find."""
    return tuple(
        Case(f"{name}{SIGN}{fault}", ANY, "", modules=_subject(found).instrument)
        for name, found in sorted(discover().found.items())
        if found.built_in and _machine(found) is not None
        for fault, about in found.target.faults.items()
        if not about.checks or _machine(found) in map(found.target.checks.get, about.checks)
    )


def planted_named(name: str) -> Case:
    """Return the case with this name. Raise FarmError if there is no such case."""
    found = next((case for case in planted() if case.name == name), None)
    if found is None:
        raise FarmError(f"{name}: there is no such injected bug; `fuzz list TARGET` lists them")
    return found


def test_of_fault(case: Case, **terms: Any) -> Any:
    """Inject the case's bug in this process, and return the state machine as a Hypothesis test."""
    from hypothesis import settings

    from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection

    target, _, fault = case.name.partition(SIGN)
    found = discover().found[target]
    check = _machine(found)
    assert check is not None
    faults.plant(fault)
    make = cast("Any", load(check.machine, target))
    machine = make(adapter(found, next(iter(found.target.subjects)))())
    chosen = settings(stateful_step_count=check.steps, **terms)
    return inspection.machine_test(machine, settings=chosen)


def _machine(found: Found) -> Machine | None:
    """Return the target's first state machine check, or None if it has none."""
    checks = found.target.checks.values()
    return next((check for check in checks if isinstance(check, Machine)), None)


def _subject(found: Found) -> Any:
    return next(iter(found.target.subjects.values()))
