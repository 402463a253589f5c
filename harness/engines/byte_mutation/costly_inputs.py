"""Limits the time for inputs that a check knows to be far slower than all others."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import Execute, ExecutionOutcome
from fuzzfarm.targets.support.effort import clock

SHARE: Final = 0.2
"""The largest share of the effort that goes into those inputs."""
COSTLY_S: Final = 0.02
"""The counted work of one of them."""


def rationed(is_costly: Callable[[bytes], bool], execute: Execute) -> Execute:
    """Return `execute`, which skips a costly input until the others have had their time."""
    allowed_s = 0.0

    def guarded(data: bytes) -> ExecutionOutcome | None:
        nonlocal allowed_s
        if not is_costly(data):
            return execute(data)
        began_s = clock.searching_s()
        if began_s < allowed_s:
            return ExecutionOutcome.IGNORED
        clock.add(COSTLY_S)
        outcome = execute(data)
        allowed_s = began_s + (clock.searching_s() - began_s) / SHARE
        return outcome

    return guarded
