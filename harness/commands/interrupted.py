"""The summary of a `fuzz run` or `fuzz gate` that is interrupted before any job has started."""

from __future__ import annotations

import functools
import pathlib
import shlex
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any

from fuzzfarm.harness import signals
from fuzzfarm.harness.runs.listeners import Listeners, Sink
from fuzzfarm.harness.runs.options import Stop, new_name

Sinks = Callable[[bool, pathlib.Path | None], Sequence[Callable[[], Sink]]]
"""A function from the options --json and --junit to the factories of a command's sinks."""


def summarized(sinks: Sinks) -> Callable[[Callable[..., int]], Callable[..., int]]:
    """Decorate a command, so that a signal ends its planning at once and with a summary."""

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
    from fuzzfarm.harness.runs.events import Event, RunFinished, RunStarted, Said

    events: list[Event] = [
        RunFinished("interrupted", signals.INTERRUPTED, (), (), (), round(wall_s, 3))
    ]
    if given["as_json"]:  # programs rely on the first event of a run
        command = shlex.join(["fuzz", *sys.argv[1:]])
        started = RunStarted(
            given["selections"], jobs=(), budget_s=0.0, seed=0, parallel=0, command=command
        )
        events.insert(0, started)
    listeners = Listeners((make() for make in sinks(given["as_json"], given["junit"])), Stop())
    name = new_name()
    for event in events:
        listeners.hear(Said(name, time.time(), None, event))
    listeners.close()
