"""Names the phases of a command that may take long. `status_line` shows the innermost one."""

from __future__ import annotations

import contextlib
import dataclasses
import math
import time
from collections.abc import Callable, Collection, Iterator
from typing import Final, TypeVar

from fuzzfarm.targets.support import status_line
from fuzzfarm.targets.support.output_streams import printable

Item = TypeVar("Item")
MIN_SHARE: Final = 0.05
"""The share of the work from which the time of the rest is estimated."""
MIN_SECONDS: Final = 2.0
PERCENT: Final = "%"
"""The unit of work whose amounts appear nowhere else in the output, and are shown as a share."""


@dataclasses.dataclass(slots=True, eq=False)
class Phase:
    """A part of a command's work."""

    title: str
    limit_s: float = math.inf
    unit: str = ""
    count: Callable[[], tuple[int, int]] = lambda: (0, 0)
    """A function that returns the finished units and their total, which is 0 if it is unknown.

    Another thread calls it.
    """
    began_s: float = dataclasses.field(default_factory=time.monotonic)

    def text(self, spent_s: float) -> str:
        """Return the title, the progress and the time that is left after `spent_s` seconds."""
        done, total = self.count()
        parts = []
        if total and self.unit == PERCENT:
            parts.append(f"{100 * done // total} %")
        elif total:
            parts.append(f"{done:,} of {total:,} {self.unit}")
        elif done:
            parts.append(f"{done:,} {self.unit}")
        left_s, estimate_s = self.limit_s - spent_s, math.inf
        if spent_s >= MIN_SECONDS and MIN_SHARE * total <= done < total:
            estimate_s = spent_s * (total - done) / done
        if estimate_s < left_s:
            parts.append(f"about {_rounded_up(estimate_s)} left")
        elif 0 < left_s < math.inf:
            parts.append(f"up to {_rounded_up(left_s)} left")
        else:
            parts.append(f"{spent_s:.0f} s so far")
        return f"{self.title}: {', '.join(parts)}"

    def __str__(self) -> str:
        return self.text(time.monotonic() - self.began_s)


def _rounded_up(seconds: float) -> str:
    return f"{math.ceil(seconds)} s" if seconds <= 120 else f"{math.ceil(seconds / 60)} min"


@contextlib.contextmanager
def phase(
    title: str,
    limit_s: float = math.inf,
    unit: str = "",
    count: Callable[[], tuple[int, int]] = lambda: (0, 0),
) -> Iterator[None]:
    """Show a phase during the block, or during each call of a function that this decorates."""
    if status_line.elapsed_s() is None:
        yield
        return
    current = Phase(printable(title), limit_s, unit, count)
    status_line.phases.append(current)
    try:
        yield
    finally:
        status_line.phases.remove(current)


def tracked(title: str, items: Collection[Item], unit: str) -> Iterator[Item]:
    """Yield the items, and show how many of them are finished."""
    done = 0
    with phase(title, unit=unit, count=lambda: (done, len(items))):
        for item in items:
            yield item
            done += 1
