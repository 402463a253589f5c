"""The record of how a user's subject is called, and of the rules that apply to it.

The user declares *features*. Samples show the *shape* and the *traits*, such as that a parser
reports how many bytes it has used. Code that has once had a trait owes it from then on.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.toolkit import features
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.rules import Rule

METHOD_NAMES: Final = "method-names"
"""The key of the setting `methods` in the settings of a described subject."""
SETTING: Final = "contract"
"""The key of the contract in the settings that an adapter receives."""
KEEPS_CONTRACT: Final = Rule(
    "keeps-contract",
    "Code keeps its signature, and all that it has provided before.",
    "an earlier version of the code",
)
ACCEPTS_VALID_INPUT: Final = Rule(
    "accepts-valid-input",
    "The code accepts some valid input, and all that the base of a change accepts.",
    "an earlier version of the code",
)
REJECTED: Final = "rejected"
"""The excuse of that rule for a rejection that a limit or a policy may explain."""


@dataclasses.dataclass(frozen=True, slots=True)
class Contract:
    """The contract of one subject, or the part of it that one source knows."""

    shape: str = ""
    """The name of the way to call the code. It is empty before the first contact."""
    provides: frozenset[str] = frozenset()
    """The traits that the code owes."""
    lacks: frozenset[str] = frozenset()
    """The traits that the settings give up, whichever source has them."""
    features: Mapping[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """The declared features, with the keys and values of the settings."""
    accepted: frozenset[str] = frozenset()
    """The digests of valid inputs that the code must accept, because an earlier version did."""
    lost: frozenset[str] = frozenset()
    """The owed traits that the samples of one version did not show."""

    def before(self, other: Contract) -> Contract:
        """Return this contract with the items that only a source of lower rank knows.

        >>> settings = Contract("a", lacks=frozenset("x"))
        >>> settings.before(Contract("b", frozenset("xy"))).to_record()
        {'shape': 'a', 'provides': ['y'], 'lacks': ['x']}
        """
        return Contract(
            shape=self.shape or other.shape,
            provides=(self.provides | other.provides) - self.lacks,
            lacks=self.lacks,
            features=self.features,
            accepted=self.accepted | other.accepted,
        )

    def to_record(self) -> dict[str, Any]:
        """Return the items that are set as JSON data."""
        record = {
            "shape": self.shape,
            "provides": sorted(self.provides),
            "lacks": sorted(self.lacks),
            "features": dict(self.features),
            "accepted": sorted(self.accepted),
            "lost": sorted(self.lost),
        }
        return {key: value for key, value in record.items() if value}

    @classmethod
    def from_record(cls, record: Any) -> Contract:
        """Return the contract in JSON data. Raise TypeError or ValueError if it is malformed."""
        fields = dict(record)

        def words(key: str) -> frozenset[str]:
            return frozenset(map(str, fields.get(key, ())))

        return cls(
            shape=str(fields.get("shape", "")),
            provides=words("provides"),
            lacks=words("lacks"),
            features=dict(fields.get("features", {})),
            accepted=words("accepted"),
            lost=words("lost"),
        )

    @classmethod
    def of(cls, settings: Mapping[str, Any]) -> Contract:
        """Return the contract in the settings of a subject, which is empty for most subjects."""
        return cls.from_record(settings.get(SETTING, {}))


def with_declarations(settings: Mapping[str, Any], lines: Iterable[str]) -> dict[str, Any]:
    """Return the settings of a subject with further features."""
    contract = Contract.of(settings)
    declared = features.extended(contract.features, lines)
    return {**settings, SETTING: dataclasses.replace(contract, features=declared).to_record()}


def method_names(settings: Mapping[str, Any]) -> dict[str, str]:
    """Return the methods that the settings of a subject name, by their operations."""
    return dict(settings.get(METHOD_NAMES, {}))


class BrokenSampleError(Exception):
    """The code fails on a sample, so that no check can run. `failure` is the crash to report."""

    def __init__(self, failure: Exception, sample: str) -> None:
        super().__init__(f"{failure}: {sample}")
        self.failure = failure
        self.sample = sample
        """The calls that show the failure."""
        self.calls: Sequence[Call] = ()
        """The records of those calls, if they are known."""
        self.shape = ""
        """The shape in which the code should have answered, if that is known."""
        self.trait = ""
        """The trait that the code has lost, if that is the failure."""
        self.module = ""
        self.code: object = None
        """The user's code in that module, unless the import has failed."""


_learned = Contract()


def learned() -> Contract:
    """Return the shape and the traits of the subject that this process has adapted last."""
    return _learned


def announce(contract: Contract) -> None:
    """Set the result of `learned`."""
    global _learned  # noqa: PLW0603 - each target's adapter returns a type of its own
    _learned = contract
