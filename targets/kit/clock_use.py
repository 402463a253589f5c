"""Observes how the user's code reads the time, so that a test can replace exactly those clocks."""

from __future__ import annotations

import contextlib
import dataclasses
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.toolkit.world import surroundings

USUAL: Final = ("time", "monotonic")
_FUNCTIONS: Final = (*USUAL, "perf_counter", "time_ns", "monotonic_ns", "perf_counter_ns")
"""The functions of the module `time` that return a number."""


class Place(NamedTuple):
    """A global or a class attribute that holds the function of `time` with this name."""

    module: str
    attribute: str
    function: str


@dataclasses.dataclass(slots=True)
class ClockUse:
    """The clocks that some calls have read."""

    places: list[Place] = dataclasses.field(default_factory=list)
    parameters: dict[str, str] = dataclasses.field(default_factory=dict)
    """The parameters of the code whose default is a function of `time`, with its name."""
    reads_dates: bool = False
    """Whether it reads a clock such as `datetime.now`, which only a library can replace."""
    has_other_clock: bool = False
    """Whether it reads a function of `time` that it keeps elsewhere, such as in a default."""
    waits: set[str] = dataclasses.field(default_factory=set)
    """The standard functions besides `Condition.wait` that its threads need for their timers."""


def clock_parameters(function: Any) -> dict[str, str]:
    """Return the parameters whose default is a function of `time`, with that function's name."""
    try:
        parameters = signatures.signature(function).parameters.values()
    except (TypeError, ValueError):  # a compiled class may have no signature
        return {}
    return {
        parameter.name: name
        for parameter in parameters
        if (name := _function_in(parameter.default))
        and parameter.kind is not parameter.POSITIONAL_ONLY
    }


def _function_in(value: object) -> str:
    """Return the name of the function of `time` that a value is, or an empty string."""
    return next((name for name in _FUNCTIONS if value is getattr(time, name)), "")


def places_of(code: Code) -> list[Place]:
    """Return the functions of `time`, and the names that the code has bound to them."""
    found = [Place("time", name, name) for name in _FUNCTIONS]
    for module_name, module in [*sys.modules.items()]:
        if not code.is_own(module_name):
            continue
        for name, value in _members_of(module_name, module).items():
            unwrapped = value.__func__ if type(value) is staticmethod else value
            if function := _function_in(unwrapped):
                found.append(Place(module_name, name, function))
    return found


def _members_of(module_name: str, module: object) -> dict[str, Any]:
    """Return a module's globals, and the attributes of its own classes as `CLASS.NAME`."""
    members = dict(surroundings.namespace_of(module))
    for name, kind in [*members.items()]:
        if not issubclass(type(kind), type):  # `isinstance` would evaluate a lazy proxy
            continue
        attributes = surroundings.namespace_of(kind)
        if attributes.get("__module__") == module_name:
            members |= {f"{name}.{key}": value for key, value in attributes.items()}
    return members


def names_of_sleep(code: Code) -> list[str]:
    """Return `time.sleep`, and the dotted names that the code has bound to that function."""
    found = ["time.sleep"]
    for module_name, module in [*sys.modules.items()]:
        if code.is_own(module_name):
            members = surroundings.namespace_of(module).items()
            found += (f"{module_name}.{name}" for name, value in members if value is time.sleep)
    return found


@contextlib.contextmanager
def observing(code: Code) -> Iterator[tuple[ClockUse, type[Timeline]]]:
    """Yield a record of the clocks that are read, and the kind of timeline that fills it."""
    use = ClockUse(parameters=clock_parameters(code.owner or code.function))

    class Observed(Timeline):
        def time(self) -> float:
            _note_reading(use)
            return super().time()

        def monotonic(self) -> float:
            _note_reading(use)
            return super().monotonic()

        def __exit__(self, kind: type[BaseException] | None, *details: object) -> None:
            use.waits |= self.thread_waits
            super().__exit__(kind, *details)

    with contextlib.ExitStack() as cleanup:
        for place in places_of(code):
            owner: Any = sys.modules[place.module]
            kind, _, name = place.attribute.rpartition(".")
            owner = getattr(owner, kind) if kind else owner
            cleanup.callback(setattr, owner, name, vars(owner)[name])
            setattr(owner, name, _Spy(place, getattr(owner, name), use))
        yield use, Observed


@dataclasses.dataclass(frozen=True, slots=True)
class _Spy:
    """A clock that records that it was read through its place."""

    place: Place
    clock: Callable[[], float]
    use: ClockUse

    def __call__(self) -> float:
        if not _is_library(sys._getframe(1).f_globals) and self.place not in self.use.places:
            self.use.places.append(self.place)
        return self.clock()


def _note_reading(use: ClockUse) -> None:
    """Record a reading of the timeline that has come through no place."""
    frame: Any = sys._getframe(2)  # the caller of the timeline's method
    standard = None
    while frame.f_globals is vars(surroundings):
        standard = frame
        frame = frame.f_back
    is_through_spy = frame.f_globals is globals()
    if standard is None or is_through_spy or _is_library(frame.f_globals):
        return
    if getattr(standard.f_locals.get("self"), "__name__", "") in _FUNCTIONS:
        use.has_other_clock = True
    else:
        use.reads_dates = True


def _is_library(namespace: dict[str, Any]) -> bool:
    """Return whether a reader of the clock, such as `logging`, has no effect on the answers."""
    module = str(namespace.get("__name__"))
    return module.partition(".")[0] in sys.stdlib_module_names or module.startswith(
        ("fuzzfarm.harness.", "fuzzfarm.targets.toolkit.")
    )
