"""The stand-in for the failure of an input that was still running when time ended."""

from __future__ import annotations

import hashlib
from typing import Final

from fuzzfarm.harness.failures.failure import Failure

TYPE: Final = "Unfinished"


def failure_of(data: bytes) -> Failure:
    """Return the stand-in. Each input has its own ID, so that one replay judges it."""
    message = "the run ended before it did"
    return Failure("hang", TYPE, message, about=hashlib.sha256(data).hexdigest()[:16])


def is_unfinished(failure: Failure) -> bool:
    """Return whether a failure is such a stand-in."""
    return (failure.kind, failure.type) == ("hang", TYPE)
