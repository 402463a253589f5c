"""The calls of one test case as a kit's check sees them, and the outcomes that they owe."""

from __future__ import annotations

import abc
import copy
import dataclasses
import functools
import importlib
import pathlib
from collections.abc import Callable, Collection, Mapping, Sequence
from types import CodeType
from typing import Any, Final

from fuzzfarm.targets.toolkit import calls, scripts
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Holds, Owed, Rejects, in_words
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.rules import Rule

RESULT: Final = "result"
"""The variable that the condition of `Holds` is about."""
_IMMUTABLE: Final = (str, bytes, int, float, bool, type(None), pathlib.PurePath)


@dataclasses.dataclass(frozen=True)
class Demand(Owed, abc.ABC):
    """An owed outcome that judges a result by itself."""

    @abc.abstractmethod
    def is_met_by(self, result: Any) -> bool:
        """Return whether a result is right. None stands for a rejection too."""

    def detail(self, call: Call) -> str:
        """Describe a call with a wrong result on one line."""
        return str(call)


@dataclasses.dataclass(frozen=True)
class Equals(Demand):
    """A certain value, or the result of another `Call`. A tuple and a list count as equal."""

    value: object

    @property
    def is_exact(self) -> bool:
        """Whether the kit knows the value, so that having it shows that the code does the task."""
        return self.value is not None and not isinstance(self.value, Call)

    def is_met_by(self, result: Any) -> bool:
        """Return whether a result is the value."""
        expected = self.value.result if isinstance(self.value, Call) else self.value
        return bool(result == expected or _plain(result) == _plain(expected))

    def answer(self) -> str:
        """Return the value."""
        if isinstance(self.value, Call):
            return "the same result for both calls"
        return in_words(self.value)


def _plain(value: object) -> object:
    """Return a value with the containers that every language has."""
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    if isinstance(value, Mapping):
        return {key: _plain(item) for key, item in value.items()}
    return value


@dataclasses.dataclass(eq=False, slots=True)
class Call:
    """One call of the code under test."""

    operation: str
    arguments: tuple[Any, ...]
    time_ms: int
    """The virtual milliseconds between the creation of the object and this call."""
    case: Case
    step: int
    """The number of the step in a history, from 1."""
    result: Any = None
    """The result, which is None if the code has rejected the arguments."""
    error: BaseException | None = None
    is_made: bool = True
    """Whether the call was made, and did not depend on the result of a rejected one."""

    def owes(self, rule: Rule, outcome: Owed, symptom: str = "") -> None:
        """Report a crash unless the call has this outcome, or the rule's feature is not declared.

        `symptom` names the failure in the title and the crash ID, so it must not quote the input.
        """
        if not self.case.judges(rule) or not self.is_made:
            return
        other = outcome.value if isinstance(outcome, Equals) else None
        if isinstance(other, Call) and other.result is None:
            return
        with rule:
            if not self._has(outcome):
                raise self._violation(rule, outcome, symptom)
        if isinstance(outcome, Equals) and outcome.is_exact and self.result is not None:
            self.case.has_right_answer = True

    def _has(self, outcome: Owed) -> bool:
        if isinstance(outcome, Rejects):
            return self.result is None
        if self.result is None and outcome.may_reject:
            return True
        if isinstance(outcome, Demand):
            is_met = outcome.is_met_by(self.result)
            return is_met and not (isinstance(outcome, Equals) and self.error)
        if isinstance(outcome, Holds):
            return self.error is None and _holds(outcome.condition, self.result)
        raise TypeError(f"{outcome!r} is no outcome: use Equals(VALUE), Rejects() or Holds(TEXT)")

    def _violation(self, rule: Rule, outcome: Owed, symptom: str) -> Violation:
        if isinstance(outcome, Holds) and not outcome.wording:
            outcome = dataclasses.replace(outcome, wording=f"`{outcome.condition}`")
        key = None
        if not symptom:
            what = "the result" if self.error is None else "a rejection"
            of_method = f" of {self.operation}" if self.step else ""
            symptom = f"{what}{of_method} breaks the promise {rule.name}"
            key = f"{what}{of_method} breaks the rule {rule.name}"
            if self.case.check:
                key = f"{self.case.check}: {key}"
        detail = outcome.detail(self) if isinstance(outcome, Demand) else str(self)
        return Violation(symptom, detail, key=key, check=self.case.check, owed=outcome, facts=self)

    def __repr__(self) -> str:
        """Return the call and its outcome on one line."""
        return self.record().brief()

    def record(self) -> calls.Call:
        """Return the call in the form that all targets use."""
        time_s = self.time_ms / 1000 if self.time_ms else None
        record = calls.Call(self.operation, values_of(self.arguments), {}, time_s)
        if self.error is None:
            return record.ended(Ending.RESULT, self.result)
        if isinstance(self.error, RejectionError):
            return record.ended(Ending.REJECTION, self.error.error)
        return record.ended(Ending.EXCEPTION, self.error)


def values_of(arguments: Sequence[object]) -> tuple[object, ...]:
    """Return some arguments with each `Call` replaced by its result."""
    return tuple(value.result if isinstance(value, Call) else value for value in arguments)


def _holds(condition: str, result: object) -> bool:
    code, modules = _compiled(condition)
    try:
        return bool(eval(code, {**modules, RESULT: result}))  # the kit's author has written it
    except NameError:
        raise
    except Exception:  # the result has another type, and the exported test fails likewise
        return False


@functools.lru_cache(maxsize=256)
def _compiled(condition: str) -> tuple[CodeType, dict[str, object]]:
    names = scripts.standard_modules([condition])
    modules: dict[str, object] = {name: importlib.import_module(name) for name in names}
    return compile(condition, "<condition>", "eval"), modules


@dataclasses.dataclass(slots=True)
class Case:
    """The calls that one check has made for one input."""

    check: str
    declared: Collection[str] | None
    """The features that switch rules on, or None if no rule is to be judged."""
    rules: Collection[Rule] | None = None
    """The rules that the kit lists, if its check may use no others."""
    calls: list[Call] = dataclasses.field(default_factory=list)
    steps: int = 0
    """The number of steps of a history that have begun."""
    is_unanswered: bool = False
    """Whether the last call is running, or has raised an exception that is no rejection."""
    has_right_answer: bool = False
    """Whether some result was exactly the value that it owed."""
    asked: set[str] = dataclasses.field(default_factory=set)
    """The names of the rules that the check has asked for."""

    def judges(self, rule: Rule) -> bool:
        """Return whether a rule applies. Raise ValueError if nothing could ever switch it on."""
        if rule.needs and self.rules is not None and rule not in self.rules:
            raise ValueError(f"the rule {rule.name} is missing from `rules`")
        self.asked.add(rule.name)
        return self.declared is not None and all(name in self.declared for name in rule.needs)

    def call(
        self,
        operation: str,
        arguments: tuple[object, ...],
        perform: Callable[..., object],
        time_ms: int = 0,
    ) -> Call:
        """Pass some arguments to `perform`, and return the record. Raise what is no rejection."""
        call = Call(operation, arguments, time_ms, self, self.steps)
        if any(isinstance(value, Call) and value.result is None for value in arguments):
            call.is_made = False
            return call
        self.calls.append(call)  # a finding needs the call that never returns
        given = [*map(_copied, values_of(arguments))]
        self.is_unanswered = True
        try:
            call.result = perform(*given)
        except RejectionError as rejection:
            call.error = rejection
        except Exception as error:
            call.error = error
            raise
        self.is_unanswered = False
        return call


def _copied(value: object) -> object:
    """Return a value that the code may change, although the check still needs it."""
    return value if isinstance(value, _IMMUTABLE) else copy.deepcopy(value)
