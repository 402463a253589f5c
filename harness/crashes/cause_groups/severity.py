"""Ranks crashes by the harm that their kind of failure can do."""

from __future__ import annotations

from typing import Final

from fuzzfarm.harness.crashes.cause_groups.differences import is_wording
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.security import security_reason

SEVERITIES: Final = (
    "security",
    "process crash",
    "hang",
    "resource use",
    "exception",
    "wrong result",
    "wording",
)
"""The severities, from the highest to the lowest."""
_OF_KIND: Final = {
    "death": "process crash",
    "hang": "hang",
    "memory": "resource use",
    "leak": "resource use",
    "oracle": "wrong result",
}


def severity_of(crash: Crash) -> str:
    """Return the severity of a crash, which is one of `SEVERITIES`."""
    failure = crash.example.failure
    if security_reason(failure, crash.target):
        return "security"
    return "wording" if is_wording(failure) else _OF_KIND.get(crash.kind, "exception")
