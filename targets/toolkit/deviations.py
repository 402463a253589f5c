"""Known deviations: accepted ways in which a subject differs from what a check expects.

Each use of a deviation is counted, so that obsolete ones can be found. A run's event log lists the
deviations that each job never used.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable, Iterable
from typing import Final

fired: Final[collections.Counter[str]] = collections.Counter()
"""The number of uses of each deviation that is declared in this process, by name."""


@dataclasses.dataclass(frozen=True, slots=True)
class Exemption:
    """A known deviation: an accepted way in which a subject differs from what a check expects."""

    name: str
    reason: str
    """Where the behaviour is documented, or why it is acceptable."""
    applies: Callable[..., bool]
    """A predicate that is true for the cases that the deviation covers.

    The check defines its arguments.
    """

    def excuses(self, *what: object) -> bool:
        """Return whether the deviation covers the case `what`, and count the use if it does."""
        if not self.applies(*what):
            return False
        fired[self.name] += 1
        return True


def declare(exemptions: Iterable[Exemption]) -> None:
    """Register the deviations that a check in this process may use."""
    for exemption in exemptions:
        fired.setdefault(exemption.name, 0)


def silent() -> tuple[str, ...]:
    """Return the sorted names of the deviations that this process declared but never used."""
    return tuple(sorted(name for name, count in fired.items() if not count))
