"""The times from which `fuzz diff` reports a call as slower or as a new hang."""

import pytest

from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import (
    RETURNED,
    STOPPED,
    ProgramOutcome,
)

CASES = {
    "ten times and 20 ms": ((RETURNED, 0.002), (RETURNED, 0.021), "slower"),
    "below ten times": ((RETURNED, 0.1), (RETURNED, 0.99), None),
    "below 20 ms": ((RETURNED, 0.0001), (RETURNED, 0.019), None),
    "a new hang": ((RETURNED, 0.001), (STOPPED, 2.0), "hang"),
    "an old hang": ((STOPPED, 0.2), (STOPPED, 2.0), None),
    "a base near the limit": ((RETURNED, 1.5), (STOPPED, 2.0), None),
}


@pytest.mark.parametrize(("before", "after", "direction"), CASES.values(), ids=list(CASES))
def test_only_a_much_longer_time_is_a_difference(before, after, direction):
    found = outcomes.compared(
        *(ProgramOutcome(status, cpu_s=cpu_s) for status, cpu_s in (before, after))
    )
    assert (found and found.direction) == direction
