"""The further failing inputs of a crash, which a fix has to pass too.

They are not shown as findings, and they stay when they pass, because the bug may return.
"""

from __future__ import annotations

import base64
import collections
import dataclasses
from collections.abc import Iterable
from typing import Any, Final

from fuzzfarm.harness.failures import meaning as meanings
from fuzzfarm.harness.failures.meaning import Meaning
from fuzzfarm.targets.support.secrets import masking

MOST_OF_ROUTE: Final = 8
MOST_FOUND: Final = 24
"""The number of witnesses that a crash keeps apart from its former examples."""
MOST_FORMER: Final = 12
MAX_BYTES: Final = 1 << 16


@dataclasses.dataclass(frozen=True, slots=True)
class Witness:
    """An input that has shown a crash."""

    data: bytes
    selection: str
    """The check and subject on which it has failed, without a version."""
    time_s: float
    """The time at which it was found. A former example has its `Example.replaced_s`."""
    route: str = ""
    """A digest of the calls that led to the failure, or "" for a former example."""
    meaning: Meaning | None = None
    """The values of a Hypothesis test case."""

    @property
    def input(self) -> bytes:
        """The input to replay."""
        return meanings.attached(self.data, self.meaning)


def of(data: bytes, selection: str, time_s: float, route: str = "") -> Witness:
    """Return the witness for an input, with any meaning that the input carries."""
    unpinned = selection.partition("==")[0]
    return Witness(bytes(data), unpinned, time_s, route, meanings.meaning_of(data))


def kept(witnesses: Iterable[Witness]) -> tuple[Witness, ...]:
    """Return the witnesses that fit into a crash. The result does not depend on their order.

    The oldest ones of each route stay, so a later run cannot displace that of another cause.
    """
    # An imported copy of a witness lacks some of its values, and gives way to the whole one.
    whole = {
        dataclasses.replace(witness, meaning=None): witness
        for witness in sorted(witnesses, key=lambda each: (len(repr(each.meaning)), repr(each)))
    }
    usable = {witness for witness in whole.values() if len(witness.data) <= MAX_BYTES}
    former = [witness for witness in usable if not witness.route]
    former.sort(key=lambda witness: (-witness.time_s, len(witness.data), repr(witness)))
    oldest_first = sorted(
        usable.difference(former),
        key=lambda witness: (witness.time_s, len(witness.data), repr(witness)),
    )
    found = []
    counts = collections.Counter[str]()
    for witness in oldest_first:
        counts[witness.route] += 1
        if counts[witness.route] <= MOST_OF_ROUTE:
            found.append(witness)
    return (*former[:MOST_FORMER], *found[:MOST_FOUND])


def has_secret(witness: Witness) -> bool:
    """Return whether the input or one of its values contains a secret."""
    if masking.hidden(witness.data) != witness.data:
        return True
    values = witness.meaning.values() if witness.meaning else ()
    return any(masking.mask(value.source) != value.source for value in values)


def to_record(witness: Witness) -> dict[str, Any]:
    """Convert a witness to plain values for JSON."""
    record: dict[str, Any] = {
        "input_base64": base64.b64encode(witness.data).decode(),
        "selection": witness.selection,
        "time_s": witness.time_s,
        "route": witness.route,
    }
    if witness.meaning is not None:
        record["meaning"] = dataclasses.asdict(witness.meaning)
    return record


def from_record(record: dict[str, Any]) -> Witness:
    """Convert the result of `to_record` back. Raise KeyError, TypeError or ValueError."""
    return Witness(
        data=base64.b64decode(record["input_base64"], validate=True),
        selection=str(record["selection"]).partition("==")[0],
        time_s=float(record["time_s"]),
        route=str(record["route"]),
        meaning=meanings.from_record(record["meaning"]) if "meaning" in record else None,
    )
