"""Makes the virtual time in which a subject of the check `due` runs."""

from __future__ import annotations

from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.scheduler.interface import Behavior, Parts


def timeline_of(
    parts: Parts, begin_s: float, kind: type[Timeline] = Timeline, *, has_failures: bool = False
) -> Timeline:
    """Return a timeline with the event loop and the timers that the subject needs.

    With `has_failures`, it may sleep or start a timer to retry a job, which no sample has shown.
    """
    has_threads = parts.has_threads or (has_failures and Behavior.FAILS in parts.behaviors)
    return kind(begin_s=begin_s, is_asynchronous=parts.is_asynchronous, has_threads=has_threads)
