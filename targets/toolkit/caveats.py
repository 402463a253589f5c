"""Observations that limit what a passing replay proves. A search does not collect them."""

from __future__ import annotations

import abc
import enum
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit import notes


class Kind(enum.StrEnum):
    """The way in which an input passed."""

    NOT_RUN = "not run"
    """The input did not reach the test. The text has the cause and the fix."""
    NOT_SELECTED = "not selected"
    """The paths or options of the job leave out the input's test. The text is the test's ID."""
    TEST_CHANGED = "test changed"
    """An edited Hypothesis test cannot take the stored values. The text is the reason."""
    ALLOWED_ERROR = "allowed error"
    """The code raised an exception that the user allows. The text is the name of the class."""
    REJECTED = "rejected"
    """The code rejected the input on purpose. That is a fix, but shows the input is invalid."""
    FALSE_PROPERTY = "false property"
    """The user rejects the property, so it was not checked. The text is the property's label."""
    SKIPPED = "skipped"
    """The test began, and then skipped the input. The text is the test's name."""
    CALLED_ONLY = "called only"
    """A harness ran. The text has each Python function that it called, as `MODULE:FUNCTION`."""
    UNREAD_LOG = "unread log"
    """A server reported a bug in a file that the job does not read. The text is the path."""
    NO_SWITCHES = "no switches"
    """Some places at which two threads may switch were not tried. The text is the reason."""


class Caveat(NamedTuple):
    """One observation."""

    kind: Kind
    text: str


class Witness(abc.ABC):
    """An adapter that can examine a replay after it has passed."""

    @abc.abstractmethod
    def why_not_run(self, data: bytes) -> str:
        """Return why the input did not reach the code that it tests, or "" if it did."""


observed: Final[list[Caveat]] = []
"""The caveats of the input that this process replays."""


def add(kind: Kind, text: str) -> None:
    """Record a caveat if the running execution is a replay."""
    if notes.is_recording():
        observed.append(Caveat(kind, text))


def not_run(reason: str) -> None:
    """Record that a replayed input did not reach the test."""
    add(Kind.NOT_RUN, reason)
