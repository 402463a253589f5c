"""Gives unmodified code a virtual clock and seeded randomness.

Code often binds a clock when it is imported, as in `def __init__(self, clock=time.monotonic)`.
freezegun misses such a binding, and time-machine leaves the monotonic clock alone. `install`
therefore replaces the standard functions once, with ones that are real outside `simulated`.
"""

from __future__ import annotations

import contextlib
import ctypes
import datetime
import functools
import gc
import os
import random
import sys
import time
import types
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final, NamedTuple, Protocol

_REAL_CALLERS: Final = (
    "fuzzfarm.harness.",
    "fuzzfarm.targets.support.",
    "fuzzfarm.targets.toolkit.",
    "hypothesis.",
    "_pytest.",
    "coverage.",
    "asyncio.",
    "concurrent.",
    "multiprocessing.",
    "queue.",
    "selectors.",
    "socket.",
    "subprocess.",
    "threading.",
)
"""The modules that measure the test, or that would wait forever on a clock that stands still."""


class Clock(Protocol):
    """The clocks of the code that is running."""

    def time(self) -> float:
        """Return the seconds since 1970."""

    def monotonic(self) -> float:
        """Return seconds that never decrease."""


class Simulation(NamedTuple):
    """The surroundings of one test case."""

    clock: Clock
    entropy: random.Random
    sleep: Callable[[float], bool] | None
    """The function that lets virtual time pass, and returns whether it has done so."""


_simulations: Final[list[Simulation]] = []
"""The simulations that have begun. The last one applies."""


def current() -> Simulation | None:
    """Return the simulation that applies now, if there is one."""
    last = _simulations[-1:]  # another thread may end it between a test and an index
    return last[0] if last else None


def _simulation_of(caller: types.FrameType) -> Simulation | None:
    if not _simulations or f"{caller.f_globals.get('__name__')}.".startswith(_REAL_CALLERS):
        return None
    return current()


class _Replacement:
    """A standard function. Like the original, it does not become a method in a class."""

    def __init__(self, module: Any, name: str, virtual: Callable[..., object]) -> None:
        self.real = getattr(module, name)
        self._virtual = virtual
        self.__module__ = module.__name__
        self.__name__ = name
        setattr(module, name, self)

    def __call__(self, *arguments: object) -> Any:
        simulation = _simulation_of(sys._getframe(1))
        if simulation is None:
            return self.real(*arguments)
        return self._virtual(simulation, *arguments)

    def __reduce__(self) -> str:
        return self.__name__


def _broken_down(real: Callable[[float], object]) -> Callable[..., object]:
    return lambda now, seconds=None: real(now.clock.time() if seconds is None else seconds)


def _sleeping(real: Callable[[float], object]) -> Callable[..., None]:
    def sleep(now: Simulation, seconds: float) -> None:
        if now.sleep is None or not now.sleep(seconds):
            real(seconds)

    return sleep


@functools.cache
def _replacements() -> list[_Replacement]:
    """Replace the standard functions, and return the new ones."""
    _replace_methods_of_datetime()
    _seed_new_generators()
    clocks: dict[str, Callable[..., object]] = {
        "time": lambda now: now.clock.time(),
        "time_ns": lambda now: round(now.clock.time() * 1e6) * 1000,
        "gmtime": _broken_down(time.gmtime),
        "localtime": _broken_down(time.localtime),
        "sleep": _sleeping(time.sleep),
    }
    for name in ("monotonic", "perf_counter"):
        clocks[name] = lambda now: now.clock.monotonic()
        clocks[f"{name}_ns"] = lambda now: round(now.clock.monotonic() * 1e6) * 1000
    made = [_Replacement(time, name, virtual) for name, virtual in clocks.items()]
    for module, name in ((os, "urandom"), (random, "_urandom")):
        made.append(_Replacement(module, name, lambda now, size: now.entropy.randbytes(size)))
    return made


def _replace_methods_of_datetime() -> None:
    def now(cls: Any, tz: datetime.tzinfo | None = None) -> Any:
        return cls.fromtimestamp(_seconds_for(sys._getframe(1)), tz)

    def utcnow(cls: Any) -> Any:
        return cls.fromtimestamp(_seconds_for(sys._getframe(1)), datetime.UTC).replace(tzinfo=None)

    def today(cls: Any) -> Any:
        return cls.fromtimestamp(_seconds_for(sys._getframe(1)))

    for owner, method in (
        (datetime.datetime, now),
        (datetime.datetime, utcnow),
        (datetime.date, today),
    ):
        # A built-in class rejects `setattr`, and a subclass in its place would break pickle.
        gc.get_referents(owner.__dict__)[0][method.__name__] = classmethod(method)
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(owner))


def _seconds_for(caller: types.FrameType) -> float:
    simulation = _simulation_of(caller)
    if simulation is not None:
        return simulation.clock.time()
    seconds: float = getattr(time.time, "real", time.time)()
    return seconds


def _seed_new_generators() -> None:
    usual = random.Random.seed

    def seed(self: random.Random, a: Any = None, version: int = 2) -> None:
        if a is None and (simulation := current()):
            a = simulation.entropy.getrandbits(64)
        usual(self, a, version)

    random.Random.seed = seed  # type: ignore[method-assign]  # `Random()` offers no other hook


def install(packages: Iterable[str] = ()) -> None:
    """Replace the standard functions. Call this before importing the code under test.

    If `packages` were imported earlier, their globals and default arguments are updated too.
    """
    replacements = {id(replacement.real): replacement for replacement in _replacements()}
    prefixes = tuple(f"{package}." for package in packages)
    for name, module in list(sys.modules.items()):
        if f"{name}.".startswith(prefixes) and name not in sys.stdlib_module_names:
            _rebind(name, module, replacements)


def namespace_of(holder: object) -> Any:
    """Return the attributes of a module or a class, without running a lazy one's code."""
    if issubclass(type(holder), type):
        return type.__getattribute__(holder, "__dict__")
    try:
        return object.__getattribute__(holder, "__dict__")
    except AttributeError:  # `sys.modules` may hold any object
        return {}


def _rebind(module_name: str, module: object, replacements: dict[int, _Replacement]) -> None:
    def replaced(value: object) -> object:
        return replacements.get(id(value), value)

    namespace = namespace_of(module)
    members = list(namespace.items())
    for name, value in members:
        if id(value) in replacements:
            namespace[name] = replaced(value)
    for function in _functions_among([value for _, value in members], module_name):
        if function.__defaults__:
            function.__defaults__ = tuple(map(replaced, function.__defaults__))
        keywords = function.__kwdefaults__ or {}
        keywords.update({key: replaced(value) for key, value in keywords.items()})


def _functions_among(found: list[Any], module_name: str) -> Iterator[types.FunctionType]:
    """Yield a module's functions and methods, including those that a decorator hides."""
    seen = set()
    members = {id(value) for value in found}
    for value in found:
        # `isinstance` would read `__class__`, for which a lazy proxy loads its object.
        kind = type(value)
        if id(value) in seen:
            continue
        seen.add(id(value))
        if kind is types.FunctionType:
            if value.__module__ == module_name:
                yield value
            found += (*vars(value).values(), *gc.get_referents(*value.__closure__ or ()))
        elif issubclass(kind, type):
            if id(value) in members or namespace_of(value).get("__module__") == module_name:
                found += namespace_of(value).values()
        elif callable(value) or issubclass(kind, classmethod | functools.partialmethod):
            found += (*gc.get_referents(value), *namespace_of(value).values())


@contextlib.contextmanager
def simulated(
    clock: Clock, seed: int = 0, sleep: Callable[[float], bool] | None = None
) -> Iterator[None]:
    """Within this context, code reads `clock`, lives in UTC, and gets seeded random numbers.

    `time.sleep` takes real time, unless `sleep` returns True for it.
    """
    _replacements()
    state = random.getstate()
    simulation = Simulation(clock, random.Random(seed), sleep)
    random.seed(seed)
    _simulations.append(simulation)
    try:
        with _in_utc():
            yield
    finally:
        _simulations.remove(simulation)
        random.setstate(state)


@contextlib.contextmanager
def sleeping_with(sleep: Callable[[float], bool]) -> Iterator[None]:
    """Within this context, offer each `time.sleep` to a function before the current simulation."""
    usual = _simulations[-1]

    def either(seconds: float) -> bool:
        return sleep(seconds) or (usual.sleep is not None and usual.sleep(seconds))

    simulation = usual._replace(sleep=either)
    _simulations.append(simulation)
    try:
        yield
    finally:
        _simulations.remove(simulation)


@contextlib.contextmanager
def _in_utc() -> Iterator[None]:
    if not (time.timezone or time.daylight):
        yield
        return
    zone = os.environ.get("TZ")
    os.environ["TZ"] = "UTC"
    time.tzset()
    try:
        yield
    finally:
        if zone is None:
            del os.environ["TZ"]
        else:
            os.environ["TZ"] = zone
        time.tzset()
