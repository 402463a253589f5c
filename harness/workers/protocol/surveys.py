"""The request and the answer of the process that examines the user's subject of a target."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple, TypedDict

from fuzzfarm.targets.toolkit.features import FeatureResult

VALID: Final = "valid"
"""The source of the inputs that a target knows to be valid. The other sources are its checks."""


class InputResult(TypedDict):
    """The answer of one version to one input."""

    rejections: dict[str, str]
    """The cause of each rejection, by the digest of the argument."""
    has_failed: bool
    hangs: bool
    calls: str
    """The marshalled `WrittenCall`s in hexadecimal, or "" if they are too many."""
    points: list[int]
    """The indexes of the changed statements that ran."""


class SurveyRequest(NamedTuple):
    """The work of a survey. It always learns the shape and the traits."""

    cases: int
    """The most test cases for each feature."""
    seconds: float
    """The most time for all features."""
    is_compared: bool = False
    """Whether two versions are compared, so that valid inputs are sent and nothing is timed."""
    pool: Sequence[str] = ()
    """Seeds and corpus inputs in hexadecimal."""
    open_crashes: Sequence[str] = ()
    """The key or the exception class of each open crash of the subject."""
    checks: Sequence[str] = ()
    """The names of the selected checks that take bytes."""
    counts_work: bool = False
    further: int = 0
    """The mutations that each check adds to a comparison. With 0, it adds no examples either."""
    inputs: Sequence[str] = ()
    """The keys of the only inputs to compare."""
    focus: str = ""
    """The file with the changed statements to trace."""
    passed: Mapping[str, int] = {}
    """The executions of each check that has had no crash in this run."""
    declarations: Sequence[str] = ()
    """Further features with which to learn the shape and the traits, as zones need aware times."""


class SurveyAnswer(NamedTuple):
    """The results of a survey, as far as it has come."""

    contract: Mapping[str, Any]
    """The record of the shape and the traits."""
    is_broken: bool
    """Whether the code fails on its sample."""
    results: Mapping[str, InputResult] | None = None
    """The result of each compared input, by the key `SOURCE:HEXADECIMAL`, up to a hang."""
    work: Mapping[str, int] = {}
    """The function calls in a usual execution of each check of bytes."""
    features: Sequence[FeatureResult] = ()
    is_complete: bool = False
    """Whether all features were tried."""
    internal_error: str = ""
    """The traceback of a bug in fuzzfarm that has ended the survey."""
