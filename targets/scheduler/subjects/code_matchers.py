"""Finds out with samples how the user's code answers whether a time matches an expression."""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import functools
import inspect
import itertools
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit import accidents, binding
from fuzzfarm.targets.kit.binding import Binding, Role
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.kit.sampling import MisfitError, Sampler
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.checks.operation_table import TABLE
from fuzzfarm.targets.scheduler.inputs.portable_expressions import RANGES
from fuzzfarm.targets.scheduler.interface import Features
from fuzzfarm.targets.scheduler.subjects.code_methods import ANY_JOB, ROLES, roles_of
from fuzzfarm.targets.scheduler.subjects.code_times import Form, bound, forms_for
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.toolkit import calls as recorded
from fuzzfarm.targets.toolkit.calls import Call, Ending

SHAPE: Final = "matcher("
"""The beginning of the name of each shape."""
_ON_THE_MINUTE: Final = ", only at second 0"
_FIELDS: Final = (
    Role("minute", r"min(ute)?s?"),
    Role("hour", r"h(ou)?rs?"),
    Role("day", r"days?|dom|days?_?of_?(the_)?month|m(onth)?_?days?"),
    Role("month", r"mon|months?(_?of_?(the_)?year)?"),
    Role("weekday", r"dow|days?_?of_?(the_)?week|w(eek)?_?days?"),
)
_NUMBERED: Final = ("minute", "hour", "day", "month")
"""The fields whose numbers mean the same in every dialect."""
_LEAST_FIELDS: Final = 2
"""The number of those that code must read rightly. A bug in the others is then a finding."""
_METHOD: Final = re.compile(
    r"__call__|__contains__|(?!_|run)\w*(match|due|test|check|contain|include|trigger)\w*"
    r"|(is|should)_\w+"
)
"""The names of the methods that get a sample. Others may run the job, or remove it."""
_OF_SCHEDULERS: Final = (*ANY_JOB, *TABLE["remove"].names, *TABLE["run_due"].names)
"""The methods of a class that was more likely meant as a scheduler."""
_ALWAYS: Final = "* * * * *"
_PLAIN_TIME: Final = datetime.datetime(2021, 7, 14, 12, 30, tzinfo=datetime.UTC)
_PLAIN_VALUES: Final = (3, 5)
"""Numbers that every field takes, and that `_PLAIN_TIME` does not have."""


@dataclasses.dataclass(frozen=True, slots=True)
class Matcher:
    """A way to ask the code: one call, or one that makes an object and one of its method."""

    code: Code
    first: Binding
    method: str = ""
    second: Binding = dataclasses.field(default_factory=Binding)
    awaits_method: bool = False
    form: Form = Form.NAIVE
    ignores_seconds: bool = True
    """Whether a time is due for its whole minute."""

    @property
    def name(self) -> str:
        """The name of the shape."""
        second = f".{self.method}({self.second})" if self.method else ""
        suffix = "" if self.ignores_seconds else _ON_THE_MINUTE
        return f"{SHAPE}{self.first}){second} with {self.form.value}{suffix}"

    def takes(self, role: str) -> bool:
        """Return whether a parameter of either call has this role."""
        return self.first.takes(role) or self.second.takes(role)

    def call_of(
        self, function: Any, roles: Binding, expression: str, moment: datetime.datetime
    ) -> functools.partial[Any]:
        """Return one of the two calls. A star is left out where it is the default."""
        values = {"expression": expression, "now": moment, "zone": str(moment.tzinfo)}
        for field, text in zip(RANGES, expression.split(" "), strict=False):
            found = roles.parameter(field)
            if found and (found.kind is found.POSITIONAL_ONLY or not text == found.default == "*"):
                values[field] = text
        return bound(function, roles, values, self.form)

    def answer(self, timeline: Timeline, expression: str, moment: datetime.datetime) -> Any:
        """Return the code's own answer. Each question goes to a new object."""
        code = self.code
        call = self.call_of(code.owner or code.function, self.first, expression, moment)
        result = code.call(call, time=timeline)
        if not self.method:
            return result
        call = self.call_of(getattr(result, self.method), self.second, expression, moment)
        return code.call(call, time=timeline)

    def is_due(self, timeline: Timeline, expression: str, moment: datetime.datetime) -> bool:
        """Return the answer. An expression that cannot be passed as five fields is never due."""
        return self.can_take(expression) and bool(self.answer(timeline, expression, moment))

    def can_take(self, expression: str) -> bool:
        """Return whether the code has a parameter for each part of an expression."""
        return self.takes("expression") or len(expression.split(" ")) == len(RANGES)

    def ask(self, expression: str, moment: datetime.datetime = _PLAIN_TIME) -> object:
        """Return the answer in a timeline of its own."""
        with Timeline(begin_s=moment.timestamp(), is_asynchronous=self.is_asynchronous) as timeline:
            return self.answer(timeline, expression, moment)

    def sample(self, expression: str, moment: datetime.datetime = _PLAIN_TIME) -> list[Call]:
        """Return the calls for one question. The last one has the answer or the exception."""
        with recorded.recording() as made, contextlib.suppress(Exception):
            self.ask(expression, moment)
        return [*made]

    @property
    def is_asynchronous(self) -> bool:
        """Whether a call has to be awaited."""
        return self.code.is_asynchronous or self.awaits_method


def fitting(sampler: Sampler, features: Features) -> Iterator[Matcher]:
    """Yield the way to ask the code. Raise MisfitError if there is none, but one came close."""
    code = sampler.code
    if isinstance(code, ProgramCode):
        return
    owed = code.contract.shape
    misses: list[list[Call]] = []
    wrong = None
    for guess in _guesses(code, features):
        made = guess.sample(_ALWAYS)
        truth = _truth(made)
        if truth is not None and (matcher := _confirmed(guess)):
            yield _with_seconds(matcher, owed)
            return
        is_owed = guess.name == owed.removesuffix(_ON_THE_MINUTE)
        if is_owed and truth is not None:
            wrong = guess
        elif is_owed or any(accidents.is_accident_of_guess(code, call) for call in made):
            sampler.attempt(functools.partial(guess.ask, _ALWAYS), shape=owed if is_owed else "")
        if made[-1].value is True:  # that answer is right, so show one that should differ
            made = guess.sample(_alone("minute", _PLAIN_VALUES[0]))
        if guess.method or isinstance(made[-1].value, bool) or inspect.isclass(code.function):
            misses.append(made)
    if wrong is not None:  # a bug must not look like a wrong shape
        yield _with_seconds(wrong, owed)
    elif misses and not any(hasattr(code.function, name) for name in _OF_SCHEDULERS):
        raise MisfitError(closest=max(misses, key=_closeness))


def _closeness(made: Sequence[Call]) -> tuple[bool, int, bool]:
    return isinstance(made[-1].value, bool), len(made), made[-1].ending is Ending.RESULT


def _guesses(code: Code, features: Features) -> Iterator[Matcher]:
    """Yield the ways to call the code that its signatures allow, in each form of a time."""
    zone = ("zone",) if features.zones else ()
    for guess in _ways(code, zone):
        for form in forms_for((guess.first, guess.second)):
            conveys_zone = form is Form.AWARE or (form.is_number and guess.takes("zone"))
            if conveys_zone or not features.zones:
                yield dataclasses.replace(guess, form=form)


def _ways(code: Code, zone: Sequence[str]) -> Iterator[Matcher]:
    maker = code.owner or code.function
    named = code.name.qualname.rpartition(".")[2] if code.is_method else ""
    if inspect.isclass(maker) and not (named or _methods_of(maker)):
        return
    for first in _bindings(maker, zone):
        direct = Matcher(code, _by_position(maker, first))
        yield direct
        plain = _without_optional_time(direct.first)
        made = Matcher(code, plain).sample(_ALWAYS)[-1]
        if made.ending is not Ending.RESULT:
            continue
        result: Any = made.value
        for name in [named] if named else _methods_of(type(result)):
            method = getattr(result, name)
            signed = result if name == "__call__" else method  # a wrapper has no signature
            second = _by_position(signed, _of_time(signed, zone))
            awaits = any(map(inspect.iscoroutinefunction, (signed, method)))
            if not second.unknown:
                making = plain if second.takes("now") else direct.first
                yield Matcher(code, making, name, second, awaits)
    for roles in _bindings(code.function, zone, skip=1) if named else ():
        second = _by_position(code.function, roles, skip=1)
        yield Matcher(code, Binding(), named, second, code.is_asynchronous)


def _methods_of(kind: type) -> list[str]:
    """Return the methods of an object that may answer the question."""
    routines = inspect.getmembers_static(kind, inspect.isroutine)
    names = [name for name, _ in routines if _METHOD.fullmatch(name)]
    if kind.__module__ in ("builtins", "datetime"):  # a text is no matcher, but a function may be
        return [name for name in names if name == "__call__"]
    return sorted(names, key=lambda name: name.startswith("_"))


def _of_time(method: Any, zone: Sequence[str]) -> Binding:
    """Return the parameters of a method. An optional one may default to the current time."""
    roles = roles_of(method, ("now",), zone)
    parameters = _parameters(method)
    if parameters and parameters[0].default is None and not roles.assigned:
        return Binding(assigned=(("now", parameters[0]),))
    return roles


def _without_optional_time(roles: Binding) -> Binding:
    """Leave a parameter such as `start` at its default, because it may bound the matches."""
    time = roles.parameter("now")
    if time is None or time.default is time.empty:
        return roles
    return Binding(assigned=tuple(pair for pair in roles.assigned if pair[0] != "now"))


def _parameters(function: Any, skip: int = 0) -> list[inspect.Parameter]:
    """Return the named parameters. A lone `*arguments` stands for the five fields."""
    try:
        found = [*signatures.signature(function).parameters.values()][skip:]
    except (TypeError, ValueError):  # a compiled function may have no signature
        return []
    if [each.kind for each in found] == [inspect.Parameter.VAR_POSITIONAL]:
        return [
            inspect.Parameter(f"_{name}_", inspect.Parameter.POSITIONAL_ONLY) for name in RANGES
        ]
    return [each for each in found if each.kind not in binding.VARIADIC]


def _by_position(function: Any, roles: Binding, skip: int = 0) -> Binding:
    """Return roles that pass a leading expression or time by position, as a person would."""
    assigned = [*roles.assigned]
    for index, parameter in enumerate(_parameters(function, skip)[: len(assigned)]):
        role, other = assigned[index]
        if other != parameter or role in RANGES or parameter.kind is parameter.KEYWORD_ONLY:
            break
        assigned[index] = (role, parameter.replace(kind=parameter.POSITIONAL_ONLY))
    return dataclasses.replace(roles, assigned=tuple(assigned))


def _bindings(function: Any, zone: Sequence[str], skip: int = 0) -> Iterator[Binding]:
    """Yield the ways to pass the expression, or its fields, and the time if that is wanted too."""
    others = [role for role in ROLES if role.name in ("now", *zone)]
    named = binding.match(function, [*_FIELDS, *others], ("now",), skip)
    if all(map(named.takes, RANGES)):
        yield named
        return
    usual = roles_of(function, ("expression", "now"), zone, skip=skip)
    swapped = roles_of(function, ("now", "expression"), zone, skip=skip)
    for roles in [usual] if swapped == usual else [usual, swapped]:
        if roles.takes("expression") and not roles.unknown:
            yield roles
    plain = _parameters(function, skip)
    if plain and not usual.assigned:
        yield Binding(assigned=(("expression", plain[0]),))
    # A name such as `date` may mean a field or the time, so both ends are tried for the time.
    for roles_in_order in ([*RANGES], [*RANGES, "now"], ["now", *RANGES]):
        if len(plain) >= len(roles_in_order):
            yield Binding(assigned=tuple(zip(roles_in_order, plain, strict=False)))


def _confirmed(guess: Matcher) -> Matcher | None:
    """Return the matcher if samples show its meaning, with the order of any unnamed fields."""
    assigned = (*guess.first.assigned, *guess.second.assigned)
    has_names = all(
        any(role.fits(parameter) for _, parameter in assigned) for role in _FIELDS
    ) or guess.takes("expression")
    if has_names:
        right = sum(_selects(guess, field, field) for field in _NUMBERED)
        return guess if right >= _LEAST_FIELDS else None
    pairs = itertools.product(RANGES, _NUMBERED)
    meanings = {position: field for position, field in pairs if _selects(guess, position, field)}
    if sorted(meanings.values()) != sorted(_NUMBERED):
        return None
    (left,) = RANGES.keys() - meanings.keys()
    week = (_PLAIN_TIME + datetime.timedelta(days=days) for days in range(7))
    if [_truth(guess.sample(_alone(left, 3), day)) for day in week].count(True) != 1:
        return None  # that parameter may take the second or the year
    meanings[left] = "weekday"
    first, second = (_renamed(roles, meanings) for roles in (guess.first, guess.second))
    return dataclasses.replace(guess, first=first, second=second)


def _renamed(roles: Binding, meanings: Mapping[str, str]) -> Binding:
    assigned = tuple((meanings.get(role, role), parameter) for role, parameter in roles.assigned)
    return dataclasses.replace(roles, assigned=assigned)


def _selects(matcher: Matcher, position: str, field: str) -> bool:
    """Return whether a number at one position of an expression selects that value of a field."""
    for value in _PLAIN_VALUES:
        expression = _alone(position, value)
        due = _PLAIN_TIME.replace(**{field: value})  # type: ignore[arg-type]  # not `tzinfo`
        if not _truth(matcher.sample(expression, due)):
            return False
        if _truth(matcher.sample(expression)) is not False:
            return False
    return True


def _with_seconds(matcher: Matcher, owed: str) -> Matcher:
    """Return a matcher that owes whole minutes, unless it has never promised them."""
    if matcher.name == owed:
        return matcher
    later = _PLAIN_TIME.replace(second=30)
    return dataclasses.replace(
        matcher, ignores_seconds=bool(_truth(matcher.sample(_ALWAYS, later)))
    )


def _alone(position: str, value: int) -> str:
    return " ".join(str(value) if field == position else "*" for field in RANGES)


def _truth(made: Sequence[Call]) -> bool | None:
    """Return the answer of a sample, or None if it is neither yes nor no."""
    answer = made[-1].value
    is_truth = answer is None or (isinstance(answer, int) and answer in (0, 1))
    return bool(answer) if is_truth else None
