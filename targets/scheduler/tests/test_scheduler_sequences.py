"""A short stored sequence of the state machine's rules exposes each injected scheduler bug."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.scheduler.checks.machine.disk import Death
from fuzzfarm.targets.scheduler.checks.machine.jobs import machine
from fuzzfarm.targets.scheduler.checks.machine.operations import (
    Add,
    AddText,
    Operation,
    Pause,
    Remove,
    Resume,
    Update,
)
from fuzzfarm.targets.scheduler.checks.machine.timetable import Timetable
from fuzzfarm.targets.scheduler.reference.scheduler import Scheduler
from fuzzfarm.targets.scheduler.reference.store import COPIES
from fuzzfarm.targets.scheduler.tests.test_scheduler_machine import (
    EACH_HALF_HOUR,
    EVERY_DAY,
    FAILURES,
    HALF_PAST_TWO,
    INJECTED,
    REFERENCE,
    part,
)
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation

Step = tuple[str, dict]
"""The name of a rule and its arguments. `data` lists the values that the rule draws."""

START_S = 1_704_067_200  # 1 January 2024, 00:00 UTC
DUE_S = START_S + 1800
DAY_S = 86_400
OFTEN = Timetable(*EACH_HALF_HOUR)
NIGHTLY = Timetable(*HALF_PAST_TWO, zone="Europe/Berlin")
MIDNIGHT = (part("0", 0), part("0", 0))
MONTHLY = Timetable(*MIDNIGHT, part("15", 15), *EVERY_DAY[1:])
LEAP_DAYS = Timetable(*MIDNIGHT, part("29", 29), part("2", 2), EVERY_DAY[2])


def operate(operation: Operation, ticker: int = 0) -> Step:
    return "operate", {"data": [operation], "ticker": ticker}


def wait(seconds: int) -> Step:
    return "wait", {"data": [seconds]}


ADD, PAUSE = operate(Add("a", OFTEN)), operate(Pause("a"))
RESTART = ("restart", {})
DAMAGE = ("damage", {"copy": COPIES[0], "damage": ("cut", 128), "restarts": True})
RUN_AND_GO_BACK = (ADD, wait(1800), ("jump_back", {"seconds": 600}))
SHOWN: dict[str, list[Step]] = {
    "written-in-place": [ADD, DAMAGE],
    "renamed-unsynced": [ADD, ("lose_power", {"death": Death(0, power=True)})],
    "corrupt-is-empty": [ADD, DAMAGE],
    "lost-update": [ADD, operate(Add("b", OFTEN), ticker=1)],
    "unlocked": [("at_once", {"data": [Add("a", OFTEN), Add("b", OFTEN), False], "step": 3})],
    "memory-first": [("fill", {"data": [Add("a", OFTEN)], "at": 3, "ticker": 0})],
    "slots-pile-up": [ADD, wait(DAY_S)],
    "next-from-slot": [ADD, wait(DAY_S)],
    "forgets-pause": [ADD, PAUSE, RESTART],
    "removed-returns": [ADD, ("at_once", {"data": [True, DUE_S, Remove("a"), False], "step": 4})],
    "update-keeps-next": [ADD, operate(Update("a", NIGHTLY))],
    "update-resumes": [ADD, PAUSE, operate(Update("a", NIGHTLY))],
    "resume-catches-up": [ADD, PAUSE, wait(DAY_S), operate(Resume("a"))],
    "back-in-time": [*RUN_AND_GO_BACK, operate(Update("a", OFTEN))],
    "restart-skips": [*RUN_AND_GO_BACK, RESTART],
    "unknown-removed": [operate(Remove("a"))],
    "add-overwrites": [ADD, ADD],
    "due-is-late": [ADD, wait(1800)],
    "fires-unsaved": [ADD, ("fill", {"data": [True, DUE_S], "at": 3, "ticker": 0})],
    "keeps-seconds": [wait(5), ADD],
    "skips-january": [wait(354 * DAY_S), operate(Add("a", MONTHLY))],
    "searches-on": [("refuse", {"operation": AddText("a", "0 0 30 2 *")})],
    "empty-part": [("refuse", {"operation": AddText("a", "1, * * * *")})],
    "leap-by-four": [wait(73 * 365 * DAY_S), operate(Add("a", LEAP_DAYS))],  # 2100 is no leap year
    "gap-never": [("sleep", {"name": "a", "night": (1_711_843_200, NIGHTLY)})],
    "overlap-twice": [("sleep", {"name": "a", "night": (1_729_987_200, NIGHTLY)})],
}


class Draws:
    """A replacement for `st.data()` that returns stored values."""

    def __init__(self, values: list[object]) -> None:
        self._values = iter(values)

    def draw(self, _strategy: object) -> object:
        return next(self._values)


def play(steps: list[Step]) -> None:
    """Run the rules on the reference, and check the invariant after each, as Hypothesis does."""
    jobs = machine(REFERENCE)()
    try:
        for name, terms in [("start", {"start_s": START_S}), *steps]:
            drawn = {"data": Draws(terms["data"])} if "data" in terms else {}
            getattr(jobs, name)(**terms | drawn)
            jobs.shows_its_jobs()
    finally:
        jobs.teardown()


@pytest.mark.parametrize("name", INJECTED)
def test_a_sequence_fails_only_with_its_injected_bug(name: str) -> None:
    play(SHOWN[name])
    with faults.planted(name), pytest.raises(FAILURES):
        play(SHOWN[name])


def test_a_tick_that_fires_in_a_different_order_than_it_returns_is_detected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    fire_all = Scheduler._fire_all
    monkeypatch.setattr(Scheduler, "_fire_all", lambda self, runs: fire_all(self, runs[::-1]))
    with pytest.raises(Violation, match="a tick returns different runs than it fired"):
        play([ADD, operate(Add("b", OFTEN)), wait(1800)])
