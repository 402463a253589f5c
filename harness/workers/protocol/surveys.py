"""The request and the answer of the process that examines the user's subject of a target."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.toolkit.features import FeatureResult


class SurveyRequest(NamedTuple):
    """The work of a survey. It always learns the shape and the traits."""

    cases: int
    """The most test cases for each feature."""
    seconds: float
    """The most time for all features."""
    pool: Sequence[str] = ()
    """Seeds and corpus inputs in hexadecimal."""
    open_crashes: Sequence[str] = ()
    """The key or the exception class of each open crash of the subject."""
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
    features: Sequence[FeatureResult] = ()
    is_complete: bool = False
    """Whether all features were tried."""
    internal_error: str = ""
    """The traceback of a bug in fuzzfarm that has ended the survey."""
