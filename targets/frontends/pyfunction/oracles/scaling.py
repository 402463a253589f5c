"""Checks that a function's time grows linearly with its input.

An input with `REPEAT` markers describes one measurement: `HEAD|LEFT|MIDDLE|RIGHT|TAIL`, in which
`LEFT` and `RIGHT` are repeated. Ordinary inputs are therefore quick to replay and to minimize.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.toolkit import cpu_time, growth, large_growth, resource
from fuzzfarm.targets.toolkit.growth import Growth
from fuzzfarm.targets.toolkit.oracles import Violation

LARGE_BYTES: Final = 1 << 18
HARMFUL_S: Final = 0.5
"""The CPU seconds that `LARGE_BYTES` must take for superlinear time to be worth a report."""
COMPARED_BYTES: Final = tuple(1 << bits for bits in (11, 14, 17, 20))
"""The sizes whose times an exported test of a `Large` pattern compares, each with the previous."""


def require_linear(run: Callable[[bytes], object], way: Growth) -> None:
    """Raise Violation if the time of `run` grows too fast, and is long for a large input.

    The search proposes only `Large` patterns. Other ones come from stored crashes.
    """
    if isinstance(way, large_growth.Large):
        large_growth.require_linear("not linear", run, way)
    elif resource.every <= 1:
        try:
            growth.require_slope(
                "not linear", run, way, limit_bytes=LARGE_BYTES, settled_s=growth.ENOUGH_S
            )
        except Violation:
            with cpu_time.bare():
                if cpu_time.timed(run, way.at(LARGE_BYTES)) >= HARMFUL_S:
                    raise
