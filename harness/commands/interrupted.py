"""The summary of a `fuzz run` or `fuzz gate` that is interrupted before any job has started."""

from __future__ import annotations

import functools
import pathlib
import shlex
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any

from fuzzfarm.harness.output.listeners import Listeners, Sink
from fuzzfarm.harness.planning.options import Stop
from fuzzfarm.harness.runs.execution import interrupted_events
from fuzzfarm.harness.support import signals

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
            except KeyboardInterrupt:
                signals.hold()
                _summarize(sinks, given, time.monotonic() - began_s)
                return signals.INTERRUPTED

        return interruptible

    return decorate


def _summarize(sinks: Sinks, given: dict[str, Any], wall_s: float) -> None:
    """Report a run without jobs. It has done nothing, so it gets no event log."""
    command = shlex.join(["fuzz", *sys.argv[1:]])
    started, finished = interrupted_events(given["selections"], command, wall_s)
    listeners = Listeners((make() for make in sinks(given["as_json"], given.get("junit"))), Stop())
    if given["as_json"]:  # programs rely on the first event of a run
        listeners.receive(started)
    listeners.receive(finished)
    listeners.close()
