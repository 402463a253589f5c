"""The record of one rule that a target's checks apply. Each target has them in `checks/rules.py`.

A feature is named by its key in the settings, and one word of a list as `KEY:WORD`.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import enum
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.toolkit.oracles import Violation

DECLARED: Final = "the subject's declaration"
"""The source of a rule that no specification has."""
counts: Final[collections.Counter[str]] = collections.Counter()
"""The number of cases that each rule has judged in this process, and that each excuse covered."""


class Severity(enum.StrEnum):
    """The harm that breaking a rule does, from the most to the least."""

    SECURITY = "security"
    WRONG_ANSWER = "wrong answer"
    RESOURCES = "resources"
    LENIENCY = "leniency"


@dataclasses.dataclass(frozen=True, slots=True)
class Rule:
    """A demand on a subject. `with RULE:` judges one case, and names the rule in its violation."""

    name: str
    sentence: str
    source: str
    severity: Severity = Severity.WRONG_ANSWER
    needs: tuple[str, ...] = ()
    """The features and traits that switch the rule on, or that set its bounds."""

    def for_words(self, words: Iterable[str], more: Iterable[str] = ()) -> Rule:
        """Return a list feature's rule for a case that needs these words, and further features."""
        needs = (f"{self.needs[0]}:{word}" for word in sorted(words))
        return dataclasses.replace(self, needs=(*more, *needs))

    def require(self) -> None:
        """Make the run count as not tested unless the rule judges some case."""
        counts.setdefault(self.name, 0)

    def count(self) -> None:
        """Count a case that the rule judges."""
        counts[self.name] += 1
        if watches:
            watches[-1].judged.update(self.needs)

    def __enter__(self) -> None:
        self.count()

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if isinstance(error, Violation) and not error.rule:
            self.broken(error)

    def broken(self, violation: Violation) -> Violation:
        """Name this rule in a violation, and return that."""
        violation.rule = self.name
        violation.needs = self.needs
        violation.broken = self
        return violation

    def excuse(self, name: str) -> None:
        """Count a case on which the rule gives no verdict, for the reason with this name."""
        counts[self.key_of(name)] += 1

    def key_of(self, excuse: str) -> str:
        """Return the key in `counts` for the cases that an excuse has covered."""
        return f"{self.name} excused {excuse}"


@dataclasses.dataclass(slots=True)
class FeatureUse:
    """The features that have made a difference to one test case."""

    judged: set[str] = dataclasses.field(default_factory=set)
    """The features that the case has tested."""
    shaping: set[str] = dataclasses.field(default_factory=set)
    """Those of them without which the case would be another one, whichever rule it breaks."""

    def needed_by(self, error: BaseException) -> set[str]:
        """Return the features without which this failure of the case would go unnoticed."""
        if isinstance(error, Violation):
            return self.shaping.union(error.needs)
        return set(self.shaping)


watches: Final[list[FeatureUse]] = []
"""The open watches. A search has none, so a check can skip the work that only they need."""


@contextlib.contextmanager
def watching() -> Iterator[FeatureUse]:
    """Yield the record of the features that make a difference within this context."""
    watches.append(FeatureUse())
    try:
        yield watches[-1]
    finally:
        watches.pop()


def depends_on(*features: str) -> None:
    """Record that these features have shaped the input or the model of the running case."""
    if watches:
        watches[-1].judged.update(features)
        watches[-1].shaping.update(features)
