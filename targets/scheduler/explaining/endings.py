"""The record of the call with which a story ends."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from fuzzfarm.targets.toolkit.scripts import Step


class Ending(NamedTuple):
    """The failing call, for a session and for a test."""

    expected: str
    """The right outcome in words."""
    last: Step
    check: Sequence[str]
    """The statements that take the place of `last` in the test."""
    before: Sequence[Step] = ()
    """The statements that precede both."""
