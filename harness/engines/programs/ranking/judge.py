"""Applies the rules to a program, by the standard of the run."""

from __future__ import annotations

import enum
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.programs.model.causes import features_of
from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownProgram, Place
from fuzzfarm.harness.engines.programs.model.learning import Learned, Properties
from fuzzfarm.harness.engines.programs.model.sites import ITERATOR, is_large
from fuzzfarm.harness.engines.programs.ranking import (
    call_doubts,
    error_doubts,
    evidence,
    program_doubts,
    value_doubts,
)
from fuzzfarm.harness.engines.programs.ranking.failed import DEEP, FailedStep
from fuzzfarm.harness.engines.programs.ranking.value_doubts import about, is_new_text
from fuzzfarm.harness.engines.programs.rules import MISTAKES, Effect, Reason, Rule, RuleVerdict
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    COPY,
    MAKE,
    METHOD,
    Program,
    Property,
    Step,
    tag_of,
    uses_stand_in,
)
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.toolkit.oracles import Hang, Violation

_MISCALLED: Final = re.compile(r"required \S+ argument|expected at most|takes .* argument")
_KEYWORD: Final = re.compile(r"multiple values|given by name|unexpected keyword argument '(\w*)'")
_MIXED: Final = re.compile(r"not supported between|unsupported operand|can only concatenate")
JUNK: Final = "some other text"
CONTROLS: Final = 3
"""The number of the tests' inputs that are tried in place of the one on which a reader fails."""
_LARGE_NUMBER: Final = re.compile(r"\d{5,}|\d[eE]\+?\d\d+")

Attempt = Callable[[Program], BaseException | None]
"""A function that runs a program, and returns its error unless that is a rejection."""


class Standard(enum.Enum):
    """The source of the knowledge that a failure is a bug."""

    NAMED = enum.auto()
    """The user has named the function or class."""
    CHANGE = enum.auto()
    """The base of a change shows how the package has behaved so far."""
    PACKAGE = enum.auto()
    """There is none, so a likely bug needs positive evidence."""


class Judge:
    """The rules of one worker, which compare a program with the tests."""

    def __init__(
        self, knowledge: Knowledge, learned: Properties, runner: Runner, standard: Standard
    ) -> None:
        self._knowledge, self._properties, self._runner = knowledge, learned, runner
        self.standard = standard
        self.offered: set[str] = set()
        """The keys of the callables that are for users, whether or not they are documented."""

    def of_failure(self, sample: KnownProgram, error: BaseException) -> RuleVerdict:
        """Return the verdict on the runner's latest failure, with which the sample ends."""
        sample = self._with_actual_class(sample)
        program, places = sample.program, [*self._knowledge.places(sample)]
        if isinstance(error, Hang | MemoryError | OverflowError) and is_large(program):
            return RuleVerdict.of(Rule.LARGE_SIZE.reason())
        verdict = RuleVerdict.of(*(value_doubts.of_value(place, error) for place in places))
        if isinstance(error, Violation) and program.prop is None:
            # An injection, or a check that the user has asked for, counts for any valid value.
            return self._by_standard(
                RuleVerdict.of(*verdict.having(Effect.REJECTION)), program, None
            )
        found = evidence.of_error(program, places, error)
        if not sample.has_finished:
            depth = len({frame.f_code for frame in self._runner.own_frames(error)})
            failed = FailedStep(
                self._knowledge.of(program.steps[-1]), error, program, places, depth
            )
            verdict = verdict.plus(*self._of_call(failed))
            found = evidence.of_call(failed, self._knowledge)
        verdict = verdict.plus(*self._of_use(sample, places, error))
        if program.prop is not None:
            learned = self._properties.learned.get(properties.label(program.prop))
            if learned is None or not learned.applies_after(program.steps[-1]):
                return RuleVerdict.of(Rule.NOT_SELECTED.reason())
            verdict = verdict.plus(
                doubts_of_restriction(program.prop, program.steps[-1], self._runner),
                doubts_of_property(program, learned),
            )
            if not isinstance(error, Hang | MemoryError):
                is_unreadable = self._runner.current() is not None
                found = found or evidence.of_property(
                    program, places, learned, is_unreadable=is_unreadable
                )
        return self._by_standard(verdict, program, found)

    def _with_actual_class(self, sample: KnownProgram) -> KnownProgram:
        """Return a sample whose failing method is named after the class of its object.

        A mutation or shrinking may have replaced the object, and the tests of the former class do
        not show which arguments are valid for this one.
        """
        program, step = sample.program, sample.program.steps[-1]
        if sample.has_finished or step.kind != METHOD:
            return sample
        kind = self._knowledge.kind_of(step.arguments[0], sample.kinds)
        owner = self._knowledge.of(step).member.owner
        if owner is None or owner in kind.__mro__:
            return sample
        for known in self._knowledge.of_class(kind):
            renamed = step._replace(name=known.member.name)
            if renamed.attribute == step.attribute:
                return KnownProgram(
                    program.with_step(len(program.steps) - 1, renamed), sample.kinds
                )
        return sample

    def _by_standard(
        self, verdict: RuleVerdict, program: Program, found: Reason | None
    ) -> RuleVerdict:
        if self.standard is not Standard.PACKAGE:
            return verdict
        doubts = [*program_doubts.of_program(program)]
        if found is None or (doubts and found.rule.effect is Effect.PROOF):
            found = Rule.NO_EVIDENCE.reason()
        return verdict.plus(*doubts, found)

    def _of_call(self, failed: FailedStep) -> Iterator[Reason]:
        yield from error_doubts.of_error(failed)
        if isinstance(failed.error, MISTAKES):
            yield from doubts_of_mistake(failed)
        if error_doubts.is_shared(self._runner, failed.error):
            yield Rule.SHARED_ERROR.reason()

    def _of_use(
        self, sample: KnownProgram, places: Sequence[Place], error: BaseException
    ) -> Iterator[Reason | None]:
        """Yield the doubts about the way in which a program uses the package."""
        program, knowledge = sample.program, self._knowledge
        if isinstance(error, Hang | MemoryError):
            for place in places:
                if type(place.value) is str and (number := _LARGE_NUMBER.search(place.value)):
                    yield value_doubts.extreme(number[0])
        for step in program.steps:
            if step.kind == COPY:  # only the base can show that the object supports this
                yield Rule.UNTESTED_OPERATION.reason(name=properties.short(step.name))
        if uses_stand_in(program):
            yield self._of_stand_in(error)
        if self.standard is not Standard.NAMED:
            yield from self._of_callables(program)
            if not isinstance(error, NameError):
                yield from call_doubts.of_bare_calls(sample, knowledge)
            yield from (value_doubts.of_novelty(place, program, knowledge) for place in places)
        if type(error).__name__ in knowledge.of(program.steps[-1]).unprepared:
            yield Rule.UNPREPARED.reason()

    def _of_stand_in(self, error: BaseException) -> Reason:
        """Return the doubt about a stand-in, whose results may have the wrong type or shape."""
        if self.standard is not Standard.CHANGE and isinstance(error, (*MISTAKES, ValueError)):
            return Rule.INVALID_ARGUMENT.reason()
        return Rule.CALLBACK.reason()

    def _of_callables(self, program: Program) -> Iterator[Reason | None]:
        for step in program.steps:
            if step.kind == COPY:
                continue
            known, is_offered = self._knowledge.of(step), step.key in self.offered
            yield call_doubts.of_callable(known, self._knowledge, is_offered=is_offered)

    def of_input(self, sample: KnownProgram) -> RuleVerdict:
        """Return the reasons for which no caller may run a program, whatever its outcome."""
        verdict = self.of_arguments(sample)
        if self.standard is Standard.NAMED:
            return verdict
        return verdict.plus(*self._of_callables(sample.program))

    def of_arguments(self, sample: KnownProgram) -> RuleVerdict:
        """Return the reasons for which no caller may pass a program's values."""
        places = self._knowledge.places(sample)
        return RuleVerdict.of(*(self._of_argument(place, sample.program) for place in places))

    def _of_argument(self, place: Place, program: Program) -> Reason | None:
        known = self._knowledge.of(program.steps[place.path[0]])
        # If no call returns any more, the types that have returned say nothing.
        error = TypeError() if known.returns else ValueError()
        if value_doubts.of_type(place, error):
            if tag_of(place.value) == MAKE and place.value[1] == ITERATOR:
                if value_doubts.has_hint(place):
                    return Rule.INVALID_ARGUMENT.reason()
                return value_doubts.about(Rule.NEW_TYPE, place)
            if place.site.kinds and not place.site.is_open:
                return Rule.INVALID_ARGUMENT.reason()
        return value_doubts.of_value(place, error)

    def after_controls(
        self, verdict: RuleVerdict, sample: KnownProgram, error: BaseException, attempt: Attempt
    ) -> RuleVerdict:
        """Return the verdict on a shrunk failure, after trying its program with other texts."""
        if sample.program.prop or isinstance(error, Hang | MemoryError | Violation):
            return verdict
        proofs = verdict.having(Effect.PROOF)
        if proofs and not self._works_with_tested_input(sample, attempt):
            others = (reason for reason in verdict.reasons if reason not in proofs)
            found = evidence.of_error(sample.program, (), error) or Rule.NO_EVIDENCE.reason()
            verdict = RuleVerdict.of(*others, found)
        return RuleVerdict.of(*verdict.reasons, self._of_other_text(sample, error, attempt))

    def _works_with_tested_input(self, sample: KnownProgram, attempt: Attempt) -> bool:
        """Return whether a reader's input is what makes the program fail."""
        changed = evidence.changed_input([*self._knowledge.places(sample)])
        if changed is None:
            return False
        if not changed.site.values:  # only a hint, or a call that has returned, shows the type
            return True
        controls = changed.site.values[:CONTROLS]
        return any(not attempt(sample.program.with_value(changed.path, text)) for text in controls)

    def _of_other_text(
        self, sample: KnownProgram, error: BaseException, attempt: Attempt
    ) -> Reason | None:
        """Return the doubt that follows from the way in which the call treats meaningless text.

        A function that accepts any text must accept the failing one, too.
        """
        program = sample.program
        for path, value, _, _ in filter(is_new_text, self._knowledge.places(sample)):
            program = program.with_value(path, [*value[:-1], JUNK] if tag_of(value) else JUNK)
        if program is sample.program:
            return None
        has_failed, rejection = attempt(program) is not None, self._runner.rejection
        if rejection is not None and rejection.rule in (rejections.DEPENDENCY, rejections.NATIVE):
            return Rule.UNCHECKED_INPUT.reason()
        kind = type(error)
        if has_failed and kind is KeyError and program.steps[-1].key not in self.offered:
            return Rule.UNCHECKED_INPUT.reason()
        if kind.__module__.startswith(rejections.TYPE_CHECKERS):
            return None
        is_usual = isinstance(error, ValueError | OverflowError) or kind.__module__ != "builtins"
        if is_usual and (has_failed or rejection is not None):
            return Rule.USUAL_ANSWER.reason(error=kind.__name__)
        return None


def doubts_of_mistake(failed: FailedStep) -> Iterator[Reason]:
    """Yield the doubts about a call that has raised one of `MISTAKES`."""
    if _is_miscalled(failed) or _lacks_usual_keyword(failed):
        yield Rule.OTHER_ARGUMENTS.reason(name=failed.step.attribute)
    words = set(re.findall(r"\w+", failed.message))
    blamed = [place for place in failed.places if place.kind.__name__ in words]
    kinds, steps = {place.kind for place in blamed}, {place.path[0] for place in blamed}
    if _MIXED.search(failed.message) and len(kinds) > 1 and len(steps) > 1:
        yield about(Rule.MIXED_TYPES, blamed[-1])
    for place in blamed:
        if _is_one_of_several_types(place, failed.depth):
            yield about(Rule.MIXED_TYPES, place)
        elif _is_new_for_callable(place, failed):
            yield about(Rule.NEW_TYPE, place)
    for place in failed.places:
        if place.site.is_unknown:
            yield about(Rule.UNKNOWN_TYPE, place)
    if _lacks_attribute(failed) or _follows_new_option(failed):
        yield Rule.OTHER_STATE.reason()


def _is_miscalled(failed: FailedStep) -> bool:
    """Return whether the call has passed its arguments on to a function that takes others."""
    signature = failed.known.signature
    is_passed_on = signature.rest or not signature.is_tested or failed.depth < DEEP
    if is_passed_on and _MISCALLED.search(failed.message):
        return True
    keyword = _KEYWORD.search(failed.message)
    if keyword is None:
        return False
    return keyword[1] is None or any(place.value == keyword[1] for place in failed.places)


def _tested_steps(failed: FailedStep) -> list[Step]:
    return [sample.program.steps[-1] for sample in failed.known.recorded]


def _lacks_usual_keyword(failed: FailedStep) -> bool:
    """Return whether None has caused the error, and the tests always add another keyword."""
    if "NoneType" not in failed.message:
        return False
    given = set(failed.step.keywords)
    for name in given:
        tested = [set(step.keywords) for step in _tested_steps(failed) if name in step.keywords]
        if tested and set.intersection(*tested) - given:
            return True
    return False


def _is_one_of_several_types(place: Place, depth: int) -> bool:
    """Return whether a parameter takes several types, of which not all need suit every call."""
    _, value, kind, site = place
    if value is None and site.default is not None:
        return True
    if site.members == [kind] or (kind in (str, bytes) and kind in site.members):
        return False
    if len(site.members) > 1 and value is not None:
        return True
    is_in_document = site.is_open and site.parent is not None and depth >= DEEP
    if is_in_document:
        return kind not in site.kinds
    return site.is_open or len(site.kinds) > 1


def _is_new_for_callable(place: Place, failed: FailedStep) -> bool:
    """Return whether only the tests of a related class pass an argument of this type."""
    tested = _tested_steps(failed)
    is_argument = place.path[:-1] == (len(failed.program.steps) - 1,)
    if not (tested and is_argument) or place.site.members == [place.kind]:
        return False
    forms = {(type(value), tag_of(value)) for step in tested for _, value in step.slots()}
    return (type(place.value), tag_of(place.value)) not in forms


def _lacks_attribute(failed: FailedStep) -> bool:
    """Return whether a method seems to need an attribute that another method sets."""
    owner = failed.known.member.owner
    if owner is None or not isinstance(failed.error, AttributeError):
        return False
    return not failed.known.recorded or (isinstance(failed.error.obj, owner) and failed.depth <= 1)


def _follows_new_option(failed: FailedStep) -> bool:
    """Return whether the tests make the call, but never on an object with these options."""
    tested = {
        feature for sample in failed.known.recorded for feature in features_of(sample.program)
    }
    earlier = features_of(Program(failed.program.steps[:-1]))
    return bool(tested) and any(feature.keyword and feature not in tested for feature in earlier)


def doubts_of_property(program: Program, learned: Learned) -> Reason | None:
    """Return the doubt that follows from the calls for which the property has held."""
    if learned.doubt:
        return learned.doubt.reason()
    new = [feature for feature in features_of(program) if feature not in learned.features]
    if _is_model(learned.candidate.prop):  # only an option may change the rules of a container
        if _has_two_spellings(program):  # many containers ignore the case of their keys
            return Rule.NEW_USE.reason(name=properties.short(program.steps[-1].name))
        new = [feature for feature in new if feature.keyword]
    elif learned.candidate.is_protocol:  # it holds in any state of a properly made object
        makers = {step.key for step in program.steps if step.kind == CALL}
        new = [feature for feature in new if not feature.keyword and feature.call in makers]
    if new:
        return Rule.NEW_USE.reason(name=properties.short(new[0].call))
    return None


def doubts_of_restriction(prop: Property, step: Step, runner: Runner) -> Reason | None:
    """Return a doubt if a container has just rejected on purpose what the standard one takes."""
    # Python's own complaint about a call means that the signatures differ.
    is_meant = runner.rejection is not None and runner.rejection.rule != rejections.NATIVE
    is_lookup = isinstance(runner.error, LookupError) or step.attribute in ("remove", "index")
    if _is_model(prop) and is_meant and not is_lookup:
        return Rule.RESTRICTED.reason(name=step.attribute)
    return None


def _has_two_spellings(program: Program) -> bool:
    texts = {value for _, value in program.values() if type(value) is str}
    return len({text.casefold() for text in texts}) < len(texts)


def _is_model(prop: Property) -> bool:
    return prop.kind in (properties.CONTENTS, properties.RESULT)
