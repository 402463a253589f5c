"""The parts that a kit for a function and a kit for an object have in common."""

from __future__ import annotations

import abc
import dataclasses
import functools
import inspect
import pathlib
import traceback
import types
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final

from fuzzfarm.targets.kit import program_code, sampling
from fuzzfarm.targets.kit.api import mistakes
from fuzzfarm.targets.kit.api.inputs import MOST_COMPARED_BYTES, Inputs, Texts
from fuzzfarm.targets.kit.api.judging import Call, Case, Equals
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.comparing import Comparison, Step
from fuzzfarm.targets.kit.sampling import MisfitError, Sampler
from fuzzfarm.targets.kit.trials import Trial, Trials
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import attempts, drawing, features
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation
from fuzzfarm.targets.toolkit.kinds import CODE, Declaration, Fuzz, Target, kit_subject
from fuzzfarm.targets.toolkit.oracles import Hang, Violation
from fuzzfarm.targets.toolkit.program import settings as program_settings
from fuzzfarm.targets.toolkit.program.operations import Interface
from fuzzfarm.targets.toolkit.rules import Rule, Severity

Check = Callable[..., object]
ONLY_CHECK: Final = "rules"
"""The name of the check of a kit that has one."""
SAMPLES: Final = 30
EXAMPLES: Final = 100
TRIED_CALLS: Final = 500
"""The calls without which no feature is said to hold, however short the run is."""
_FOLDER: Final = str(pathlib.Path(__file__).parent)
_SETTINGS: Final = ("code", "shape", "allow", "only-allow", "provides", "lacks", "methods")
"""The keys of a subject's entry, which no feature may have."""


@dataclasses.dataclass(frozen=True)
class KitSubject:
    """The user's code, as a kit has adapted it."""

    kit: Kit
    code: Code
    shape: Any
    """The way to call the code, which the kit has learned."""
    features: Any

    @functools.cached_property
    def declared(self) -> frozenset[str]:
        """The features, by the names that rules need."""
        return frozenset(map(features.name_in, features.declarations(self.features)))

    @functools.cached_property
    def required(self) -> tuple[Rule, ...]:
        """The promises of a user's kit that need no feature, or only declared ones."""
        rules = () if self.kit.is_built_in else self.kit.rules
        return tuple(rule for rule in rules if self.declared.issuperset(rule.needs))

    def case(self, check: str, *, judges: bool = True) -> Case:
        """Return the record for a new test case."""
        rules = None if self.kit.is_built_in else self.kit.rules
        return Case(check, self.declared if judges else None, rules)


class Kit(Declaration, abc.ABC):
    """The inputs, the rules and the checks of a domain, for any code with one interface."""

    is_built_in: ClassVar[bool] = False
    traits: ClassVar[tuple[str, ...]] = ()
    cost: ClassVar[int] = 1
    """The time that one input takes, relative to a single call."""
    name = ""
    """The name of the target, which is known once its module has been imported."""
    operations: Sequence[str] = ()
    """The keys of the setting `methods`."""
    check_parameters: ClassVar[tuple[str, ...]]
    """The names of the arguments that a check receives."""

    def __init__(
        self,
        interface: Callable[..., object],
        inputs: Inputs,
        check: Check | Mapping[str, Check],
        rules: Iterable[Rule],
    ) -> None:
        self.interface = interface
        self.inputs = inputs
        self.checks = dict(check) if isinstance(check, Mapping) else {ONLY_CHECK: check}
        self.rules = tuple(rules)
        for name, function in self.checks.items():
            if not name.isidentifier() or not inspect.isfunction(function) or _is_lazy(function):
                raise TypeError(f"the check {name!r} must be a plain function with a plain name")
            if not mistakes.takes(function, len(self.check_parameters)):
                raise TypeError(
                    f"the function {function.__name__} must take "
                    f"({', '.join(self.check_parameters)}): unpack a tuple in its body"
                )
        self.runners = types.SimpleNamespace(
            **{name: functools.partial(self.run, name) for name in self.checks}
        )
        """The function that an engine calls for each check, as an attribute for references."""
        self.features = self.feature_class()

    @property
    @abc.abstractmethod
    def shape(self) -> str:
        """The interface on one line, which contracts store."""

    @property
    @abc.abstractmethod
    def interfaces(self) -> Sequence[Interface]:
        """The operations through which a program can be the code."""

    @abc.abstractmethod
    def outline(self) -> str:
        """Return the definition with which an adapter begins."""

    @abc.abstractmethod
    def learn(self, sampler: Sampler) -> Any:
        """Return the way to call the code. Raise MisfitError if there is none."""

    @abc.abstractmethod
    def play(self, case: Case, subject: KitSubject, data: bytes) -> None:
        """Make the calls for an input, and let the case's check judge them."""

    @abc.abstractmethod
    def send(self, subject: KitSubject, data: bytes) -> Sequence[Step] | None:
        """Make the calls for an input, and judge nothing. See `Comparison.send`."""

    @abc.abstractmethod
    def explanation(
        self, subject: KitSubject, data: bytes, case: Case, error: BaseException
    ) -> Explanation:
        """Return the calls of a case up to its failure, with their test."""

    def assess(
        self, subject: KitSubject, check: str, data: bytes, error: BaseException
    ) -> Assessment:
        """Return the worth of a failing input as an example, without calling the code."""
        del subject, check, data, error
        return Assessment()

    def target(self, module: str) -> Target:
        """Return the target of the module that has this kit as its `TARGET`."""
        reference = f"{module}:TARGET"
        self.name = module.rpartition(".")[2]
        subject = kit_subject(self.name, reference, f"your code: {self.shape}")
        is_sensitive = any(rule.severity is Severity.SECURITY for rule in self.rules)
        checks = {
            name: Fuzz(
                f"{reference}.runners.{name}",
                f"the calls keep the promises {', '.join(rule.name for rule in self.rules)}",
                grammar=f"{reference}.inputs.grammar",
                sensitive=is_sensitive,
                rarely_blurred=self.cost > 1,
                harvests=isinstance(self.inputs, Texts),
            )
            for name in self.checks
        }
        return Target({CODE: subject}, checks, explainer=f"{__package__}.findings:EXPLAINER")

    def examples(self, check: str) -> Iterable[bytes]:
        """Return the inputs with which every search begins."""
        del check
        return self.inputs.examples(1)

    def adapt(self, settings: Mapping[str, Any]) -> KitSubject:
        """Return the user's code as a subject. Raise FarmError if it does not fit."""

        def learned(sampler: Sampler) -> KitSubject:
            shape = self.learn(sampler)
            return KitSubject(self, sampler.code, shape, sampler.code.features(self.features))

        shapes = [] if self.is_built_in else [self.shape]
        return sampling.adapter(self.name, shapes, self.imported)(learned)(settings)

    def imported(self, settings: Mapping[str, Any]) -> Code:
        """Import the code, or start its program."""
        return program_code.code_of(settings)

    def run(self, check: str, data: bytes, subject: KitSubject) -> None:
        """Run one check on one input."""
        case = subject.case(check)
        attempts.record(case)
        for rule in subject.required:
            rule.require()
        self.play(case, subject, data)

    def call_check(self, case: Case, *arguments: object) -> None:
        """Call the case's check. Raise FarmError if the kit itself is the cause of an exception."""
        try:
            self.checks[case.check](*arguments)
        except (Exception, Hang) as error:
            if self.is_built_in or isinstance(error, FarmError):
                raise
            if case.is_unanswered or isinstance(error, Violation):
                # A finding must not point to the kit, which is the same for every version.
                error.__traceback__ = _below_check(error.__traceback__)
                raise
            raise _mistake(error, case, self.checks[case.check]) from None

    def require_fit(self, sampler: Sampler, shape: Any) -> None:
        """Raise MisfitError unless some sample shows that the code does the kit's task.

        Code that has fitted once always does, because the checks explain its failures better.
        """
        if not sampler.code.contract.shape and (misfit := self._misfit(sampler, shape)):
            raise misfit
        sampler.choose([(self.shape, shape)])

    def _misfit(self, sampler: Sampler, shape: Any) -> MisfitError | None:
        """Return None if the code fits, and otherwise the error with a wrong answer, if any."""
        subject = KitSubject(self, sampler.code, shape, self.features())
        wrong = None
        has_answered = has_called = False
        for data in self.inputs.examples(SAMPLES):
            for check in self.checks:
                case = subject.case(check)
                play = functools.partial(self.play, case, subject, data)
                error = sampler.attempt(play, shape=self.shape)
                if isinstance(error, FarmError):
                    raise error
                if case.has_right_answer:
                    return None
                if isinstance(error, Violation) and _is_exact(error.owed) and not wrong:
                    wrong = _wrong_answer(error, sampler.code)
                has_answered |= any(call.result is not None for call in case.calls)
                has_called |= bool(case.calls) or error is not None
        if not has_called:
            where = mistakes.line_in(next(iter(self.checks.values())))
            raise FarmError(
                f"the kit {self.name} did not call the code for any of {SAMPLES} inputs: look for "
                f"an early return in its check at {where}, or correct its inputs"
            )
        return wrong or (None if has_answered else MisfitError())

    def feature_class(self) -> type:
        """Return the dataclass with a boolean for each feature that a rule needs."""
        fields = {}
        for rule in self.rules:
            if not isinstance(rule, Rule) or type(rule.needs) not in (tuple, list):
                raise TypeError(f'{rule!r} must be a Rule, with a tuple such as needs=("strict",)')
            for name in rule.needs:
                attribute = name.replace("-", "_")
                is_taken = name in _SETTINGS or program_settings.is_key(name)
                if is_taken or "_" in name or not attribute.isidentifier():
                    raise ValueError(
                        f"a promise cannot be named {name!r}: use a word like 'strict'"
                    )
                fields[attribute] = (attribute, bool, features.feature(False))
        return dataclasses.make_dataclass("Features", fields.values(), frozen=True)

    @property
    def trials(self) -> Trials:
        """The trial of each feature."""

        def of_features(_subject: KitSubject) -> Iterator[Trial]:
            inputs = self.inputs.examples(max(EXAMPLES, TRIED_CALLS // self.cost))
            for name in dict.fromkeys(name for rule in self.rules for name in rule.needs):
                yield Trial(name, True, tuple(self.checks), inputs)

        return Trials(of_features)

    @property
    def comparison(self) -> Comparison:
        """The way in which two versions of the code are compared."""
        build = self.inputs.grammar.build
        return Comparison(
            examples=lambda _subject: self.inputs.examples(EXAMPLES),
            draw=lambda _subject, rng: build(drawing.from_random(rng)),
            mutate=lambda _subject, data, words, rng: self.inputs.mutated(data, words, rng),
            of_stored=lambda _subject, data: data if len(data) <= MOST_COMPARED_BYTES else None,
            send=self.send,
            claims=lambda _subject, data: self.claims(data),
            smaller_claims=self._smaller_claims,
            smaller=self.inputs.simpler,
            cost=self.cost,
            work_factor=self.cost,
        )

    def claims(self, data: bytes) -> Iterator[Claim]:
        """Yield the demands on an input. Giving up a security rule is never a matter of dialect."""
        for check in self.checks:
            yield Claim(check, data)
            for rule in self.rules:
                if rule.needs and rule.severity is Severity.SECURITY:
                    yield Claim(
                        check, data, tuple(features.declaration(name, True) for name in rule.needs)
                    )

    def _smaller_claims(self, claim: Claim) -> Iterator[Claim]:
        return (claim._replace(data=data) for data in self.inputs.simpler(claim.data))


def _is_exact(owed: object) -> bool:
    return isinstance(owed, Equals) and owed.is_exact


def _wrong_answer(violation: Violation, code: Code) -> MisfitError:
    call = violation.facts
    assert isinstance(call, Call), "only `owes` states an outcome"
    assert violation.owed is not None, "the caller has checked that"
    name = code.methods.get(call.operation, code.name.qualname)
    record = dataclasses.replace(call.record(), operation=name)
    return MisfitError(f"the kit expects {violation.owed.words}", [record])


def _is_lazy(function: Check) -> bool:
    """Return whether a call of a function would not run its body."""
    return inspect.isgeneratorfunction(function) or inspect.iscoroutinefunction(function)


def _below_check(entry: types.TracebackType | None) -> types.TracebackType | None:
    """Return a traceback from where the check has called back into this package."""
    entry = entry and entry.tb_next
    while entry is not None and not entry.tb_frame.f_code.co_filename.startswith(_FOLDER):
        entry = entry.tb_next
    return entry


def _mistake(error: BaseException, case: Case, check: Check) -> Exception:
    """Return the violation for a failed `assert` of a check, or else the error for its author."""
    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if frame.filename == check.__code__.co_filename]
    place = (own or frames)[-1]
    last = case.calls[-1] if case.calls else None
    if isinstance(error, AssertionError):
        return Violation(f"`{place.line}` fails", str(last), check=case.check, facts=last)
    after = f" after {last}" if last else ""
    problem = "takes too long" if isinstance(error, Hang) else mistakes.raised(error)
    where = mistakes.line_in(check, error)
    return FarmError(f"the kit {problem} at {where}{after}: correct its check")
