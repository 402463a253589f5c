"""The interface through which a built-in target explains a failure in the user's terms.

A target names its `Explainer` in `Target.explainer`. Only failures reach it, so the search pays
nothing for it.
"""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Callable, Sequence
from typing import Any

from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Owed
from fuzzfarm.targets.toolkit.rules import Rule
from fuzzfarm.targets.toolkit.same_failure import is_same
from fuzzfarm.targets.toolkit.scripts import Script, Step


class InputClass(enum.StrEnum):
    """The kinds of input, in the order in which their bugs matter."""

    VALID = "valid"
    EXTREME = "extreme"
    """Valid, but huge or deep."""
    MALFORMED = "malformed"


@dataclasses.dataclass(frozen=True, slots=True)
class FailedCase:
    """One failing execution of a check, in the process that ran it."""

    check: str
    data: bytes
    subject: Any
    """The result of the subject's adapter."""
    error: BaseException
    calls: Sequence[Call] = ()
    """The last calls into the user's code. Only a replay has them."""
    attempt: object = None
    """The last argument of `attempts.record`. Only a replay has it."""
    crash_of: Callable[[BaseException], str] | None = None
    """A function that returns the fingerprint of an error. Only a replay has it."""

    def is_repeated_by(self, error: BaseException) -> bool:
        """Return whether another error is the same crash. For a server, its log decides that."""
        if self.crash_of is None:
            return is_same(error, self.error)
        return self.crash_of(error) == self.crash_of(self.error)

    @property
    def violation(self) -> Violation | None:
        """The error, if a check has raised it. Any other error comes from the subject."""
        return self.error if isinstance(self.error, Violation) else None

    @property
    def owed(self) -> Owed | None:
        """The right outcome of the last call, if a check has stated it."""
        return self.error.owed if isinstance(self.error, Violation) else None

    @property
    def facts(self) -> object:
        """The data that the check has attached to its violation, or None."""
        return self.error.facts if isinstance(self.error, Violation) else None


@dataclasses.dataclass(frozen=True, slots=True)
class Assessment:
    """The worth of a failing input as an example. Minimizing never makes it worse."""

    input_class: InputClass = InputClass.VALID
    rule: Rule | None = None
    """The rule to report instead of the violation's own, or for a violation that names none."""
    is_convincing: bool = True
    """Whether the example shows the harm itself, such as a secret file instead of a missing one."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Explanation:
    """A failure as a colleague would describe it."""

    function: str
    """The dotted name of the function or class that the calls go to, or the name of a server."""
    summary: str = ""
    """The wrong behaviour in a few words, if the violation's own summary does not suit a title."""
    expected: str = ""
    """The right outcome as a phrase, such as `no part of 'secret'`."""
    needs: tuple[str, ...] = ()
    """The unusual things without which the input would pass, such as `an attribute`.

    Wrong answers of one subject with the same rule and the same needs form one group. The phrases
    must therefore not quote the input.
    """
    script: Script | None = None
    """The calls and the test, unless they have no short form."""
    conversation: tuple[Step, ...] = ()
    """The commands to a server with its replies, in place of a script. See `kit.conversations`."""
    alternative: Explanation | None = None
    """The explanation to use if the test of this one does not fail."""
    replay: Callable[[], object] | None = None
    """A function that makes the calls of a recorded script, so that a program's can be shown."""


@dataclasses.dataclass(frozen=True, slots=True)
class Explainer:
    """The functions with which a target describes its failures."""

    assess: Callable[[FailedCase], Assessment | None]
    """Returns the assessment, or None for a check that the target does not explain.

    Workers call it for many failures, so it must be quick and must not run the subject.
    """
    explain: Callable[[FailedCase], Explanation | None]
    """Returns the explanation. A replay calls it last, so it may run the subject again."""
    explain_sample: Callable[[Any, BrokenSampleError], Explanation | None] | None = None
    """Returns the explanation for the user's `Code` that fails on its sample, if it knows one."""
