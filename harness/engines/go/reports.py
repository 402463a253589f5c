"""Turns the output of a failed execution into a failure, including the reports of the hooks."""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure
from fuzzfarm.harness.failures.native_reports import failure_from_output

_REASON: Final = re.compile(r"^\s+(\S+\.go:\d+: .+|fuzzing process .+)|^(panic: .+)", re.MULTILINE)


def failure_of(text: str, code: int) -> Failure:
    """Return the failure in the output of a test binary or of a worker, which exited with `code`."""
    return failure_from_output(text) or Failure("death", cause_of(code), text=text[-MAX_TEXT:])


def reason_in(text: str) -> str:
    """Return the first message that a test has logged, or ""."""
    found = _REASON.search(text)
    return (found[1] or found[2])[:300] if found else ""
