"""Declared exceptions: how a subject may break a promise, and why that is fair.

Each is counted when it excuses something, so that one that is no longer needed can be told: a run
names in its journal, for each job, those that excused nothing.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable, Iterable
from typing import Final

fired: Final[collections.Counter[str]] = collections.Counter()
"""Name of each exemption declared in this process → how often it excused something."""


@dataclasses.dataclass(frozen=True, slots=True)
class Exemption:
    """A way in which subjects may differ from what a check expects."""

    name: str
    reason: str
    """Where it is documented, or why it is fair."""
    applies: Callable[..., bool]
    """Condition: whether it excuses a case. The check says which arguments it gets."""

    def excuses(self, *what: object) -> bool:
        """Whether it applies to `what`; counted when it does."""
        if not self.applies(*what):
            return False
        fired[self.name] += 1
        return True


def declare(exemptions: Iterable[Exemption]) -> None:
    """Note that a check of this process may ask these."""
    for exemption in exemptions:
        fired.setdefault(exemption.name, 0)


def silent() -> tuple[str, ...]:
    """Names of the exemptions declared in this process that have excused nothing, sorted."""
    return tuple(sorted(name for name, count in fired.items() if not count))
