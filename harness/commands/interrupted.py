"""The summary of a `fuzz run` or `fuzz gate` that is cut short before any job has started."""

from __future__ import annotations

import functools
import pathlib
import shlex
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any

from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.output.listeners import Listeners, Sink
from fuzzfarm.harness.planning.options import Stop
from fuzzfarm.harness.runs.execution import interrupted_events
from fuzzfarm.harness.support import signals
from fuzzfarm.targets.support.errors import MissingError

Sinks = Callable[[bool, pathlib.Path | None], Sequence[Callable[[], Sink]]]
"""A function that takes the options --json and --junit and returns factories of event sinks."""


def summarized(sinks: Sinks) -> Callable[[Callable[..., int]], Callable[..., int]]:
    """Decorate a command so that a signal during planning ends it at once, with a summary."""

    def decorate(command: Callable[..., int]) -> Callable[..., int]:
        @functools.wraps(command)
        def interruptible(**given: Any) -> int:
            began_s = time.monotonic()
            try:
                signals.release()
                return command(**given)
            except KeyboardInterrupt as cause:
                signals.hold()
                is_late = isinstance(cause, signals.TimeLimitReached)
                reason = StopReason.TIME_LIMIT if is_late else StopReason.INTERRUPTED
                _summarize(sinks, given, time.monotonic() - began_s, reason)
                return MissingError.exit_code if is_late else signals.INTERRUPTED

        return interruptible

    return decorate


def _summarize(sinks: Sinks, given: dict[str, Any], wall_s: float, reason: StopReason) -> None:
    """Report a run without jobs. It has done nothing, so it gets no event log."""
    command = shlex.join(["fuzz", *sys.argv[1:]])
    started, finished = interrupted_events(given["selections"], command, wall_s, reason)
    listeners = Listeners((make() for make in sinks(given["as_json"], given.get("junit"))), Stop())
    if given["as_json"]:  # programs rely on the first event of a run
        listeners.receive(started)
    listeners.receive(finished)
    listeners.close()
