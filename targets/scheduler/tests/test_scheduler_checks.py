"""The checks detect injected and real bugs, and pass on the reference and on current packages."""

from __future__ import annotations

import dataclasses
import datetime
import zoneinfo
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, given, seed, settings

from fuzzfarm.targets.scheduler import TARGET
from fuzzfarm.targets.scheduler.checks import describe, match, next_and_prev, parse
from fuzzfarm.targets.scheduler.checks.cron.dialects import CRONITER
from fuzzfarm.targets.scheduler.inputs.description_options import Wording
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question, Refused
from fuzzfarm.targets.scheduler.reference.cron import Schedule
from fuzzfarm.targets.scheduler.reference.errors import NoMatch
from fuzzfarm.targets.scheduler.subjects import apscheduler_dates as dates
from fuzzfarm.targets.scheduler.subjects import reference
from fuzzfarm.targets.toolkit import faults, references
from fuzzfarm.targets.toolkit.kinds import Property
from fuzzfarm.targets.toolkit.oracles import Violation

CHECKS = ("parse", "next", "prev", "match")
NOON = datetime.datetime(2024, 1, 1, 12)


def runner(name: str, subject: Cron, examples: int) -> Callable[[], None]:
    check = TARGET.checks[name]
    assert isinstance(check, Property)
    strategy = references.load(check.strategy, name)()
    call = references.load(check.check, name)

    @seed(1)
    @settings(
        database=None,
        deadline=None,
        max_examples=examples,
        phases=(Phase.generate,),
        suppress_health_check=list(HealthCheck),
    )
    @given(strategy)
    def run(value: Any) -> None:
        call(value, subject)

    test: Callable[[], None] = run
    return test


@pytest.mark.integration
@pytest.mark.parametrize("name", CHECKS)
def test_the_reference_passes(name: str) -> None:
    runner(name, reference.subject(), 60)()


def test_starts_beyond_the_calendar_of_the_zone_have_no_match() -> None:
    tokyo, new_york = (zoneinfo.ZoneInfo(name) for name in ("Asia/Tokyo", "America/New_York"))
    last = datetime.datetime(9999, 12, 31, 23, tzinfo=datetime.UTC)
    first = datetime.datetime(1, 1, 1, 2, tzinfo=datetime.UTC)
    with pytest.raises(NoMatch):
        Schedule("* * * * *", tokyo).next(last)
    with pytest.raises(NoMatch):
        Schedule("* * * * *", new_york).prev(first)
    assert not Schedule("* * * * *", new_york).matches(first)
    assert Schedule("* * * * *").next(first.replace(hour=0, tzinfo=tokyo)).year == 1


def lying(**changes: Any) -> Cron:
    return dataclasses.replace(reference.subject(), **changes)


def make_query(text: str, start: datetime.datetime = NOON, count: int = 1) -> Question:
    return Question(text, start, count)


def answers(*moments: datetime.datetime) -> Callable[[Question], tuple[datetime.datetime, ...]]:
    return lambda _question: moments


def test_the_calendar_is_searched_to_its_ends() -> None:
    """A search that stops a year too early is detected in both directions."""
    silent = lying(following=answers(), preceding=answers())
    with pytest.raises(Violation, match="next: the search ends although there is a match"):
        next_and_prev.check_next(make_query("0 0 1 12 *", datetime.datetime(4998, 12, 31)), silent)
    with pytest.raises(Violation, match="prev: the search ends although there is a match"):
        next_and_prev.check_prev(make_query("0 0 1 2 *", datetime.datetime(1, 12, 31)), silent)


@pytest.mark.parametrize(
    ("moments", "broken"),
    [
        ((NOON,), "next: does not move on"),
        ((NOON.replace(day=3, hour=0),), "next: a match of another day is passed over"),
        ((NOON.replace(month=2, day=1, hour=0),), "next: a match of another month is passed over"),
        ((NOON.replace(day=2, hour=1),), "next: the hour is not asked for"),
        ((NOON.replace(day=2, hour=0, minute=1),), "next: the minute is not asked for"),
        ((), "next: gives up though there is a match"),
        (
            (datetime.datetime(2024, 1, 2, tzinfo=datetime.UTC),),
            "next: the zone of the start is lost",
        ),
    ],
)
def test_a_wrong_answer_is_named(moments: tuple[datetime.datetime, ...], broken: str) -> None:
    with pytest.raises(Violation) as caught:
        next_and_prev.check_next(make_query("0 0 * * *"), lying(following=answers(*moments)))
    assert caught.value.oracle == broken


def test_a_finding_shows_both_times_and_the_option_that_it_needs() -> None:
    right, late = (answers(NOON.replace(day=day, hour=0)) for day in (2, 3))
    subject = lying(following=lambda query: (late if query.options.floats else right)(query))
    question = Question("0 0 * * *", NOON, options=Options(floats=True))
    with pytest.raises(Violation) as caught:
        next_and_prev.check_next(question, subject)
    assert caught.value.oracle == "next: a match of another day is passed over, as seconds"
    first, *values = str(caught.value).splitlines()
    assert first.startswith("next: a match in another day is skipped, with results as timestamps")
    assert values == ["  expected: '2024-01-02T00:00:00'", "  actual:   '2024-01-03T00:00:00'"]


def test_a_correct_answer_passes() -> None:
    subject = lying(following=answers(NOON.replace(day=2, hour=0), NOON.replace(day=3, hour=0)))
    next_and_prev.check_next(make_query("0 0 * * *", count=2), subject)


def test_an_undocumented_error_propagates() -> None:
    def divides(_text: str, _options: Options) -> object:
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        parse.check(("* * R/0 * *", Options()), lying(parse=divides))


def test_wrongly_rejected_and_wrongly_accepted_expressions_are_detected() -> None:
    def refuses(text: str, _options: Options) -> object:
        raise Refused(text)

    with pytest.raises(Violation, match="parse: rejects a valid expression"):
        parse.check(("* * * * *", Options()), lying(parse=refuses))
    with pytest.raises(Violation, match="parse: accepts an invalid expression: a step of 0"):
        parse.check(("*/0 * * * *", Options()), lying(parse=lambda *_given: None))


@pytest.mark.parametrize(
    ("text", "there"), [("0 0 30 2 *", False), ("0 0 31 4,6 *", False), ("0 0 29 2 *", True)]
)
def test_strict_validation_is_checked_against_the_calendar(text: str, there: bool) -> None:
    """Accepting an impossible date and rejecting a possible one are both detected."""

    def returning(possible: bool) -> Cron:
        reads = {"dialect": CRONITER, "parse": lambda *_: None}
        return lying(**reads, possible=lambda *_: possible)

    parse.check((text, Options()), returning(there))
    with pytest.raises(Violation, match="parse: strict validation"):
        parse.check((text, Options()), returning(not there))


def test_a_wrong_match_is_detected() -> None:
    with pytest.raises(Violation, match="match: returns True although"):
        match.check(make_query("0 0 * * *"), lying(matches=lambda _question: True))


def test_an_incomplete_description_is_detected() -> None:
    def returning(words: str) -> Cron:
        return lying(
            describe=lambda _text, _wording: words,
            offers=frozenset({"wording"}),
            name="cron-descriptor",
        )

    describe.check(("0 12 * * 1", Wording()), returning("At 12:00, only on Monday"))
    # `*/1` means every day, so the 6 adds nothing.
    describe.check(("0 12 * * 6,*/1", Wording()), returning("At 12:00"))
    describe.check(("0 12 24,*/1 * 0-5", Wording()), returning("At 12:00"))
    for words, broken in (
        ("At 12:00", "a weekday in a term of kind value is missing"),
        ("At 12:00, only on Monday and Friday", "a weekday is mentioned that"),
        ("At 11:00, only on Monday", "the time of day is missing"),
        ("At 12:00, , only on Monday", "two commas in a row"),
        ("At 12:00 on the -1th day, only on Monday", "a negative number"),
    ):
        with pytest.raises(Violation, match=broken):
            describe.check(("0 12 * * 1", Wording()), returning(words))
    for text, words, broken in (
        ("0 12 13 * 1", "At 12:00, on day 13, only on Monday", "'and' instead of 'or'"),
        ("0 12 */2 * 1", "At 12:00, every 2 days, or on Monday", "'or' instead of 'and'"),
        ("0 9-17 * * *", "Between 09:00 and 17:59", "the minute of a range of hours"),
        ("*/4,0-9/3 * * * *", "At every 4 minutes and every 3 minutes", "'at' with 'every'"),
    ):
        with pytest.raises(Violation, match=broken):
            describe.check((text, Wording()), returning(words))


def test_a_misparsed_date_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    date = pytest.importorskip("apscheduler.triggers.date")
    from fuzzfarm.targets.scheduler.subjects import apscheduler

    subject = apscheduler.subject()
    moment = datetime.datetime(2022, 10, 30, 2, 30, tzinfo=zoneinfo.ZoneInfo("Europe/Berlin"))
    plain = dates.DateCase(moment, "text", "T", "", "", "zoneinfo")
    cases = [
        plain,
        dataclasses.replace(plain, difference="-03:30"),
        dataclasses.replace(plain, form="day"),
        dataclasses.replace(plain, form="object"),
    ]
    for case in cases:
        dates.check(case, subject)
    read = date.convert_to_datetime
    late = datetime.timedelta(hours=2)
    monkeypatch.setattr(date, "convert_to_datetime", lambda *given: read(*given) + late)
    for case in cases:
        with pytest.raises(Violation, match="fires at the wrong instant"):
            dates.check(case, subject)
    monkeypatch.setattr(date, "convert_to_datetime", lambda *_given: moment)
    with pytest.raises(Violation, match="dates: accepts an invalid date"):
        dates.check(dataclasses.replace(plain, behind="x"), subject)


PLANTED = {
    "days-both": ("next", make_query("0 0 13 * 5")),
    "step-from-lowest": ("next", make_query("5/15 * * * *")),
    "step-leaves-range": ("next", make_query("0 1-9/4 * * *", count=4)),
    "start-counts": ("next", make_query("0 12 * * *")),
    "keeps-seconds": ("next", make_query("0 0 * * *", NOON.replace(second=5))),
    "leap-by-four": ("next", make_query("0 0 29 2 *", datetime.datetime(2096, 3, 1))),
    "last-of-february": ("next", make_query("0 0 L 2 *")),
    "nearest-leaves-month": ("next", make_query("0 0 1W 6 *")),
    "fifth-is-last": ("next", make_query("0 0 * * 1#5", count=3)),
    "skips-january": ("next", make_query("0 0 15 * *", datetime.datetime(2023, 12, 20))),
    "prev-skips-february": ("prev", make_query("0 0 15 * *", datetime.datetime(2024, 3, 1))),
}


@pytest.mark.parametrize("fault", PLANTED)
def test_an_injected_bug_is_detected(fault: str) -> None:
    way, question = PLANTED[fault]
    check = next_and_prev.check_next if way == "next" else next_and_prev.check_prev
    check(question, reference.subject())
    with faults.planted(fault), pytest.raises((Violation, ValueError)):
        check(question, reference.subject())


PACKAGES = ("croniter", "cronsim", "apscheduler", "cron_descriptor")


@pytest.mark.parametrize("package", PACKAGES)
def test_a_current_package_passes_on_simple_expressions(package: str) -> None:
    pytest.importorskip(package)
    subject: Cron = references.load(
        f"fuzzfarm.targets.scheduler.subjects.{package}:subject", package
    )()
    for text in ("0 6 30 3 *", "*/15 * * * *", "0 0 13 * 5", "0 * * * */6"):
        parse.check((text, Options()), subject)
        next_and_prev.check_next(make_query(text, count=3), subject)
        next_and_prev.check_prev(make_query(text, count=3), subject)
        match.check(make_query(text), subject)
        describe.check((text, Wording()), subject)


def test_every_reference_of_the_target_can_be_loaded() -> None:
    for name, check in TARGET.checks.items():
        for part in ("strategy", "check", "machine"):
            if getattr(check, part, None):
                references.load(getattr(check, part), name)
