"""Checks that a function's time grows linearly with its input, in a small share of the run.

An input with `REPEAT` markers describes one measurement: `HEAD|LEFT|MIDDLE|RIGHT|TAIL`, in which
`LEFT` and `RIGHT` are repeated. Ordinary inputs are therefore quick to replay and to minimize.
"""

from __future__ import annotations

import collections
import dataclasses
import random
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.toolkit import cpu_time, growth, large_growth, resource
from fuzzfarm.targets.toolkit.growth import Growth
from fuzzfarm.targets.toolkit.oracles import Violation

SHARE: Final = 0.1
"""The fraction of CPU time that measurements may use."""
CREDIT_S: Final = 0.2
"""The extra CPU seconds for measurements, so that a short run makes some, too."""
LONGEST_BYTES: Final = 256
"""The size above which an input is not grown. Its parts also occur in shorter inputs."""
LARGE_BYTES: Final = 1 << 18
HARMFUL_S: Final = 0.5
"""The CPU seconds that `LARGE_BYTES` must take for superlinear time to be worth a report."""
COMPARED_BYTES: Final = tuple(1 << bits for bits in (11, 14, 17, 20))
"""The sizes whose times an exported test of a `Large` pattern compares, each with the previous."""
SETTLED_S: Final = 0.004


class Scaling:
    """The time budget and the history of a worker's measurements."""

    def __init__(self) -> None:
        self._since_s: float | None = None
        self._spent_s = 0.0
        self._measured = collections.Counter[int]()

    def proposal(self, data: bytes, rng: random.Random) -> bytes | None:
        """Return an input that measures a part of `data`, or None if no measurement is due."""
        if resource.deterministic or resource.every >= resource.NEVER:
            return None
        now_s = resource.worked_s()
        self._since_s = self._since_s or now_s
        is_due = self._spent_s <= CREDIT_S + SHARE * (now_s - self._since_s)
        if not is_due or not 0 < len(data) <= LONGEST_BYTES:
            return None
        ways = growth.ways(data, count=growth.CANDIDATES)
        rng.shuffle(ways)
        way = min(ways, key=lambda it: self._measured[it.key()])
        self._measured[way.key()] += 1
        if rng.random() < 0.3:  # a mismatch after the repetition makes a pattern backtrack
            way = dataclasses.replace(way, tail=growth.STOP + way.tail)
        self._spent_s += resource.worked_s() - now_s
        return large_growth.stored(way)

    def require_linear(self, run: Callable[[bytes], object], way: Growth) -> None:
        """Raise Violation if the time of `run` grows too fast, and is long for a large input."""
        if isinstance(way, large_growth.Large):  # the engine has a budget of its own for these
            large_growth.require_linear("not linear", run, way)
            return
        started_s = resource.worked_s()
        # A replay grows the input further, so that a finding near the threshold reproduces.
        is_replay = resource.every <= 1
        limit, settled_s = (LARGE_BYTES, growth.ENOUGH_S) if is_replay else (1 << 16, SETTLED_S)
        try:
            growth.require_slope("not linear", run, way, limit_bytes=limit, settled_s=settled_s)
        except Violation:
            with cpu_time.bare():
                if cpu_time.timed(run, way.at(LARGE_BYTES)) >= HARMFUL_S:
                    raise
        finally:
            self._spent_s += resource.worked_s() - started_s
