"""Notices when the code rejects a valid input that an earlier version accepted.

The rules allow most rejections, because code may have limits. The gate therefore sends valid inputs
to both versions, and adds those that only the base accepts to the contract.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.toolkit import rules
from fuzzfarm.targets.toolkit.contracts import ACCEPTS_VALID_INPUT, Contract
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.owed import Answers
from fuzzfarm.targets.toolkit.results import cause_in

NO_RESULT: Final = "no result"
"""The rejection of code that raises no error."""
_collections: Final[list[dict[str, str]]] = []


def note_rejection(contract: Contract, argument: object, rejection: str) -> None:
    """Record that the code has rejected an input. Raise Violation if its contract forbids that."""
    if not (_collections or contract.accepted):
        return  # the usual case outside the gate, which must not pay for a digest
    digest = hashlib.sha256(ascii(argument).encode()).hexdigest()[:16]
    if _collections:
        _collections[-1][digest] = cause_in(rejection)
    elif digest in contract.accepted:
        rules.depends_on(digest)
        summary = "the code rejects valid input that it used to accept"
        with ACCEPTS_VALID_INPUT:
            raise Violation(
                summary,
                f"{rejection}, for {shown(argument)}; if that is intended, declare the limit or "
                "accept this crash",
                key=f"{summary}: {cause_in(rejection)}",
                owed=Answers(wording="an answer, as before"),
            )


@contextlib.contextmanager
def collecting() -> Iterator[dict[str, str]]:
    """Yield the causes of the rejections within this context, by the digests of their inputs."""
    _collections.append({})
    try:
        yield _collections[-1]
    finally:
        _collections.pop()
