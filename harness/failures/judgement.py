"""The rule, the contract and the calls behind a failure of the user's subject of a target."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable
from typing import Any

from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.contracts import Contract, learned
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import FeatureUse


@dataclasses.dataclass(frozen=True, slots=True)
class Judgement:
    """The facts that a replay has recorded about one failure."""

    rule: str
    """The name of the broken rule, or "" for an exception."""
    needs: tuple[str, ...]
    """The features, traits and digests of valid inputs without which it would go unnoticed."""
    contract: Contract
    """The shape and the traits under which the code was judged."""
    calls: tuple[str, ...]
    """The last calls, each with its outcome."""
    is_untested: bool = False
    """Whether the failure has kept the check from running, as that of a sample does."""

    @classmethod
    def of(cls, error: BaseException, use: FeatureUse, calls: Iterable[Call]) -> Judgement:
        """Return the judgement of a failure in this process."""
        rule = error.rule if isinstance(error, Violation) else ""
        return cls(rule, tuple(sorted(use.needed_by(error))), learned(), tuple(map(str, calls)))

    def with_texts(self, change: Callable[[str], str]) -> Judgement:
        """Return a copy with each text changed that the code under test has shaped."""
        contract = dataclasses.replace(self.contract, shape=change(self.contract.shape))
        return dataclasses.replace(self, contract=contract, calls=tuple(map(change, self.calls)))

    def to_record(self) -> dict[str, Any]:
        """Return the judgement as JSON data."""
        contract = self.contract.to_record()
        return {
            "rule": self.rule,
            "needs": self.needs,
            "contract": contract,
            "calls": self.calls,
            "untested": self.is_untested,
        }

    @classmethod
    def from_record(cls, record: dict[str, Any]) -> Judgement:
        """Convert the result of `to_record` back."""
        return cls(
            str(record["rule"]),
            tuple(map(str, record["needs"])),
            Contract.from_record(record["contract"]),
            tuple(map(str, record["calls"])),
            bool(record.get("untested")),
        )
