"""Further cases, which run only when they are named: `TARGET+FAULT`, a bug planted in a reference
that the target's state machine has to find."""

from __future__ import annotations

from typing import Any, cast

from fuzzfarm.reports.bench.choices.cases import ANY, Case
from fuzzfarm.targets.discovery.registry import Found, adapter, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.kinds import Machine
from fuzzfarm.targets.toolkit.references import load

SIGN = "+"
"""Sign between target and fault."""


def planted() -> tuple[Case, ...]:
    """A case for each fault that a target's machine has to find."""
    return tuple(
        Case(f"{name}{SIGN}{fault}", ANY, "", modules=_subject(found).instrument)
        for name, found in sorted(discover().found.items())
        if found.built_in and _machine(found) is not None
        for fault, about in found.target.faults.items()
        if not about.checks or _machine(found) in map(found.target.checks.get, about.checks)
    )


def planted_named(name: str) -> Case:
    """The case of that name; FarmError when there is none."""
    found = next((case for case in planted() if case.name == name), None)
    if found is None:
        raise FarmError(f"{name}: there is no such fault; `fuzz list TARGET` shows them")
    return found


def test_of_fault(case: Case, **terms: Any) -> Any:
    """The target's machine as a Hypothesis test, with the fault planted in this process."""
    from hypothesis import settings
    from hypothesis.stateful import get_state_machine_test

    target, _, fault = case.name.partition(SIGN)
    found = discover().found[target]
    check = _machine(found)
    assert check is not None
    faults.plant(fault)
    make = cast("Any", load(check.machine, target))
    machine = make(adapter(found, next(iter(found.target.subjects)))())
    chosen = settings(stateful_step_count=check.steps, **terms)
    return get_state_machine_test(machine, settings=chosen)


def _machine(found: Found) -> Machine | None:
    """The state machine among its checks."""
    checks = found.target.checks.values()
    return next((check for check in checks if isinstance(check, Machine)), None)


def _subject(found: Found) -> Any:
    return next(iter(found.target.subjects.values()))
