"""Ranks crashes by the harm that they can do."""

from __future__ import annotations

import enum
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes.cause_groups.differences import is_wording
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.security import security_reason
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.rules import Severity

SEVERITIES: Final = (
    "security",
    "process crash",
    "hang",
    "resource use",
    "exception",
    "wrong result",
    "wording",
)
"""The severities that JSON output and stored decisions have, from the highest to the lowest."""
_OF_KIND: Final = {
    "death": "process crash",
    "hang": "hang",
    "memory": "resource use",
    "leak": "resource use",
    "oracle": "wrong result",
}
_CORRUPTION: Final = SEVERITIES.index("hang") + 0.5
"""The place of a wrong answer without an error, which nobody notices until it has spread."""


class Harm(enum.StrEnum):
    """The tiers in which findings are listed, from the most harmful to the least."""

    SECURITY = "security"
    VALID = "valid input"
    """This is also the tier of a crash whose target does not classify its inputs."""
    EXTREME = "extreme input"
    MALFORMED = "malformed input"
    LENIENCY = "leniency"


_TIERS: Final[tuple[Harm, ...]] = tuple(Harm)


class Rank(NamedTuple):
    """A sort key that puts the more harmful of two crashes first."""

    tier: int
    is_unconvincing: bool
    severity: float

    @property
    def harm(self) -> Harm:
        """The tier's name."""
        return _TIERS[self.tier]


def severity_of(crash: Crash) -> str:
    """Return the severity of a crash, which is one of `SEVERITIES`."""
    failure = crash.example.failure
    is_declared = failure.demonstration and failure.demonstration.severity is Severity.SECURITY
    if is_declared or security_reason(failure, crash.target):
        return "security"
    return "wording" if is_wording(failure) else _OF_KIND.get(crash.kind, "exception")


def harm_of(crash: Crash) -> Harm:
    """Return the tier of a crash, from its broken rule and the class of its input."""
    demonstration = crash.example.failure.demonstration
    if severity_of(crash) == SEVERITIES[0]:
        return Harm.SECURITY
    if demonstration is None:
        return Harm.VALID
    if demonstration.severity is Severity.LENIENCY:
        return Harm.LENIENCY
    if demonstration.input_class is InputClass.VALID:
        is_costly = demonstration.severity is Severity.RESOURCES
        return Harm.EXTREME if is_costly else Harm.VALID
    # A peer can stop a server with such a bug, whether or not its input is valid.
    exhausts = demonstration.severity is Severity.RESOURCES or crash.kind in ("hang", "memory")
    if demonstration.input_class is InputClass.EXTREME or exhausts:
        return Harm.EXTREME
    return Harm.MALFORMED


def rank_of(crash: Crash) -> Rank:
    """Return the rank by which summaries, lists, pages and the filing of issues are ordered."""
    demonstration = crash.example.failure.demonstration
    tier = _TIERS.index(harm_of(crash))
    severity: float = SEVERITIES.index(severity_of(crash))
    if demonstration is None:
        return Rank(tier, False, severity)
    if severity == SEVERITIES.index("wrong result") and not demonstration.is_rejection:
        severity = _CORRUPTION
    return Rank(tier, not demonstration.is_convincing, severity)
