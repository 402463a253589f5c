"""The request and the answer of the process that examines the user's subject of a target."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.toolkit.features import FeatureResult


class SurveyRequest(NamedTuple):
    """The work of a survey. With no cases, it only learns the shape and the traits."""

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


class SurveyAnswer(NamedTuple):
    """The results of a survey, as far as it has come."""

    contract: Mapping[str, Any]
    """The record of the shape and the traits."""
    is_broken: bool
    """Whether the code fails on its sample."""
    valid_inputs: Mapping[str, Mapping[str, str]] | None = None
    """For each valid input in hexadecimal, the cause of its rejection by its digest, if any."""
    features: Sequence[FeatureResult] = ()
    final_shape: str = ""
    """The shape with the features that hold, as zones need aware times. It is set at the end."""
