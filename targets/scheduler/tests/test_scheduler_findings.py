"""A finding of a scheduler is a few calls with their times, and a short test."""

import pytest

from fuzzfarm.targets.scheduler.inputs.portable_expressions import seconds_of
from fuzzfarm.targets.scheduler.tests import samples, shapes
from fuzzfarm.targets.tests import findings, machine_findings
from fuzzfarm.targets.tests.machine_findings import MOST_LINES, played, transcript
from fuzzfarm.targets.toolkit.oracles import Hang
from fuzzfarm.targets.toolkit.source_lines import Part

START_S = seconds_of("2025-06-03 04:05:06.5")
HOUR = "10-20/5,30 7 * 6-9 *"
BEGIN = [("create", START_S), ("add_job", "a", "0 0 1 1 *", "UTC"), ("add_job", "c", HOUR, "UTC")]
ON_TIME = [*BEGIN, ("tick", ("now", 5)), ("tick_on_time", "c")]
REMOVED = [*BEGIN, ("remove_job", "c"), ("tick_on_time", "c")]
RESTARTED = [*BEGIN, ("toggle_job", "c"), ("restart_now",), ("tick_on_time", "c")]
FUNCTIONS = (
    shapes.aware,
    shapes.naive,
    shapes.timestamp,
    shapes.milliseconds,
    shapes.awaited,
    shapes.Cron.next_after,
    shapes.Cron.seconds_to_wait,
    shapes.Cron.time_to_wait,
)
SCHEDULERS = (shapes.Names, shapes.Pairs, shapes.Jobs, shapes.Callbacks, shapes.Tasks)


def asking(expression=HOUR, zone="UTC"):
    return [
        ("__setattr__", "expression", expression),
        ("__setattr__", "zone", zone),
        ("check", START_S),
    ]


def hangs(expression, after):
    if "," in expression:
        raise Hang
    return shapes.naive(expression, after)


def test_a_function_is_one_call_with_its_time(monkeypatch):
    monkeypatch.setenv("CRON_BUG", "hour")
    found = played("scheduler", shapes.naive, "", asking())

    assert transcript(found).splitlines() == [
        ">>> from datetime import datetime",
        f">>> from {shapes.__name__} import naive",
        '>>> naive("* 7 * * *", after=datetime(2024, 1, 1, 12, 0, 30))',
        "datetime.datetime(2024, 1, 2, 8, 0)",
    ]
    assert found.expected == "2024-01-02 07:00:00"
    assert (found.line.function, found.line.part) == ("naive", Part.RETURNED)


def test_a_story_has_only_the_steps_that_it_needs(monkeypatch):
    monkeypatch.setenv("CRON_BUG", "edge")
    found = played("scheduler", shapes.Names, "", ON_TIME)

    assert transcript(found).splitlines()[2:] == [
        ">>> scheduler = Names()",
        '>>> scheduler.add("a", "* * * * *", now=datetime(2024, 1, 1, 12, 0, 30))',
        ">>> list(scheduler.tick(now=datetime(2024, 1, 1, 12, 1)))",
        "[]",
    ]


@pytest.mark.nightly_cases("-hour--2")
@pytest.mark.parametrize(
    ("code", "bug", "steps", "group"),
    [
        (shapes.naive, "hour", asking(), ("next-time", "the hour field")),
        (shapes.naive, "rejects", asking(), ("accepts", "a list")),
        (shapes.naive, "raises", asking(), ("", "a list")),
        (shapes.aware, "text", asking(), ("next-time", "a list")),
        (shapes.aware, "zone", asking("0 0 1 1 *", "Europe/Berlin"), ("next-time", "a time zone")),
        (shapes.Names, "hour", ON_TIME, ("runs", "the hour field")),
        (
            shapes.Names,
            "hour",
            [*BEGIN, ("tick", ("c", 1800)), ("tick", ("now", 1800))],
            ("runs", "the hour field"),
        ),
        (shapes.Names, "edge", ON_TIME, ("runs", "a call exactly at a due time")),
        (shapes.Names, "rejects", ON_TIME, ("accepts", "a list")),
        (shapes.Names, "raises", ON_TIME, ("", "a list")),
        (shapes.Names, "remove", REMOVED, ("inactive", "a removed job")),
        (shapes.Names, "restart", RESTARTED, ("inactive", "a paused job", "a restart")),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
@pytest.mark.integration
def test_the_test_fails_until_the_bug_is_fixed(code, bug, steps, group, monkeypatch, request):
    monkeypatch.setenv("CRON_BUG", bug)
    found = played("scheduler", code, "zones=true" * (bug == "zone"), steps)
    source = findings.source_of(found)

    assert (found.rule, *found.needs) == group
    assert not findings.passes(source, request)
    monkeypatch.delenv("CRON_BUG")
    assert findings.passes(source, request), source


@pytest.mark.parametrize("fix", ["Once", "OnePerTick", "Skips"])
def test_the_test_passes_with_any_policy_that_is_allowed(fix, request):
    found = played("scheduler", samples.MissesTheExactTime, "", ON_TIME)

    assert findings.passes(findings.source_of(found, ("MissesTheExactTime", fix)), request)


def test_a_declared_policy_is_the_reason():
    steps = [*BEGIN, ("tick", ("c", 86_400))]
    found = played("scheduler", samples.Skips, "missed=once", steps)

    assert (found.rule, found.needs, found.expected) == ("late-ticks", (), "one run of 'a'")


def test_a_call_that_hangs_is_not_made_again():
    found = played("scheduler", hangs, "", asking())

    assert found.session[-1].outcome == "(no answer)"
    assert "signal.alarm(" in found.test.body


@pytest.mark.nightly
def test_every_shape_gets_a_test_and_a_session(tmp_path, monkeypatch):
    cases = [(code, "hour", asking()) for code in FUNCTIONS]
    cases += [(code, "edge", ON_TIME) for code in SCHEDULERS]
    cases += [(code, "remove", REMOVED) for code in SCHEDULERS]
    tests, uses_library = {}, set()
    for number, (code, bug, steps) in enumerate(cases):
        monkeypatch.setenv("CRON_BUG", bug)
        found = played("scheduler", code, "", steps)
        source = findings.source_of(found)
        assert len(source.splitlines()) <= MOST_LINES
        assert machine_findings.pasted(found) == found.session[-1].outcome
        tests |= {(f"{code.__name__}{number}", value): source for value in (bug, "fixed")}
        if "freezegun" in source:
            uses_library.add(code)

    passes = machine_findings.verdicts(tmp_path, "CRON_BUG", tests)

    assert passes == {(name, value): value == "fixed" for name, value in tests}
    assert uses_library == {shapes.Cron.time_to_wait, shapes.Tasks}
