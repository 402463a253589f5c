"""Tracks the time slices of jobs by the clock, on behalf of the scheduler."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Mapping, Sequence

from fuzzfarm.harness.workers import scheduler

LIGHT = 8
"""The factor by which a job must weigh less than another to get shorter time slices."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Slice:
    began_s: float
    discovered: int
    pull: float


class Turns:
    """The scheduler accounts of all jobs, by index, and the time slices in progress."""

    def __init__(self, weights: Sequence[float], slice_s: float = scheduler.SLICE_S) -> None:
        """Create the accounts. `slice_s` is the longest time slice while other jobs are waiting.

        Up to that limit, a slice lasts as long as all of the job's earlier slices together. Every
        job thus gets a short slice early, which finds shallow bugs without delay.
        """
        self._slice_s = slice_s
        self._accounts = [scheduler.TimeAccount(weight) for weight in weights]
        self._slices: dict[int, _Slice] = {}
        self._floor = scheduler.FLOOR
        self._weighed: set[int] = set()

    def add(self, weight: float) -> None:
        """Create the account of one more job."""
        self._accounts.append(scheduler.TimeAccount(weight))

    def weigh(self, weights: Mapping[int, float]) -> None:
        """Replace the weights of the jobs that compete from now on.

        A job that joins them starts level with the others, so that it does not catch up on the
        time in which it was suspended. For the same reason, no job has a minimum share any more.
        """
        self._floor = 0.0
        staying = [self._accounts[index].virtual_s for index in self._weighed & weights.keys()]
        least_s, has_newcomer = min(staying, default=0.0), len(staying) < len(weights)
        for index, weight in weights.items():
            virtual_s = self._accounts[index].virtual_s if index in self._weighed else least_s
            if has_newcomer:  # jobs drift apart while each of them has a slot of its own
                virtual_s = min(virtual_s, least_s + self._slice_s / weight)
            self._accounts[index] = dataclasses.replace(
                self._accounts[index], weight=weight, virtual_s=virtual_s
            )
        self._weighed = set(weights)

    def reweigh(self, weights: Mapping[int, float]) -> None:
        """Change the weights of the competing jobs, for the time from now on.

        Each job keeps its lead over the others in real seconds, so one that finds something again
        runs soon. The weights include each job's minimum share.
        """
        self._floor = 0.0
        known = self._weighed & weights.keys() or weights.keys()
        least_s = min((self._accounts[index].virtual_s for index in known), default=0.0)
        for index, weight in weights.items():
            account = self._accounts[index]
            lead_s = max(account.virtual_s - least_s, 0.0) * account.weight
            # Jobs drift apart while each of them has a slot of its own.
            virtual_s = least_s + min(lead_s, 2 * self._slice_s) / weight
            self._accounts[index] = dataclasses.replace(account, weight=weight, virtual_s=virtual_s)
            if current := self._slices.get(index):
                pull = current.pull * weight / account.weight
                self._slices[index] = dataclasses.replace(current, pull=pull)
        self._weighed = set(weights)

    def next(self, waiting: Sequence[int]) -> int | None:
        """Return the index of the waiting job that runs next."""
        return scheduler.pick(self._accounts, waiting, self._floor)

    def begin(self, index: int, discovered: int) -> None:
        """Begin a time slice for the job, which has found `discovered` features so far."""
        pull = scheduler.pulls(self._accounts)[index]
        self._slices[index] = _Slice(time.monotonic(), discovered, pull)

    def has(self, index: int) -> bool:
        """Return whether the job has a time slice in progress."""
        return index in self._slices

    def is_over(self, index: int) -> bool:
        """Return whether the job has used up its time slice."""
        current = self._slices.get(index)
        account, heaviest = self._accounts[index], max(other.weight for other in self._accounts)
        # One whole slice could be more than the share of a light job in a short run.
        longest_s = self._slice_s * min(1.0, LIGHT * account.weight / heaviest)
        slice_s = min(max(min(account.ran_s, longest_s), scheduler.FIRST_S), self._slice_s)
        return current is None or time.monotonic() - current.began_s >= slice_s

    def end(self, index: int, discovered: int) -> None:
        """End the job's time slice, and charge the time to its account."""
        current = self._slices.pop(index, None)
        if current is not None:
            self._accounts[index] = scheduler.charge(
                self._accounts[index],
                time.monotonic() - current.began_s,
                max(discovered - current.discovered, 0),
                current.pull,
            )

    def ran_s(self, index: int) -> float:
        """Return the seconds that the job has run so far."""
        current = self._slices.get(index)
        now = time.monotonic() - current.began_s if current is not None else 0.0
        return self._accounts[index].ran_s + now

    def share(self, index: int) -> float:
        """Return the job's share of the total running time of all jobs, from 0 to 1."""
        ran_s = [self.ran_s(other) for other in range(len(self._accounts))]
        total_s = sum(ran_s)
        return ran_s[index] / total_s if total_s else 0.0
