"""The exit codes of a run's verdict, and the reason for which an error has ended it."""

from __future__ import annotations

import pathlib
from typing import Final

from fuzzfarm.harness.events.event_log import NAME
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.support.exit_status import is_full, system_problem
from fuzzfarm.targets.support.errors import FarmError, MissingError

FAILED: Final = 1
NOT_TESTED: Final = MissingError.exit_code


def cause_of(error: Exception, folder: pathlib.Path) -> tuple[StopReason, Exception]:
    """Return the reason to report for a run that `error` ended, and the exception to raise."""
    if system_problem(error):
        return (StopReason.DISK_FULL if is_full(error) else StopReason.SYSTEM_ERROR), error
    if not (folder / NAME).exists():
        removal = FarmError(f"{folder} was removed during the run: start the run again")
        return StopReason.SYSTEM_ERROR, removal
    return StopReason.INTERNAL_ERROR, error
