"""The time limits of jobs on GitHub's runners."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Final

HOSTED_MINUTES: Final = 360
"""The time after which GitHub kills a job on its own runners, which then saves nothing."""
MARGIN_MINUTES: Final = 15
"""The time that a job needs in addition to its budget, to install and to save the results."""


def longest_minutes(environment: Mapping[str, str]) -> float:
    """Return the longest budget that fits into a job. Only self-hosted runners have no limit."""
    is_own = environment.get("RUNNER_ENVIRONMENT") == "self-hosted"
    return math.inf if is_own else HOSTED_MINUTES - MARGIN_MINUTES
