"""Raises the violations of the user's runtime. A condition names the last call's `result`."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.functions.own.guests import PHRASES, Guest
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Holds, Owed
from fuzzfarm.targets.toolkit.rules import Rule

SUCCEEDS: Final = Holds("result is not False", wording="a success")
FAILS: Final = Holds("result is False", may_reject=True, wording="an error")


def require(holds: bool, rule: Rule, summary: str, owed: Owed, guest: Guest = Guest.EMPTY) -> None:
    """Raise Violation unless a rule holds. Each guest gives a crash of its own."""
    with rule:
        if not holds:
            raise Violation(summary, key=f"{summary}: {guest}", owed=owed, facts=PHRASES.get(guest))
