"""The adapter and the checks: call a function with generated arguments, and apply the oracles."""

from __future__ import annotations

import copy
import functools
import inspect
import pathlib
import random
import sys
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import mutating, preparation
from fuzzfarm.targets.frontends.pyfunction.callee import Arguments, Callee
from fuzzfarm.targets.frontends.pyfunction.contents import Content
from fuzzfarm.targets.frontends.pyfunction.function import Function
from fuzzfarm.targets.frontends.pyfunction.layout import FIELD
from fuzzfarm.targets.frontends.pyfunction.names import Name, resolve
from fuzzfarm.targets.frontends.pyfunction.option_errors import blamed, blaming
from fuzzfarm.targets.frontends.pyfunction.oracles import scaling
from fuzzfarm.targets.frontends.pyfunction.oracles.agreement import Agreement, Ask
from fuzzfarm.targets.frontends.pyfunction.oracles.round_trip import RoundTrip
from fuzzfarm.targets.frontends.pyfunction.oracles.scaling import (
    COMPARED_BYTES,
    LARGE_BYTES,
)
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.frontends.pyfunction.rejections import Rejections
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.frontends.pyfunction.source_code import Code, Writer
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import caveats, custom_coverage, remarks
from fuzzfarm.targets.toolkit.generation.fields import Field
from fuzzfarm.targets.toolkit.growth import Growth
from fuzzfarm.targets.toolkit.large_growth import Large, growth_of
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

NO_ARGUMENTS: Final = (
    "no valid arguments could be made from the type hints: fuzz a small function that builds them"
)


class Prepared:
    """The subject of all checks: a function with its oracles, or a class with its methods."""

    def __init__(self, settings: FunctionSettings) -> None:
        self.settings = settings
        self.name = Name(settings.module, settings.qualname)
        self.is_class = settings.methods
        """Whether the subject is meant for the check `methods`."""
        self.intercept_step: Callable[[Callee, Arguments, Rejections], None] | None = None
        """A function that receives the calls of the check `methods` instead of the class."""
        self.round_trip: RoundTrip | None = None
        self.agreement: Agreement | None = None
        if settings.inverse or settings.same_as:
            self._prepare_oracles(self.function)
        function = None if settings.is_package else resolve(self.name)[1]
        self._is_compiled = function is not None and not hasattr(
            inspect.unwrap(function), "__code__"
        )
        self.intercept: Callable[[Arguments, bool], None] | None = None
        """A function that receives the arguments instead of the function under test, and whether
        they are for a measurement of time.
        """
        self.adapt: Callable[[Function, bytes, Arguments | None], Arguments | None] | None = None
        """A function that replaces the arguments of a replayed input with the stored ones."""

    def mutate(self, data: bytes, max_size: int, rng: random.Random) -> bytes:
        """Return a mutation of `data` by the grammar of `--format`, of at most `max_size` bytes."""
        return mutating.of_format(self.settings.format, data, max_size, rng)

    def _prepare_oracles(self, function: Function) -> None:
        settings = self.settings
        if inverse := settings.inverse:
            with blaming("inverse", inverse, self.name.qualname):
                self.round_trip = RoundTrip(function, settings)
        if other := settings.same_as:
            with blaming("same-as", other, self.name.qualname):
                self.agreement = Agreement(settings, self._connect)

    def _connect(self, other: Name) -> Ask:
        # Few runs compare with another version.
        from fuzzfarm.targets.frontends.pyfunction.oracles.remote_counterpart import Remote

        return Remote(other, self.settings).answer

    @functools.cached_property
    def function(self) -> Function:
        """The function of the check `call`, and of the oracles."""
        return Function(self.name, self.settings)

    @functools.cached_property
    def calls(self) -> Calls:
        """The callables of the checks whose inputs are programs."""
        return Calls(self.settings, self)

    def run(self, arguments: Arguments) -> None:
        """Call the function. Raise its error if that is a bug, or Violation if an oracle fails."""
        if self.intercept is not None:
            self.intercept(arguments, False)
            return
        self._note(arguments, self.round_trip)
        has_oracle = self.round_trip is not None or self.agreement is not None
        given = _copied(arguments) if has_oracle else arguments
        outcome = self.function.outcome(given)
        if outcome.rejection is not None:
            remarks.reject(outcome.rejection)
        if self._is_compiled:  # it has no branches to count, so its outcomes guide the search
            custom_coverage.reach(*(outcome.rejection or [type(outcome.value).__name__])[:2])
        if self.agreement is not None:
            try:
                self.agreement.check(_copied(arguments), outcome, given)
            except FarmError as error:
                other = self.settings.same_as
                raise blamed(error, "same-as", other, self.name.qualname) from None
        if self.round_trip is not None and outcome.rejection is None:
            self.round_trip.check(arguments, outcome.value)

    def measure(self, way: Growth, fields: bytes) -> None:
        """Raise Violation if the time of the function grows too fast for this pattern."""
        plan, callee = self.function.plan, self.function.callee
        largest = plan.decode(way.at(LARGE_BYTES) + fields)
        if largest is None:
            return
        if self.intercept is not None:
            for size in COMPARED_BYTES if isinstance(way, Large) else (LARGE_BYTES,):
                self.intercept(plan.decode(way.at(size) + fields) or largest, True)
            return

        def run(data: bytes) -> None:
            try:
                callee.call(plan.decode(data + fields) or largest)
            except (Exception, SystemExit):  # only the time counts; ordinary inputs find errors
                return

        try:
            scaling.require_linear(run, way)
        except Violation:
            self._note(largest)
            raise

    def _note(self, arguments: Arguments, trip: RoundTrip | None = None) -> None:
        def source() -> Code:
            writer = Writer()
            call = writer.call(self.function.callee, arguments)
            if trip is not None:  # the failure may be that of the inverse
                file = trip.file and Code(f"{writer.name('io', trip.file_class.__name__)}()")
                call = writer.call(
                    trip.inverse, trip.inverse_arguments(arguments, Code(call), file)
                )
            return Code(writer.line(call))

        note("call", source)


def prepare(record: Mapping[str, Any]) -> Prepared:
    """Import the code that the settings name. Raise FarmError if that fails."""
    settings = FunctionSettings.of(record)
    _require_unshadowed(settings.module, settings.file)
    preparation.set_up(settings.project, settings.django, settings.conftests)
    return Prepared(settings)


def probe(subject: Prepared) -> None:
    """Find the form of input for the check `call`. Raise FarmError if the function takes none."""
    _ = subject.function.plan


def calls(subject: Prepared) -> Calls:
    """Return the subject of the checks whose inputs are programs."""
    return subject.calls


def fields(data: bytes, subject: Prepared, _execute: object) -> list[Field]:
    """Return the arguments that an input encodes."""
    return mutating.fields_of(data, subject.function.plan)


def check(data: bytes, subject: Prepared) -> None:
    """Call the function with the arguments that the input encodes (see `layout`)."""
    main, marker, fields = data.partition(FIELD)
    arguments = decoded = subject.function.plan.decode(data)
    if subject.adapt is not None:
        arguments = subject.adapt(subject.function, data, decoded)
    if (way := growth_of(main)) is not None:
        if arguments is not decoded:
            caveats.not_run("the function has other parameters now: restore them")
        subject.measure(way, marker + fields)
    elif arguments is None:
        remarks.untested(NO_ARGUMENTS)
    else:
        subject.run(arguments)


def _copied(arguments: Arguments) -> Arguments:
    """Return arguments that a call may change without affecting the next call."""
    try:
        return {
            key: it if type(it) is Content else copy.deepcopy(it) for key, it in arguments.items()
        }
    except (TypeError, copy.Error):  # such as a generator
        return arguments


def _require_unshadowed(module: str, file: str) -> None:
    top = module.partition(".")[0]
    loaded = getattr(sys.modules.get(top), "__file__", None) or ""
    is_taken = bool(file) and top in sys.modules and top in sys.stdlib_module_names
    if is_taken and not pathlib.Path(file).is_relative_to(pathlib.Path(loaded).parent):
        raise FarmError(f"{file} has the name of the standard library's {top}: rename it")
