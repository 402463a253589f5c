"""The scheduler is fair by weight, with a bonus for discoveries and a minimum share."""

from __future__ import annotations

import dataclasses
import os
import random
from collections.abc import Sequence

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.harness.runs.slots import Turns
from fuzzfarm.harness.workers.scheduler import (
    BONUS,
    FIRST_S,
    FLOOR,
    SLICE_S,
    TimeAccount,
    charge,
    pick,
    pulls,
)


@dataclasses.dataclass(frozen=True, slots=True)
class Job:
    """A simulated job, with its weight and its discoveries per second."""

    weight: float
    finds: float


JOBS = st.lists(
    st.builds(
        Job,
        st.sampled_from([0.5, 1.0, 1.0, 2.0, 5.0]),
        st.sampled_from([0.0, 0.0, 0.1, 1.0, 50.0]),
    ),
    min_size=1,
    max_size=6,
)


def simulate(jobs: Sequence[Job], slices: int, seed: int = 0) -> list[TimeAccount]:
    """Run one job at a time, in slices of slightly varying length. Return the final accounts."""
    rng = random.Random(seed)
    accounts = [TimeAccount(job.weight) for job in jobs]
    for _ in range(slices):
        index = pick(accounts, range(len(jobs)))
        assert index is not None
        ran_s = SLICE_S * rng.uniform(1.0, 1.2)
        pull = pulls(accounts)[index]
        discoveries = round(jobs[index].finds * ran_s)
        accounts[index] = charge(accounts[index], ran_s, discoveries, pull)
    return accounts


def shares(accounts: Sequence[TimeAccount]) -> list[float]:
    total_s = sum(account.ran_s for account in accounts)
    return [account.ran_s / total_s for account in accounts]


def fair(jobs: Sequence[Job]) -> list[float]:
    total = sum(job.weight for job in jobs)
    return [job.weight / total for job in jobs]


@pytest.mark.integration
@given(JOBS, st.integers(0, 9))
@settings(deadline=None, max_examples=60)
def test_the_floor_holds(jobs: list[Job], seed: int) -> None:
    """Over a long run, every job gets at least half of its weighted share."""
    accounts = simulate(jobs, 400, seed)
    slack = 1.2 / 400 * (len(jobs) + 1)
    for share, just in zip(shares(accounts), fair(jobs), strict=True):
        assert share >= FLOOR * just - slack


@pytest.mark.integration
@given(st.lists(st.sampled_from([0.5, 1.0, 2.0, 5.0]), min_size=1, max_size=6))
@settings(deadline=None, max_examples=60)
def test_weights_are_respected(weights: list[float]) -> None:
    """With equal discovery rates, time is divided by weight."""
    jobs = [Job(weight, 0.0) for weight in weights]
    for share, just in zip(shares(simulate(jobs, 500)), fair(jobs), strict=True):
        assert share == pytest.approx(just, abs=0.02)


@pytest.mark.integration
@given(JOBS, st.integers(0, 9))
@settings(deadline=None, max_examples=60)
def test_a_bonus_is_at_most_threefold(jobs: list[Job], seed: int) -> None:
    """Relative to its weight, no job gets more than `BONUS` times the time of another."""
    accounts = simulate(jobs, 600, seed)
    each = [account.ran_s / account.weight for account in accounts]
    one_slice_s = 1.2 * SLICE_S / min(job.weight for job in jobs)
    assert max(each) <= BONUS * (min(each) + one_slice_s) + one_slice_s


def test_a_job_with_discoveries_gets_more_time() -> None:
    """A job with discoveries gets about `BONUS` times the time of an equal job without."""
    found, other = simulate([Job(1.0, 5.0), Job(1.0, 0.0)], 1000)
    assert found.ran_s / other.ran_s == pytest.approx(BONUS, rel=0.1)


def test_a_discovery_is_forgotten() -> None:
    """One discovery does not favor a job forever."""
    account = charge(TimeAccount(), SLICE_S, 100, 1.0)
    for _ in range(60):
        account = charge(account, SLICE_S, 0, 1.0)
    assert pulls([account, charge(TimeAccount(), SLICE_S, 1, 1.0)])[0] < 1.01


def test_pulls_go_from_one_to_bonus() -> None:
    """The job with most discoveries gets the full bonus, and one without gets none.

    Weights multiply it.
    """
    accounts = [TimeAccount(1.0, rate=4.0), TimeAccount(1.0, rate=2.0), TimeAccount(2.0, rate=0.0)]
    assert pulls(accounts) == [BONUS, 2.0, 2.0]
    assert pulls([TimeAccount(2.0)]) == [2.0]
    assert pulls([]) == []


def test_ties_go_to_the_first() -> None:
    """The same accounts always give the same answer."""
    accounts = [TimeAccount(), TimeAccount(), TimeAccount()]
    assert pick(accounts, [2, 1]) == 1
    assert pick(accounts, [0, 1, 2]) == 0
    assert pick(accounts, []) is None
    assert pick([], []) is None


def test_simulations_repeat() -> None:
    """Scheduling has no randomness of its own."""
    jobs = [Job(1.0, 1.0), Job(2.0, 0.0), Job(0.5, 3.0)]
    assert simulate(jobs, 200, seed=7) == simulate(jobs, 200, seed=7)


def test_a_job_below_the_floor_goes_first() -> None:
    """The floor overrides virtual time, so a late job with a bonus cannot starve another."""
    poor = TimeAccount(ran_s=1.0, virtual_s=50.0)
    rich = TimeAccount(ran_s=99.0, virtual_s=1.0)
    assert pick([rich, poor], [0, 1]) == 1
    assert pick([rich, poor], [0]) == 0


def test_an_empty_time_slice_is_not_charged() -> None:
    """An empty time slice does not affect a job's discovery rate."""
    account = TimeAccount(ran_s=3.0, rate=1.0)
    assert charge(account, 0.0, 5, 1.0) == account


def test_first_turns_are_short() -> None:
    """A job's first time slice is short, and each further one doubles its time."""
    turns = Turns([1.0, 1.0], slice_s=3600.0)
    turns.begin(0, discovered=0)
    while not turns.is_over(0):
        os.sched_yield()
    assert FIRST_S <= turns.ran_s(0) < 3600.0
    turns.end(0, discovered=0)
    first_s = turns.ran_s(0)
    turns.begin(0, discovered=0)
    while not turns.is_over(0):
        os.sched_yield()
    assert turns.ran_s(0) >= 2 * first_s


def test_turns_count_what_is_running() -> None:
    """Shares include a time slice in progress. One that never began counts as over."""
    turns = Turns([1.0, 1.0])
    assert turns.share(0) == 0.0
    assert turns.is_over(0)
    assert turns.next([0, 1]) == 0
    turns.begin(0, discovered=0)
    assert not turns.is_over(0)
    assert turns.ran_s(0) > 0.0
    assert turns.share(0) == 1.0
    turns.end(0, discovered=3)
    turns.end(0, discovered=9)  # already ended, so it is charged once
    ran_s = turns.ran_s(0)
    assert ran_s == turns.ran_s(0) > 0.0
    assert turns.next([0, 1]) == 1
