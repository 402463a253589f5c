"""Finds the public methods of a class, and the arguments with which each of them can be called."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import functools
import inspect
import itertools
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from hypothesis import strategies as st

from fuzzfarm.targets.frontends.pyfunction import probing
from fuzzfarm.targets.frontends.pyfunction.callee import Arguments, Callee, Parameter
from fuzzfarm.targets.frontends.pyfunction.definitions import is_step
from fuzzfarm.targets.frontends.pyfunction.function import rejections_of
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.old_inputs import guessing
from fuzzfarm.targets.frontends.pyfunction.old_inputs.guessing import DEFAULT, Kind
from fuzzfarm.targets.frontends.pyfunction.rejections import DOCUMENTED, Rejections, rejection_of
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import cpu_time, remarks

MAX_TRIALS: Final = 60
"""The number of combinations of types that are tried for the parameters of one method."""
_WAITING: Final = re.compile(r"(^|_)(wait|sleep|serve|listen|acquire|forever|mainloop)(_|$)")
"""The names of methods that are meant to block."""


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class Method:
    """A method, a property or the constructor, with a strategy for its arguments."""

    callee: Callee
    rejections: Rejections
    arguments: st.SearchStrategy[Arguments]
    is_guessed: bool = False
    """Whether the type of an argument is a guess."""

    @property
    def conventional(self) -> tuple[type[Exception], ...]:
        """The errors with which methods of this name report a missing item in built-in types."""
        return self.rejections.conventional

    def verdict(self, error: BaseException) -> remarks.Rejection | None:
        """Return the rejection that an error amounts to, or None if it is a bug."""
        found = self.rejections.verdict(error)
        if found is None and isinstance(error, self.conventional):
            return rejection_of(error, DOCUMENTED)
        return found


class Methods:
    """The constructor of a class, and the methods and properties that can be fuzzed."""

    def __init__(self, name: Name, settings: FunctionSettings) -> None:
        """Import and probe the class. Raise FarmError if it cannot be fuzzed."""
        self._settings = settings
        maker = Callee(name)
        if not isinstance(maker.function, type):
            raise FarmError(f"{name} is not a class: fuzz it with `fuzz run {name}`")
        self._maker = maker
        self._made_with = _samples(maker, self._kinds(maker))
        self.constructor = self._method(maker)
        self.methods = list(self._methods(maker.function))
        if not self.methods:
            raise FarmError(
                f"{name} has no public method for which arguments can be generated: add type "
                f"hints, or fuzz a single method as {name}.METHOD"
            )

    def _methods(self, owner: type) -> Iterator[Method]:
        packages = tuple(f"{it}." for it in self.constructor.rejections.packages)
        for name in filter(is_step, dir(owner)):
            definer = next((it for it in owner.__mro__ if name in vars(it)), object)
            if not f"{definer.__module__}.".startswith(packages):
                continue
            callee = self._callee(name, vars(definer)[name])
            if callee is None:
                continue
            if _WAITING.search(name):
                remarks.leave_out(name)
                continue
            try:
                yield self._method(callee)
            except FarmError:
                remarks.leave_out(name)

    def _callee(self, name: str, member: object) -> Callee | None:
        if isinstance(member, property | functools.cached_property):
            return self._maker.of_property(name, getattr(member, "fget", None) or member)
        if not inspect.isroutine(member) or not callable(getattr(self._maker.function, name)):
            return None
        whole = self._maker.name
        callee = Callee(dataclasses.replace(whole, qualname=f"{whole.qualname}.{name}"))
        callee.parameters = [it for it in callee.parameters if not it.of_constructor]
        return None if callee.owner is None else callee

    def _method(self, callee: Callee) -> Method:
        """Return a method with its strategy. Raise FarmError if a parameter has none."""
        kinds, drawn = self._kinds(callee), {}
        for parameter in callee.parameters:
            if parameter in kinds:
                drawn[parameter] = kinds[parameter].strategy
            elif parameter.is_required:
                drawn[parameter] = guessing.of_required(parameter)
            elif (strategy := guessing.of_optional(parameter)) is not None:
                drawn[parameter] = strategy
        arguments = st.tuples(*drawn.values()).map(functools.partial(_given, tuple(drawn)))
        return Method(callee, rejections_of(callee, self._settings), arguments, bool(kinds))

    def _kinds(self, callee: Callee) -> dict[Parameter, Kind]:
        """Return the first types for the parameters without hints that cause no type error."""
        guessed = [it for it in callee.parameters if guessing.is_guessed(it)]
        if not guessed:
            return {}
        ranked = itertools.product(*(enumerate(guessing.kinds(it)) for it in guessed[:4]))
        for trial in sorted(ranked, key=lambda it: sum(rank for rank, _ in it))[:MAX_TRIALS]:
            kinds = dict.fromkeys(guessed, guessing.NUMBER)
            kinds.update(zip(guessed, (kind for _, kind in trial), strict=False))
            if self._fits(callee, _samples(callee, kinds)):
                return kinds
        raise FarmError(
            f"every call of {callee.name} fails with a type error: add type hints to its "
            "parameters, or fuzz a small subclass whose constructor builds the arguments"
        )

    def _fits(self, callee: Callee, arguments: Arguments) -> bool:
        errors: list[BaseException] = []

        def run(_: bytes) -> None:
            with contextlib.suppress(Exception, SystemExit):  # without an instance, any type fits
                instance = None if callee is self._maker else self._maker.make(self._made_with)
                try:
                    given = {key: copy.copy(value) for key, value in arguments.items()}
                    callee.make(given) if instance is None else callee.call_on(instance, given)
                except Exception as error:  # fuzzing finds a real bug again, and reports it
                    errors.append(error)

        cpu_time.timed(run, b"")
        return not any(map(probing.is_mistake, errors))


def _samples(callee: Callee, kinds: Mapping[Parameter, Kind]) -> Arguments:
    required = [it for it in callee.parameters if it.is_required]
    values = [kinds[it].sample if it in kinds else guessing.sample(it) for it in required]
    return _given(tuple(required), tuple(values))


def _given(parameters: tuple[Parameter, ...], values: tuple[Any, ...]) -> Arguments:
    return {key: it for key, it in zip(parameters, values, strict=True) if it is not DEFAULT}
