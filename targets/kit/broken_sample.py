"""Takes the place of a target's checks for code that fails on its sample.

Every input then shows that failure. It is stored like any crash, and no other counts as fixed.
"""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING, Final, NoReturn

from fuzzfarm.targets.toolkit import remarks, stories
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.kinds import Check, Fuzz, Machine
from fuzzfarm.targets.toolkit.notes import note

if TYPE_CHECKING:
    from hypothesis.stateful import RuleBasedStateMachine

REASON: Final = "the code fails the first trial call: fix that crash"
EXPLAINER: Final = "fuzzfarm.targets.kit.sample_findings:EXPLAINER"


class BrokenSubject:
    """The failure of a sample, which was made in this process or in its parent."""

    def __init__(self, broken: BrokenSampleError, explainer: str | None = None) -> None:
        self.error = broken
        self.explainer = explainer
        """The target's own explainer, which may know the right answer to the sample."""
        self._sample = broken.sample
        self._failure = broken.failure
        self._traceback = broken.failure.__traceback__

    def __repr__(self) -> str:
        """Return the calls of the sample, which a report shows in place of the input."""
        return self._sample

    def fail(self) -> NoReturn:
        """Raise the failure. The job stays untested even when that crash is known or accepted."""
        remarks.untested(REASON)
        vars(self._failure).pop("__notes__", None)  # Hypothesis adds them for each test case
        raise self._failure.with_traceback(self._traceback)


def in_place_of(usual: Check) -> Check:
    """Return a check of the same kind that takes a `BrokenSubject`."""
    if isinstance(usual, Machine):
        return dataclasses.replace(usual, machine=f"{__name__}:machine")
    assert isinstance(usual, Fuzz), "no other kind of check takes the user's code"
    return dataclasses.replace(usual, check=f"{__name__}:check", prepare=None)


def check(_data: bytes, subject: BrokenSubject) -> None:
    """Raise the failure of the sample."""
    note("sample", subject)
    subject.fail()


def machine(subject: BrokenSubject) -> type[RuleBasedStateMachine]:
    """Return a state machine that fails before its first step, whatever steps were stored."""
    from hypothesis.stateful import RuleBasedStateMachine, rule  # checks of bytes do without it

    class Sample(RuleBasedStateMachine):
        def __init__(self) -> None:
            super().__init__()
            stories.add("0 s", repr(subject))
            subject.fail()

        @rule()
        def nothing(self) -> None:
            """Do nothing, because Hypothesis demands a rule."""

    return Sample
