"""Runs a program, and distinguishes deliberate rejections from bugs and broken properties."""

from __future__ import annotations

import contextlib
import functools
import inspect
import itertools
import operator
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction import callee, rejections
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.programs import inspection, properties, user_code
from fuzzfarm.targets.frontends.pyfunction.programs.operators import COPIERS, OPERATORS
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    APPLY,
    CALL,
    COPY,
    GET,
    INHERITED,
    METHOD,
    Program,
    Property,
    Step,
    uses_stand_in,
)
from fuzzfarm.targets.frontends.pyfunction.programs.values import Builder, SubclassError
from fuzzfarm.targets.frontends.pyfunction.rejections import Rejections
from fuzzfarm.targets.frontends.pyfunction.settings import TABLE, FunctionSettings
from fuzzfarm.targets.frontends.pyfunction.source_code import raised
from fuzzfarm.targets.support import call_labels
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.remarks import Rejection

MOST_ITEMS: Final = 200
"""The number of items that are taken from an iterator, which may be endless."""
MOST_COMPARED: Final = 2000
"""The length above which no property of a container is checked, as it may be a huge range."""
_PLAIN: Final = frozenset((type(None), bool, int, float, str, bytes, tuple, list, dict))

Oracle = Callable[[Sequence[Any]], None]
"""A function that takes the arguments, makes the call itself, and applies further checks."""


class Member(NamedTuple):
    """The callable of a step, as far as the rules for rejections need it."""

    name: Name
    function: Any
    owner: Any


def _laziness(result: object) -> str:
    """Return the way in which a result is completed, given that it is lazy."""
    if inspect.isawaitable(result):
        return callee.AWAITED
    return callee.STREAMED if isinstance(result, AsyncIterator) else callee.ITERATED


class Runner:
    """A runner of programs, which keeps the facts about the latest run."""

    def __init__(self, settings: FunctionSettings, oracles: Mapping[str, Oracle]) -> None:
        """Raise FarmError if the settings allow an exception class that does not exist."""
        self._settings, self._oracles = settings, oracles
        self.builder = Builder((*settings.own, settings.module))
        self._prefixes = tuple(f"{name}." for name in settings.own)
        self.rules = functools.cache(self._rules)
        """Return the rules for the errors of the callable with a name."""
        self.steps: Sequence[Step] = ()
        """The steps of the latest run, including those of its property."""
        self.results: list[Any] = []
        """The results of the steps that have returned."""
        self.rejection: Rejection | None = None
        self.error: BaseException | None = None
        """The error with which a step has rejected its input."""
        self.given: list[tuple[int | str, Any]] = []
        """The arguments of the latest step, with their indexes or keywords."""
        self.has_finished = False
        """Whether all steps have returned, and any property has held."""
        self.missing = ""
        """The reason why the program does not fit the code, if it uses a name that is gone."""
        self.lazy: dict[str, str] = {}
        self.program: Program | None = None
        self.has_obligation = False
        """Whether the latest run has come to the steps that its property requires to succeed."""
        self.forbidden: set[str] = set()
        """The names of the callables at which a program ends."""
        self.checks_properties = True

    def forget(self) -> None:
        """Forget the latest program, so that it is plain whether the next input is one."""
        self.program = None

    def current(self) -> Step | None:
        """Return the step that is running, or that has ended the latest run."""
        return next(iter(self.steps[len(self.results) :]), None)

    def run(self, program: Program) -> None:
        """Run the steps until one is rejected. Raise the error of a bug, or a Violation."""
        self.program, self.steps, self.results = program, program.steps, []
        self.rejection, self.error, self.missing = None, None, ""
        self.has_finished = self.has_obligation = False
        self.builder.user_code = None
        try:
            prop, false = program.prop, self._settings.false_properties
            if prop is None or not self.checks_properties or properties.label(prop) in false:
                self.has_finished = self._perform(program.steps)
            elif uses_stand_in(program):
                # An arbitrary callback or override neither supports nor breaks a property.
                self._perform(program.steps)
            else:
                check = call_labels.labelled(Runner._check, self._property_label(prop))
                self.has_finished = check(self, program.steps, prop)
        finally:
            self._close()

    def _perform(self, steps: Sequence[Step]) -> bool:
        """Run the steps that have no result yet, and return whether all of them return."""
        self.steps, results, build = steps, self.results, self.builder.build
        for step in steps[len(results) :]:
            if step.name in self.forbidden:
                return False
            try:
                arguments = [build(value, results) for value in step.arguments]
                keywords = {key: build(value, results) for key, value in step.keywords.items()}
                self.given = [*enumerate(arguments), *keywords.items()]
                function = self._function(step, arguments)
                label = self._label(step, function)
            except SubclassError as error:
                self.error = error.__cause__ or error
                self.rejection = rejections.rejection_of(self.error, rejections.RAISED)
                return False
            except Exception as error:  # a mutant need not be valid
                self.missing = str(error) if type(error) is LookupError else ""
                return False
            if step.name in self._oracles and step.kind != INHERITED:
                self._oracles[step.name](arguments)
                results.append(None)
            else:
                call_labels.labelled(Runner._call, label)(self, step, function, arguments, keywords)
            if self.rejection is not None:
                return False
        return True

    def _label(self, step: Step, function: Any) -> str:
        """Return the name of the compiled code that a step calls, or "" if it calls Python code."""
        if step.kind in (CALL, APPLY, INHERITED):
            return call_labels.of_callable(function)
        owner = type(self.given[0][1])
        if step.kind == COPY and (name := call_labels.of_callable(owner)):
            return f"{name}.{step.attribute}"
        return call_labels.of_member(owner, step.attribute)

    def _property_label(self, prop: Property) -> str:
        """Return the name for what a property does outside its steps, such as a comparison."""
        try:
            name = call_labels.of_callable(self.builder.resolve(prop.subject))
        except Exception:  # an import may raise anything, and the steps report that
            return ""
        return name and f"{name}({prop.kind})"

    def _function(self, step: Step, arguments: list[Any]) -> Any:
        """Return the function of a step, and adapt its arguments to that function."""
        if step.kind == CALL:
            return self.builder.resolve(step.name)
        attribute = step.attribute
        if arguments[0] is None:
            raise ValueError("an earlier step has returned no object")
        if step.kind == METHOD:
            if attribute in OPERATORS and hasattr(type(arguments[0]), attribute):
                return OPERATORS[attribute][0]
            return getattr(arguments.pop(0), attribute)
        if step.kind == COPY:
            return COPIERS[attribute].function
        if step.kind == APPLY:
            if not self.may_apply(arguments[0]):
                raise ValueError("an earlier step has returned no function of the package")
            return arguments.pop(0)
        if step.kind == INHERITED:
            subclass = arguments.pop(0)
            return getattr(subclass, attribute) if step.is_of_class else subclass
        arguments.insert(1, attribute)
        return getattr if step.kind == GET else setattr

    def may_apply(self, result: Any) -> bool:
        """Return whether a result may be called. A look-up can return any function at all."""
        while isinstance(result, functools.partial):
            result = result.func
        if not callable(result):
            return False
        if inspect.isroutine(result) or isinstance(result, type):
            module, qualname = result.__module__, getattr(result, "__qualname__", "")
        else:
            kind = user_code.lasting_type(result)
            module, qualname = kind.__module__, f"{kind.__qualname__}.__call__"
        if module == user_code.MODULE:
            return True
        is_forbidden = any(name.endswith(f":{qualname}") for name in self.forbidden)
        return f"{module}.".startswith(self._prefixes) and not is_forbidden

    def _call(self, step: Step, function: Any, arguments: list[Any], keywords: Any) -> None:
        if self.builder.user_code is not None:
            self.lazy.pop(step.name, None)  # it may have been lazy only with another callback
        try:
            result = function(*arguments, **keywords)
            if type(result) not in _PLAIN and not isinstance(function, type):
                result = self._completed(step, result)
        except (Exception, SystemExit) as error:  # everything else is raised again
            self.rejection = self._verdict(step, error)
            if self.rejection is None:
                raise
            self.error = error
        else:
            self.results.append(result)

    def _completed(self, step: Step, result: Any) -> Any:
        is_own = f"{user_code.lasting_type(result).__module__}.".startswith(self._prefixes)
        if is_own and step.attribute != "__iter__" and not inspect.isawaitable(result):
            return result  # a stream or a parser has methods for further steps
        try:
            laziness, result = callee.completed(result, MOST_ITEMS)
        except Exception:
            self.lazy[step.name] = _laziness(result)
            raise
        if laziness:
            self.lazy[step.name] = laziness
        return result

    def _verdict(self, step: Step, error: BaseException) -> Rejection | None:
        if isinstance(error, FarmError):
            return None
        if self.builder.user_code is not None and user_code.has_raised(error, self._prefixes):
            return rejections.rejection_of(error, rejections.DEPENDENCY)
        if not any(self.own_frames(error)) and not isinstance(error, SystemError):
            return rejections.rejection_of(error, rejections.NATIVE)
        if (
            type(error).__module__.startswith(rejections.TYPE_CHECKERS)
            and len({*self.own_frames(error)}) < 2
        ):
            return rejections.rejection_of(error, rejections.DEPENDENCY)  # of the caller's argument
        rules = self.rules(step.name)
        found = rules.verdict(error)
        if found is None and isinstance(error, rules.conventional):
            return rejections.rejection_of(error, rejections.DOCUMENTED)
        return found

    def own_frames(self, error: BaseException) -> Iterator[Any]:
        """Yield the frames of the code under test that an error has passed, outermost first."""
        frames = rejections.frames_of(error)
        return (
            frame
            for frame in frames
            if f"{frame.f_globals.get('__name__')}.".startswith(self._prefixes)
        )

    def _rules(self, name: str) -> Rejections:
        name = name.rstrip("()")  # a decorator documents the errors of its result
        module, _, qualname = name.partition(":")
        function = owner = None
        with contextlib.suppress(LookupError):  # an attribute may exist only in instances
            if "." in qualname:
                owner = self.builder.resolve(name.rpartition(".")[0])
            function = self.builder.resolve(name)
        member = Member(Name(module, qualname), function, owner)
        settings = self._settings
        allowed = [*settings.allow]
        for saved, *errors in settings.allowed_in:
            with contextlib.suppress(LookupError):  # it may be in another package
                thing = self.builder.resolve(saved)
                if thing is function or thing is owner:
                    allowed += errors
        return Rejections(member, settings.own, allowed, settings.only_allow)

    def _check(self, steps: Sequence[Step], prop: Property) -> bool:
        """Return whether a property applies and holds. Raise Violation if it is broken."""
        if not self._perform(steps[:-1]):
            return False
        try:
            claim = properties.claim_of(steps, prop)
        except properties.MISFITS:
            return False
        if not self._perform(claim.steps[: claim.strict_from]) or not self._fits(claim, prop):
            return False
        self.has_obligation = True
        if not self._perform(claim.steps):
            if self.rejection is None or self.rejection.rule == rejections.ALLOWED:
                return False
            key = f"rejects with {self.rejection.exception.rpartition('.')[2]}"
            raise _violation(prop, key, actual=raised(self.rejection))
        try:
            operands = [self.builder.build(operand, self.results) for operand in claim.operands]
            actual, expected = properties.evaluator(claim.sides)(*operands)
            is_equal = bool(actual == expected) or inspection.differ_only_by_nan(actual, expected)
        except Exception as error:
            if any(self.own_frames(error)):
                if (rejection := self._verdict(steps[-1], error)) is None:
                    raise
                if prop.kind in properties.ITERATING or rejection.rule == rejections.ALLOWED:
                    return False
            outcome = raised(rejections.rejection_of(error, rejections.RAISED))
            raise _violation(prop, f"raises {type(error).__name__}", actual=outcome) from None
        if not is_equal:
            actual, expected = inspection.contents(actual, expected)
            raise _violation(prop, "differs", expected=expected, actual=actual)
        return True

    def _fits(self, claim: properties.Claim, prop: Property) -> bool:
        if claim.instance is None:
            return True
        thing = self.results[claim.instance]
        try:
            is_huge = hasattr(thing, "__len__") and len(thing) > MOST_COMPARED
            if not is_huge and prop.kind in properties.ITERATING:
                is_huge = len(list(itertools.islice(thing, MOST_COMPARED + 1))) > MOST_COMPARED
            # An object that cannot be compared or printed at all says nothing about its copies.
            if (
                prop.kind in properties.OF_OBJECTS
                and prop.kind not in properties.ITERATING
                and not is_huge
            ):
                if prop.kind.endswith("text"):
                    str(thing)
                else:
                    bool(operator.eq(thing, thing))  # an array compares item by item
            return type(thing) is self.builder.resolve(prop.subject) and not is_huge
        except Exception:  # a program without the property reports such an error, if it is a bug
            return False

    def _close(self) -> None:
        """Leave the context managers, whose constructors may have changed global state."""
        for result in self.results[::-1]:
            if type(result) not in _PLAIN and hasattr(type(result), "__exit__"):
                with contextlib.suppress(Exception):
                    result.__exit__(None, None, None)


def _violation(prop: Property, how: str, **values: Any) -> Violation:
    label = properties.label(prop)
    text, key = f"it is not true that {properties.title(prop)}", f"{label} {how}"
    suffix = f", with {prop.cause}" if prop.cause else ""
    error = Violation(text + suffix, key=key + suffix, **values)
    advice = f'if it need not hold, set false-properties = ["{label}"] under [{TABLE}]'
    error.args = (f"{error}\n  the property {prop.evidence}\n  {advice}",)
    return error
