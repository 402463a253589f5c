"""The oracle reads expressions and judges answers as the manuals of cron libraries specify."""

import datetime
import zoneinfo

import pytest

from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.answers import is_match, skips_match
from fuzzfarm.targets.scheduler.checks.cron.bounds import bounds_of
from fuzzfarm.targets.scheduler.checks.due.model import next_candidates, slots
from fuzzfarm.targets.scheduler.inputs.portable_expressions import schedule_of
from fuzzfarm.targets.scheduler.interface import Features

BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")
APIA = zoneinfo.ZoneInfo("Pacific/Apia")


def in_berlin(text):
    return datetime.datetime.fromisoformat(f"2022-{text}").astimezone(BERLIN)


@pytest.mark.parametrize(
    "text",
    ["*/99 * * * *", "* * * * fri-mon", "@daily", "* * * * * *", "0 0 * * mon#2", "H * L * ?"],
)
def test_some_dialect_accepts_an_expression(text):
    assert bounds_of(text)


@pytest.mark.parametrize(
    "text",
    [
        *("", ",", "60 * * * *", "*/0 * * * *", "* * R/0 * *", "mon * * * *", "1_0 * * * *"),
        *("\u0661 * * * *", "L * * * *", "* * L/2 * *", "* * * * 1#6", "H(9-1) * * * *"),
    ],
)
def test_no_dialect_accepts_an_expression(text):
    assert not bounds_of(text)


@pytest.mark.parametrize(
    ("days", "expected"),
    [
        ("15W * *", [14]),
        ("1W * *", [3]),
        ("L * *", [30]),
        ("LW * *", [28]),
        ("28-L * *", [28, 29, 30]),
        ("* * L5", [28]),
        ("* * sat#1", [1]),
        ("1-9/4 * *", [1, 5, 9]),
    ],
)
def test_the_days_of_a_term_in_june_2024(days, expected):
    (bounds,) = bounds_of(f"0 0 {days}")
    june = [datetime.date(2024, 6, day) for day in range(1, 31)]
    for schedule in bounds:
        assert [day.day for day in june if schedule.due_on(day)] == expected


@pytest.mark.parametrize(
    ("days", "features", "expected"),
    [
        ("2 * 5", Features(days="either"), [2, 5]),
        ("2-5 * 5", Features(days="both"), [5]),
        ("* * 5-7", Features(), [5, 6, 7]),
        ("* * 6-1", Features(), [1, 6, 7]),
        ("* * 0,sun", Features(weekday_zero="monday"), [1, 7]),
    ],
)
def test_the_promises_select_the_days_of_a_week_from_monday(days, features, expected):
    schedule = schedule_of(f"0 0 {days}", features)
    assert [day for day in range(1, 8) if schedule.due_on(datetime.date(2024, 1, day))] == expected


@pytest.mark.parametrize(
    ("expression", "after", "answer", "is_right"),
    [
        ("30 2 * * *", "03-27 01:00+01:00", "03-27 03:00+02:00", True),
        ("30 2 * * *", "03-27 01:00+01:00", "03-27 03:30+02:00", True),
        ("30 2 * * *", "03-27 01:00+01:00", "03-28 02:30+02:00", True),
        ("30 2 * * *", "03-27 01:00+01:00", "03-27 03:15+02:00", False),
        ("30 2 * * *", "10-30 01:00+02:00", "10-30 02:30+01:00", True),
        ("30 2 * * *", "10-30 01:00+02:00", "10-31 02:30+01:00", False),
        ("30 * * * *", "10-30 02:00+02:00", "10-30 02:30+01:00", False),
        ("0 * * * 1", "03-26 23:00+01:00", "03-28 01:00+02:00", False),
    ],
)
def test_an_answer_at_a_clock_change(expression, after, answer, is_right):
    schedule = schedule_of(expression, Features())
    after, answer = in_berlin(after), in_berlin(answer)
    assert (is_match(schedule, answer) and not skips_match(schedule, after, answer)) == is_right


def test_skipped_times_give_each_candidate_once():
    coming = slots(
        "0,30 2 * * *", BERLIN.key, Features(), in_berlin("03-27 01:00+01:00").timestamp()
    )
    times = [f"{time:%d %H:%M}" for time in next_candidates(coming, BERLIN.key)]
    assert times == ["27 03:00", "27 03:30", "28 02:00"]


@pytest.mark.parametrize(
    ("wall", "zone", "count"),
    [
        ("2022-03-27 02:30", BERLIN, 0),
        ("2022-10-30 02:30", BERLIN, 2),
        ("2022-10-30 03:30", BERLIN, 1),
        ("2011-12-30 12:00", APIA, 0),
    ],
)
def test_a_wall_clock_time_occurs_zero_one_or_two_times(wall, zone, count):
    assert len(instants.instants_of(datetime.datetime.fromisoformat(wall), zone)) == count


def test_the_search_lists_every_wall_time():
    schedule = schedule_of("*/20 0,12 29 2 *", Features())
    low, high = datetime.datetime(2023, 1, 1), datetime.datetime(2030, 1, 1)
    assert len(list(instants.walls_between(schedule, low, high))) == 2 * 6
