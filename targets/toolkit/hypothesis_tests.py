"""Turns `Property` and `Machine` checks into ordinary Hypothesis tests of one subject."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, cast

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.stored_choices import choices_from_bytes, choices_to_bytes
from fuzzfarm.targets.toolkit import awaiting
from fuzzfarm.targets.toolkit.kinds import Machine, Property
from fuzzfarm.targets.toolkit.references import load


def test_of(
    check: Property | Machine,
    subject: object,
    where: str,
    max_examples: int,
    machine: Any = None,  # noqa: PT028 - this function makes a test, and is none
) -> Any:
    """Return a Hypothesis test without parameters that runs the check against `subject`.

    `subject` is the object that an adapter returned. The test generates up to `max_examples`
    examples, does not shrink, and does not use Hypothesis's example database. Raise FarmError, with
    a message that begins with `where`, if the check's references cannot be loaded or its strategy
    or machine cannot be created. `machine` takes the place of the check's own class.
    """
    from hypothesis import HealthCheck, Phase, given, settings

    options: dict[str, Any] = {
        "database": None,
        "deadline": None,
        "max_examples": max_examples,
        "phases": (Phase.generate,),
        "suppress_health_check": list(HealthCheck),
    }
    if isinstance(check, Machine):
        from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection

        chosen = settings(stateful_step_count=check.steps, **options)
        return inspection.machine_test(machine or _machine(check, subject, where), chosen)
    strategy = cast("Callable[[], Any]", load(check.strategy, where))
    function = cast("Callable[[Any, Any], object]", load(check.check, where))
    run = awaiting.checking(function, f"{where}: {check.check}")

    @settings(**options)
    @given(_made(strategy, where, check.strategy))
    def test(value: Any) -> None:
        run(value, subject)

    cast("Any", test).hypothesis.inner_test.__doc__ = function.__doc__
    return test


def public_test_of(
    check: Property | Machine, subject: object, where: str, machine: Any = None
) -> Callable[[], None]:
    """Return a function that runs the check like `test_of`, with only Hypothesis's public API."""
    if isinstance(check, Property):
        return cast("Callable[[], None]", test_of(check, subject, where, max_examples=1))
    from hypothesis import settings
    from hypothesis.stateful import run_state_machine_as_test

    machine = machine or _machine(check, subject, where)
    chosen = settings(stateful_step_count=check.steps, database=None)
    return lambda: run_state_machine_as_test(machine, settings=chosen)


def machines_of(check: Property | Machine, subject: object, where: str) -> tuple[Any, Any]:
    """Return a check's machine class and its former one (see `revisions`). Either may be None."""
    if not isinstance(check, Machine):
        return None, None
    machine = _machine(check, subject, where)
    is_revised = check.machine.startswith("fuzzfarm.")  # a user's machine may have any attribute
    return machine, getattr(machine, "former", None) if is_revised else None


def _machine(check: Machine, subject: object, where: str) -> Any:
    make = cast("Callable[[Any], Any]", load(check.machine, where))
    machine = _made(lambda: awaiting.made(make(subject)), where, check.machine)
    _made(lambda: awaiting.await_steps(machine, where), where, check.machine)
    return machine


def strategy_of(reference: str, *arguments: object) -> Any:
    """Return the strategy of a `Fuzz` check. Raise FarmError if it cannot be created."""
    try:
        return load(reference)(*arguments)
    except FarmError:
        raise
    except Exception as error:  # the user gets one line instead of a traceback
        raise FarmError(
            f"the strategy {reference} raised {type(error).__name__}: {error}"
        ) from error


def pieces(data: bytes) -> list[bytes]:
    """Split a stored test case into its single choices, for the minimizer.

    The pieces concatenate to `data`. Data that is not a valid test case stays in one piece.
    """
    choices = choices_from_bytes(data)
    found = [choices_to_bytes((choice,)) for choice in choices or ()]
    return found if b"".join(found) == data else [data]


def _made(make: Callable[[], Any], where: str, reference: str) -> Any:
    try:
        return make()
    except FarmError:
        raise
    except Exception as error:  # the user gets one line instead of a traceback
        raise FarmError(f"{where}: {reference} raised {type(error).__name__}: {error}") from error
