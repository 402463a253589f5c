"""The check `due` passes on correct code of each shape, and gives each bug one crash key."""

from __future__ import annotations

import time

import pytest

from fuzzfarm.targets.scheduler.checks.due.machines import machine
from fuzzfarm.targets.scheduler.tests import samples
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import machines, own_code
from fuzzfarm.targets.toolkit import stories
from fuzzfarm.targets.toolkit.oracles import Violation

EVERYTHING = "days=either&syntax=names,sunday-7,open-steps"
MISSING = "due: a job that is due does not run"
EXTRA = "due: a job runs although no run is due"
WEEKDAY = "due: the weekday field selects the wrong times"


def search(code, declarations="", examples=10, seed=1):
    _, subject = own_code.jobs("scheduler", code, declarations)
    machines.run(machine(subject), examples, seed)


def violation_of(code, declarations="", seed=1):
    with pytest.raises(Violation) as raised:
        search(code, declarations, 200, seed)
    return raised.value


def test_the_same_checks_test_either_shape():
    selected, _ = own_code.jobs("scheduler", samples.naive)
    assert {job.check_name for job in selected} == {"due", "expressions"}


@pytest.mark.nightly_cases(
    "aware-zones=true",
    "Skips-missed=skip&grace=300",
    "AllWithCallbacks-",
    "AllWithCallbacks-missed=all&zones=true",
    "Polls-",
)
@pytest.mark.parametrize(
    ("code", "declarations"),
    [
        (samples.naive, EVERYTHING),
        (samples.aware, ""),
        (samples.aware, "zones=true"),
        (samples.timestamp, ""),
        (samples.milliseconds, ""),
        (samples.Cron.next_after, ""),
        (samples.Cron.seconds_to_wait, ""),
        (samples.from_monday, "weekday-zero=monday"),
        (samples.Once, ""),
        (samples.Once, f"missed=once&{EVERYTHING}"),
        (samples.OnePerTick, ""),
        (samples.OnePerTick, "missed=all"),
        (samples.Skips, ""),
        (samples.Skips, "missed=skip&grace=300"),
        (samples.AllWithCallbacks, ""),
        (samples.AllWithCallbacks, "missed=all&zones=true"),
        (samples.Polls, ""),
        (samples.Polls, "missed=skip"),
        (samples.RecomputesOnRestart, ""),
    ],
)
@pytest.mark.integration
def test_correct_code_passes(code, declarations):
    search(code, declarations)


@pytest.mark.nightly_cases("1-MissesTheExactTime--due: a job that is due does not run")
@pytest.mark.parametrize(
    ("code", "declarations", "key"),
    [
        (samples.from_monday, "", WEEKDAY),
        (samples.searches_one_year, "", "due: the next time is wrong"),
        (samples.includes_start, "", "due: the next time is wrong"),
        (
            samples.ignores_clock_changes,
            "zones=true",
            "due: the next time is wrong, but not in UTC",
        ),
        (
            samples.naive,
            "syntax=wrapping-ranges",
            "due: a valid expression is rejected with CronError",
        ),
        (samples.rejects_lists, "", "due: a valid expression is rejected with ValueError"),
        (
            samples.ignores_open_steps,
            "syntax=open-steps",
            "due: a number with a step selects the wrong times",
        ),
        (samples.FromMonday, "", WEEKDAY),
        (samples.MissesTheExactTime, "", MISSING),
        (samples.RunsTwice, "", EXTRA),
        (samples.OnePerTick, "missed=once", EXTRA),
        (samples.Once, "missed=skip", EXTRA),
        (samples.Once, "missed=all", MISSING),
        (samples.Skips, "missed=once", MISSING),
        (samples.RecomputesOnRestart, "missed=once", MISSING),
        (samples.KeepsRemoved, "", "due: a removed job runs"),
        (samples.ForgetsPauses, "", "due: a paused job runs"),
    ],
)
@pytest.mark.integration
@pytest.mark.parametrize("seed", [1, pytest.param(2, marks=pytest.mark.nightly)])
def test_a_bug_is_found_under_one_key(code, declarations, key, seed):
    assert violation_of(code, declarations, seed).oracle == key


@pytest.mark.integration
def test_a_failure_is_a_story_in_the_terms_of_the_code():
    story = stories.lines_in(violation_of(samples.MissesTheExactTime).__notes__)
    assert story[0].startswith("at 20")
    assert ": add('a', '" in story[0]
    assert ": tick() runs " in story[-1]


@pytest.mark.integration
def test_the_clock_is_real_after_a_failure():
    before_s = time.time()
    violation_of(samples.KeepsRemoved)
    assert 0 < time.time() - before_s < 3600


@pytest.mark.parametrize(
    ("code", "attempt"),
    [(samples.describes, "returned 'at * * * * *'"), (samples.Cron, "no suitable method add")],
)
def test_a_wrong_shape_gets_the_call_and_the_next_step(code, attempt):
    with pytest.raises(FarmError, match=r"fuzz new scheduler --for \S+samples:") as raised:
        own_code.jobs("scheduler", code)
    assert attempt in str(raised.value)


def test_zones_need_a_parameter():
    with pytest.raises(FarmError, match="the promise `zones` needs a parameter"):
        own_code.jobs("scheduler", samples.Once, "zones=true")
