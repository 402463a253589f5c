"""Decides whether a failing sample is a crash or a question, by how its method is known.

A name only suggests a meaning: `touch` may set a time to live, or renew a lease. The checks use
such a method once samples have shown that meaning. Otherwise every run asks the user about it.
"""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Sequence

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks


class Basis(enum.Enum):
    """The reason to take a part of the user's code for a part of a target's interface."""

    DECLARED = enum.auto()
    """The settings, an adapter or the glue of a program name it."""
    LANGUAGE = enum.auto()
    """Python fixes its meaning, as for `key in store`."""
    SHOWN = enum.auto()
    """An earlier run, or the base of a change, has shown it."""
    GUESSED = enum.auto()
    """Only its name suggests it."""


def basis_of(code: Code, operation: str, *, trait: str = "", is_fixed: bool = False) -> Basis:
    """Return how an operation is known. `is_fixed` states that Python defines its method.

    A required operation has no trait, and has been shown by any run that has found a shape.
    """
    contract = code.contract
    if code.methods.get(operation) or isinstance(code, ProgramCode):
        return Basis.DECLARED
    if is_fixed and trait not in contract.lacks:
        return Basis.LANGUAGE
    if trait in contract.provides or (contract.shape and not trait):
        return Basis.SHOWN
    return Basis.GUESSED


@dataclasses.dataclass(frozen=True, slots=True)
class Question:
    """A guess that its samples contradict."""

    doubt: str
    """The question itself, such as "is touch() meant as expire(key, seconds)?"."""
    session: Sequence[str]
    """The calls of the sample with their answers, in the form of a doctest."""
    confirming: str
    """The setting that makes the failure a crash."""
    denying: str
    """The setting that ends the question, or the advice for code that cannot be tested then."""

    def ask(self) -> None:
        """Add the question to the run's summary."""
        answers = f"if so, set {self.confirming} to have it checked; if not, set {self.denying}"
        remarks.ask(self.doubt, [*self.session, answers])

    def as_error(self) -> FarmError:
        """Return the error for a question about a part without which no check can run."""
        answers = (f"if so, set {self.confirming} to have it checked", f"if not, {self.denying}")
        return FarmError("\n  ".join([self.doubt, *self.session, *answers]))


def about_method(operation: str, name: str, meaning: str, session: Sequence[str]) -> Question:
    """Return the question whether a method is an optional operation."""
    setting = f"methods.{operation}"
    doubt = f"is {name}() meant {meaning}?"
    return Question(doubt, session, f'{setting} = "{name}"', f'{setting} = ""')
