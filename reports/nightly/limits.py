"""The time limits of jobs on GitHub's runners."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries.builds import TIMEOUT_S

HOSTED_MINUTES: Final = 360
"""The time after which GitHub kills a job on its own runners, which then saves nothing."""
MARGIN_MINUTES: Final = 15
"""The time that a job needs in addition to its budget, to install and to save the results."""


def is_native(selection: str) -> bool:
    """Return whether a selection is a compiled target, which a job has to build first."""
    return front_ends.of(selection).is_compiled


def margin_minutes(*, builds: bool) -> int:
    """Return the time that a job needs in addition to its budget, with a build at its limit."""
    return MARGIN_MINUTES + (math.ceil(TIMEOUT_S / 60) if builds else 0)


def longest_minutes(environment: Mapping[str, str], *, builds: bool = False) -> float:
    """Return the longest budget that fits into a job. Only self-hosted runners have no limit."""
    is_own = environment.get("RUNNER_ENVIRONMENT") == "self-hosted"
    return math.inf if is_own else HOSTED_MINUTES - margin_minutes(builds=builds)
