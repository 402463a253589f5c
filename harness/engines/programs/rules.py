"""The table of the rules that rank a failure, and the verdict that follows from them.

The modules in `ranking` decide where a rule applies. Only its effect changes a verdict, so its
sentence can be reworded freely. Its name is stored with crashes.
"""

from __future__ import annotations

import dataclasses
import enum
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit.doubts import Grounds

MISTAKES: Final = (TypeError, AttributeError)
"""The errors that an argument of the wrong type causes."""


class Effect(enum.Enum):
    """The consequence of a rule."""

    PROOF = enum.auto()
    """The bug is likely, whatever the doubts."""
    EVIDENCE = enum.auto()
    """The bug is likely if nothing casts doubt on it."""
    SLIGHT = enum.auto()
    """A doubt that many real bugs raise, too."""
    UNUSUAL = enum.auto()
    """A doubt about input that is unlike that of the tests, but may be valid."""
    MISUSE = enum.auto()
    """A doubt about a call that is probably wrong."""
    GUESS = enum.auto()
    """A doubt about a call of which nothing shows the right use."""
    REJECTION = enum.auto()
    """The failure is the caller's fault, and is not reported."""


_WEIGHTS: Final = {Effect.SLIGHT: 1, Effect.UNUSUAL: 2, Effect.MISUSE: 3, Effect.GUESS: 4}
"""The amount by which a doubt moves a possible bug down the list."""


@enum.unique
class Rule(enum.Enum):
    """A rule, with its effect and the sentence that follows "because" in a report."""

    # The evidence that a package run needs for a likely bug.
    READER_ERROR = Effect.PROOF, "{error} escapes from {name} when only its input is changed"
    ROUND_TRIP = Effect.EVIDENCE, "{first} and {second} are named as a pair, but do not agree"
    DATA_MODEL = Effect.EVIDENCE, "it breaks a law of Python's data model"
    FAILING_REPR = Effect.EVIDENCE, "an object that the package has accepted cannot be printed"
    BROKEN_CODE = Effect.EVIDENCE, "no argument justifies {error}"
    NATIVE_CRASH = Effect.EVIDENCE, "it crashes the interpreter"
    SMALL_HANG = Effect.EVIDENCE, "a small input exhausts the time or the memory"
    NO_EVIDENCE = Effect.UNUSUAL, "nothing shows that the package promises to handle this call"

    # The values in a program.
    UNUSUAL_TEXT = Effect.SLIGHT, "it needs {what} in {name}"
    EXTREME_NUMBER = Effect.UNUSUAL, "it needs the extreme number {number}"
    NEGATIVE_NUMBER = Effect.UNUSUAL, "no test passes a negative number in {name}"
    NEW_OPTION = Effect.UNUSUAL, "no test has this value for {name}"
    NEW_SHAPE = Effect.MISUSE, "no test has a {kind} with such items in {name}"
    NEW_TYPE = Effect.MISUSE, "no test passes such a value of type {kind} in {name}"
    UNKNOWN_TYPE = Effect.GUESS, "neither tests nor hints show what {name} takes"
    CALLBACK = Effect.MISUSE, "it passes a function or a subclass, which may not suit the call"
    OWN_ARGUMENT = Effect.UNUSUAL, "it passes an object to its own method"
    INVALID_ARGUMENT = Effect.REJECTION, "an argument contradicts the tests or the hints"
    LARGE_SIZE = Effect.REJECTION, "a large number explains the cost"

    # The error.
    USUAL_ANSWER = Effect.SLIGHT, "{error} may be the expected answer to such an argument"
    UNCHECKED_INPUT = Effect.SLIGHT, "it needs malformed input, and the call checks no input itself"
    DEEP_NESTING = Effect.SLIGHT, "it needs deep nesting, or an object that contains itself"
    OTHER_PACKAGE = Effect.UNUSUAL, "another package rejects the input with {error}"
    OUT_OF_RANGE = Effect.MISUSE, "an argument is out of range"
    ASSERTED = Effect.MISUSE, "an assertion checks the arguments"
    OTHER_ARGUMENTS = Effect.MISUSE, "{name} may need other arguments"
    MIXED_TYPES = Effect.MISUSE, "{name} may not take a value of type {kind} here"
    OTHER_STATE = Effect.UNUSUAL, "the call may need an object in another state"
    UNPREPARED = Effect.SLIGHT, "a test makes such a call, but may prepare more for it"
    NOT_JUDGED = Effect.GUESS, "no rule has judged it, as happens with an error in a thread"
    EXPECTED_ERROR = Effect.REJECTION, "a test expects the error, or the code raises it on purpose"
    ENVIRONMENT = Effect.REJECTION, "the error comes from the environment"
    SHARED_ERROR = Effect.REJECTION, "the standard container fails in the same way"

    # The callables.
    UNTESTED_OPERATION = Effect.UNUSUAL, "no test uses {name}"
    NOT_OFFERED = Effect.GUESS, "nothing shows that {name} is meant for the package's users"
    NOT_SELECTED = Effect.REJECTION, "the run is not about this callable or property"

    # The property.
    WEAK_PROPERTY = Effect.MISUSE, "the tests do not show that the property is intended"
    HAS_EXCEPTIONS = Effect.UNUSUAL, "the tests have exceptions to the property"
    NEW_USE = Effect.SLIGHT, "no test shows the property with this use of {name}"
    UNCHECKED_PART = Effect.UNUSUAL, "{callable} does not check {name}"
    RESTRICTED = Effect.MISUSE, "{name} may restrict its arguments on purpose"
    OTHER_CAUSE = Effect.UNUSUAL, "it may have the same cause as another violation of the property"

    def __init__(self, effect: Effect, sentence: str) -> None:
        self.effect = effect
        self.sentence = sentence

    @property
    def code(self) -> str:
        """The name in JSON and in `triage show`."""
        return self.name.lower().replace("_", "-")

    def reason(self, **details: object) -> Reason:
        """Return this rule as it applies to one failure."""
        return Reason(self, self.sentence.format(**details))


class Reason(NamedTuple):
    """A rule that applies, with its completed sentence."""

    rule: Rule
    text: str


class Rank(enum.IntEnum):
    """The standing of a failure. A lower one matters more."""

    LIKELY = 0
    POSSIBLE = 1
    REJECTED = 2


@dataclasses.dataclass(frozen=True, slots=True)
class RuleVerdict:
    """All rules that apply to a failure."""

    reasons: tuple[Reason, ...] = ()

    @classmethod
    def of(cls, *reasons: Reason | None) -> RuleVerdict:
        """Return the verdict for the reasons that are not None."""
        return cls(tuple(filter(None, reasons)))

    def plus(self, *reasons: Reason | None) -> RuleVerdict:
        """Return the verdict with further reasons."""
        return RuleVerdict.of(*self.reasons, *reasons)

    def having(self, *effects: Effect) -> list[Reason]:
        """Return the reasons with one of these effects."""
        return [reason for reason in self.reasons if reason.rule.effect in effects]

    @property
    def doubts(self) -> list[Reason]:
        """The doubts, unless a proof overrides them."""
        if self.having(Effect.PROOF):
            return []
        return self.having(*_WEIGHTS)

    @property
    def doubt(self) -> str:
        """The sentence of the first doubt, or ""."""
        return next((reason.text for reason in self.doubts), "")

    @property
    def rank(self) -> Rank:
        """The rank that the rules give together."""
        if self.having(Effect.REJECTION):
            return Rank.REJECTED
        return Rank.POSSIBLE if self.doubts else Rank.LIKELY

    @property
    def weakness(self) -> int:
        """The total weight of the doubts, in which each rule counts once."""
        return sum(_WEIGHTS[rule.effect] for rule in {reason.rule for reason in self.doubts})

    @property
    def order(self) -> tuple[Rank, int]:
        """A key that sorts the more convincing failure first."""
        if self.rank is Rank.REJECTED:
            return WORST
        return self.rank, self.weakness

    def grounds(self) -> Grounds:
        """Return the part of the verdict that is stored next to its doubt."""
        evidence = self.having(Effect.PROOF, Effect.EVIDENCE)
        codes = tuple(dict.fromkeys(reason.rule.code for reason in (*evidence, *self.doubts)))
        if evidence and self.rank is Rank.LIKELY:
            return Grounds(codes, evidence[0].text)
        return Grounds(codes, weakness=self.weakness)


WORST: Final = (Rank.REJECTED, 0)
"""The `RuleVerdict.order` of every rejection."""
