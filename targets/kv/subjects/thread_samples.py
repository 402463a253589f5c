"""Shows whether the user's store has threads with timers, which can run in virtual time."""

from __future__ import annotations

import contextlib
import enum
from typing import Final

from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.kv.interface import Features
from fuzzfarm.targets.kv.subjects.shape import Shape

_WAITS_S: Final = (1, 4, 15, 100)
_MOST_WAKEUPS_PER_S: Final = 10
"""The rate above which waiting costs too much for a thread that only frees memory."""


class Timers(enum.Enum):
    """The part that the timers of a store's threads play."""

    NONE = enum.auto()
    POLLING = enum.auto()
    """They wake too often to be run, and a key also expires without them."""
    OPTIONAL = enum.auto()
    """They tidy up, but a key also expires without them."""
    NEEDED = enum.auto()


def timers_of(shape: Shape, features: Features, *, is_asynchronous: bool) -> Timers:
    """Observe a new store, in which a key expires."""
    expires = shape.sets_deadlines or bool(features.lifetime)
    with (
        contextlib.suppress(Exception),  # this is a crash, which the machine will find
        Timeline(is_asynchronous=is_asynchronous, has_threads=True) as timeline,
    ):
        calls = shape.calls(timeline)
        calls.set_briefly("sample", "value")
        for seconds in (*_WAITS_S, features.lifetime):
            if timeline.has_started_threads and not timeline.thread_wakeups:
                # An error of a thread is left to the machine, which needs the timers to find it.
                with contextlib.suppress(Exception):
                    timeline.wait(seconds)
        wakeups = timeline.thread_wakeups
        waited_s = timeline.elapsed_s
        calls.delete("sample")
        if not wakeups:
            return Timers.NONE
        calls.set_briefly("sample", "value")
        timeline.skip(sum(_WAITS_S) + features.lifetime)
        is_kept = calls.get("sample") is not None
        calls.delete("sample")
        if expires and is_kept:
            return Timers.NEEDED
        if wakeups <= _MOST_WAKEUPS_PER_S * waited_s:
            return Timers.OPTIONAL
        return Timers.POLLING
    return Timers.NONE
