"""Chooses the next job to run, with weighted fair time slices and a bonus for new coverage.

Every job has a virtual runtime: the seconds that it has run, divided by its effective weight, or
*pull*. The waiting job with the lowest virtual runtime runs next, as in Linux's completely fair
scheduler. The pull is the check's weight times a bonus between 1 and `BONUS`, which grows with the
job's recent discovery rate. A job that has received less than `FLOOR` of its weighted share of the
time runs first, regardless of its bonus.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence

FIRST_S = 0.08
"""The length in seconds of a job's first time slice, which is also the minimum for any slice."""
SLICE_S = 2.0
"""The seconds that a job runs before another job may take its worker slot."""
BONUS = 3.0
FLOOR = 0.5
MEMORY = 0.7
"""The fraction of the earlier discovery rate that still counts after one more time slice."""


@dataclasses.dataclass(frozen=True, slots=True)
class TimeAccount:
    """The time that one job has used so far, and its discovery rate."""

    weight: float = 1.0
    ran_s: float = 0.0
    virtual_s: float = 0.0
    rate: float = 0.0
    """The discoveries per second, smoothed over time slices."""


def charge(account: TimeAccount, ran_s: float, discoveries: int, pull: float) -> TimeAccount:
    """Return the account after a time slice of `ran_s` seconds with this many discoveries at this
    pull.
    """
    if ran_s <= 0:
        return account
    rate = MEMORY * account.rate + (1 - MEMORY) * discoveries / ran_s
    return dataclasses.replace(
        account,
        ran_s=account.ran_s + ran_s,
        virtual_s=account.virtual_s + ran_s / pull,
        rate=rate,
    )


def pulls(accounts: Sequence[TimeAccount]) -> list[float]:
    """Return the pull of each account: its weight times its discovery bonus."""
    best = max((account.rate for account in accounts), default=0.0)
    return [
        account.weight * (1.0 + (BONUS - 1.0) * (account.rate / best if best > 0 else 0.0))
        for account in accounts
    ]


def pick(
    accounts: Sequence[TimeAccount], waiting: Sequence[int], floor: float = FLOOR
) -> int | None:
    """Return the index of the waiting job that runs next, or None if no job is waiting.

    The lowest index wins a tie.
    """
    if not waiting:
        return None
    total_s = sum(account.ran_s for account in accounts)
    weights = sum(account.weight for account in accounts)

    def order(index: int) -> tuple[bool, float, int]:
        account = accounts[index]
        floor_s = floor * total_s * account.weight / weights
        return (account.ran_s >= floor_s, account.virtual_s, index)

    return min(waiting, key=order)
