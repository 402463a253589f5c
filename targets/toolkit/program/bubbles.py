"""Recognizes the failures of a Go program that its virtual clock may have caused.

That clock is a bubble of `testing/synctest`. Goroutines outside it cannot use its channels, and
its time stands still while one inside waits for a lock, a socket or such a goroutine.
"""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.toolkit.program.outcomes import Cause, ProgramCrash

REAL_CLOCK: Final = {"FUZZFARM_REAL_CLOCK": "1"}
"""The environment variable with which the glue serves outside a bubble."""
OBSTACLE: Final = (
    "cannot run in the bubble of testing/synctest, which is its virtual clock, because it waits "
    "for something outside that: replace `go test -c` with `go build` in `build`, and give your "
    "code the glue's nowMs()"
)
_CROSSING: Final = re.compile(r"(?m)^(?:fatal error|panic): .*(?:outside|multiple) .*bubble")
_DEADLOCK: Final = re.compile(r"(?m)^(?:fatal error|panic): .*(?:deadlock|synctest)")
_COMPUTING: Final = re.compile(r"\[runn(?:ing|able)[^\]\n]*synctest bubble")
_AWAITING_TIME: Final = re.compile(r"\[(?:sleep|select|chan receive) \(durable\)")


def is_certain(crash: ProgramCrash) -> bool:
    """Return whether Go's runtime has named the bubble as the cause."""
    return _CROSSING.search(crash.outputs[0]) is not None


def is_possible(crash: ProgramCrash) -> bool:
    """Return whether the bubble is to blame if the same calls work without it."""
    output = crash.outputs[0]
    if "synctest bubble" not in output:
        return False
    if crash.cause is not Cause.HANG:
        return _DEADLOCK.search(output) is not None
    # Without the bubble no time passes, which would also hide an endless loop after a deadline.
    times = {exchange.request.time_ms for exchange in crash.exchanges}
    return len(times) == 1 or not _COMPUTING.search(output)


def stalls_caller(crash: ProgramCrash) -> bool:
    """Return whether a hanging call may wait for time, which another thread keeps from passing."""
    is_stuck = crash.cause is Cause.HANG or "all goroutines are asleep" in crash.outputs[0]
    return is_stuck and any(map(_AWAITING_TIME.search, callers_in(crash.outputs[0])))


def callers_in(output: str) -> list[str]:
    """Return the stacks of the goroutines that are in a call."""
    return [goroutine for goroutine in output.split("\n\n") if "fuzzfarmAnswer" in goroutine]


def is_deadlock(crash: ProgramCrash) -> bool:
    """Return whether Go's runtime has ended the program because all of its goroutines wait."""
    return _DEADLOCK.search(crash.outputs[0]) is not None


def deadlocked_call(output: str) -> str:
    """Return the stack of the call if the bubble has ended the program for a deadlock, or ""."""
    if _DEADLOCK.search(output) and (callers := callers_in(output)):
        return callers[0].partition("\n")[2]
    return ""
