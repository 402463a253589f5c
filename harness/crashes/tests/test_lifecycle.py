"""How reproduction attempts determine the state of a crash."""

import itertools
import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.crashes.lifecycle import STATES, Trial, state


def state_of(
    *trials: Trial,
    seen_in: tuple[str, ...] = (),
    minimized: bool = False,
    filed: bool = False,
) -> str:
    """Return the state, after these trials, of a crash that was first seen at 0 s."""
    return state(trials, seen_s=0.0, seen_in=seen_in, minimized=minimized, filed=filed)


def failed(version: str | None, time_s: float, failed: int = 3) -> Trial:
    """Return a failing trial of three replays."""
    return Trial(version, time_s, failed, 3)


def passed(version: str | None, time_s: float) -> Trial:
    """Return a trial in which no replay failed."""
    return Trial(version, time_s, 0, 3)


@pytest.mark.parametrize(
    ("expected", "trials", "facts"),
    [
        ("new", [], {}),
        ("minimized", [], {"minimized": True}),
        ("filed", [], {"minimized": True, "filed": True}),
        ("confirmed", [failed("1.0", 1)], {}),
        ("minimized", [failed("1.0", 1)], {"minimized": True}),
        ("filed", [failed("1.0", 1)], {"minimized": True, "filed": True}),
        ("flaky", [passed("1.0", 1)], {}),
        ("flaky", [failed("1.0", 1, failed=2)], {"filed": True}),
        ("flaky", [failed("1.0", 1), passed("1.0", 2)], {}),
        ("flaky", [failed("1.0", 1, failed=1), passed("1.1", 2)], {}),
        ("fixed", [failed("1.0", 1), passed("1.1", 2)], {"filed": True}),
        ("fixed", [failed("1.0", 3), passed("1.1", 2)], {}),
        ("fixed", [failed("1.9", 1), passed("1.10", 2)], {}),
        ("confirmed", [passed("1.0", 2), failed("1.1", 1)], {}),
        ("regressed", [failed("1.0", 1), passed("1.1", 2), failed("1.2", 3)], {"filed": True}),
        ("fixed", [failed("1.0", 1), failed("1.2", 3), passed("1.3", 4)], {}),
        ("fixed", [failed(None, 1), passed(None, 2)], {}),
        ("regressed", [passed(None, 2), failed(None, 3)], {}),
        ("flaky", [passed(None, 2), failed(None, 3, failed=1)], {}),
        ("flaky", [failed("no version", 1), passed("no version", 2)], {}),
    ],
)
def test_the_newest_version_decides(
    expected: str, trials: list[Trial], facts: dict[str, bool]
) -> None:
    """A crash is fixed once it stops failing, and regressed if it fails again after that."""
    for order in itertools.permutations(trials):
        minimized, filed = facts.get("minimized", False), facts.get("filed", False)
        assert expected == state_of(*order, minimized=minimized, filed=filed)


def test_an_occurrence_alone_marks_a_version_as_affected() -> None:
    """A version on which the crash occurred counts like one on which a replay failed."""
    assert state_of(failed("1.2", 1), passed("1.1", 2), seen_in=("1.0",)) == "regressed"
    assert state_of(failed("1.0", 1), passed("1.1", 2), seen_in=("1.1",)) == "flaky"


trials = st.builds(
    Trial,
    st.sampled_from([None, "1.0", "1.1", "2.0rc1", "odd"]),
    st.sampled_from([1.0, 2.0, 3.0]),
    st.integers(0, 3),
    st.just(3),
)


@pytest.mark.integration
@given(st.lists(trials, max_size=6), st.randoms())
def test_the_order_of_the_trials_does_not_matter(several: list[Trial], rng: random.Random) -> None:
    """Any set of trials gives a state. Only a failed trial can make a crash regressed."""
    facts = {trial.key: trial for trial in several}
    known = list(facts.values())
    expected = state_of(*known)
    assert expected in STATES
    rng.shuffle(known)
    assert expected == state_of(*known)
    if not any(trial.failed for trial in known):
        assert expected in ("new", "flaky")


def test_a_crash_that_never_passed_has_not_regressed() -> None:
    assert state_of(failed(None, 1.0), failed("2.0", 2.0)) == "confirmed"
