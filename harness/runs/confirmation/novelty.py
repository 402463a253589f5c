"""Decides whether the return of a fixed crash is news, which it is for one run."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Iterable

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash, passes_since
from fuzzfarm.harness.crashes.facts import Return
from fuzzfarm.harness.crashes.lifecycle import version_key
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support.errors import FarmError


def has_returned(crash: Crash, *, counts_reported: bool = False) -> bool:
    """Return whether a fixed crash fails again, and no fuzzing run has reported that yet.

    `counts_reported` is for a regression input, which fails like a test until the next fix, and
    for the gate, which asks its base what is old.
    """
    if crash.state != "regressed":
        return False
    reported = crash.reported_return
    return counts_reported or reported is None or bool(passes_since(crash, reported))


def record_returns(home: Home, names: Iterable[str]) -> None:
    """Store that the verdict of a fuzzing run has reported the returns of these crashes."""
    for name in names:
        with contextlib.suppress(FarmError, OSError):  # the next run then reports it again
            store.add(home, name, _with_reported_return)


def _with_reported_return(crash: Crash) -> Crash:
    if crash.state != "regressed":  # another process has replayed it in the meantime
        return crash
    trials = crash.trials.values()
    version = max((trial.version or "" for trial in trials if trial.failed), key=version_key)
    reported = Return(max(trial.time_s for trial in trials), version)
    return dataclasses.replace(crash, reported_return=reported)
