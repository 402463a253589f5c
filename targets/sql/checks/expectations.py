"""The owed outcomes of violations, from which `explaining/` writes a script."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.sql.inputs.pairs import Pair
from fuzzfarm.targets.toolkit.owed import Holds, Owed, Same


@dataclasses.dataclass(frozen=True)
class Digests(Owed):
    """Digests that keep the claim of a pair, unlike these two."""

    relates_calls = True

    pair: Pair
    first: str
    second: str | None
    shown: str = ""
    """The literal of the first statement that the check has found in its digest, if any."""


@dataclasses.dataclass(frozen=True)
class Shorter(Owed):
    """A text whose digest must have at most `most` characters."""

    text: str
    most: int
    counts_placeholders_once: bool = False
    advice: str = ""
    """The way to allow such a digest."""


STRING: Final = Holds(
    "isinstance(digest, str)", may_reject=True, wording="a string, or a rejection"
)
NOT_EMPTY: Final = Holds(
    "digest.strip()", may_reject=True, wording="a digest that is not empty, or a rejection"
)
UTF_8: Final = Holds(
    'digest.encode("utf-8", "replace").decode() == digest', may_reject=True, wording="valid Unicode"
)
IDEMPOTENT: Final = Same(may_reject=True, wording="the same digest again")
