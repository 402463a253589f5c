"""The check `expressions` and the gate's claims accuse only what is wrong in every dialect."""

from __future__ import annotations

import ast
import datetime
import functools
import itertools
import random
import re

import pytest

from fuzzfarm.targets.scheduler.checks import expressions
from fuzzfarm.targets.scheduler.checks.cron.bounds import bounds_of
from fuzzfarm.targets.scheduler.explaining.explainer import EXPLAINER
from fuzzfarm.targets.scheduler.inputs import examples, portable_expressions, probes
from fuzzfarm.targets.scheduler.inputs.probes import Probe, decode
from fuzzfarm.targets.scheduler.interface import SYNTAX, Features
from fuzzfarm.targets.scheduler.subjects import comparison
from fuzzfarm.targets.scheduler.subjects.comparison import COMPARISON
from fuzzfarm.targets.scheduler.tests import samples, wide_samples
from fuzzfarm.targets.scheduler.tests.test_scheduler_timers import CORRECT
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import attempts, drawing, notes, same_failure
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.explanations import FailedCase
from fuzzfarm.targets.toolkit.token_mutations import Words

WRONG = "due: the next time is wrong"


@functools.cache
def subject_of(code, *declarations):
    query = "&".join(line.replace(" ", "") for line in declarations)
    return own_code.jobs("scheduler", code, query, [samples.__name__])[1]


@functools.cache
def drawn(count):
    draw = drawing.from_random(random.Random(1))
    return [examples.build(draw) for _ in range(count)]


def inputs(count=150):
    return [*examples.examples("expressions"), *drawn(count)]


def error_of(data, code, *declarations):
    subject = subject_of(code, *declarations)
    return same_failure.error_of(functools.partial(expressions.check, data, subject))


def key_of(error):
    return getattr(error, "oracle", type(error).__name__)


def failed_case(claim, code):
    subject = subject_of(code, *claim.declarations)
    notes.record_with(lambda _line: None)
    try:
        error = error_of(claim.data, code, *claim.declarations)
    finally:
        notes.record_with(None)
    return FailedCase(claim.check, claim.data, subject, error, attempt=attempts.latest())


def regressions(base, code):
    """Yield the claims that only the base keeps."""
    for data in inputs():
        before, after = (COMPARISON.send(subject_of(each), data) for each in (base, code))
        if repr([step[1:] for step in before]) == repr([step[1:] for step in after]):
            continue
        for claim in COMPARISON.claims(subject_of(code), data):
            error = error_of(claim.data, code, *claim.declarations)
            if error is not None and error_of(claim.data, base, *claim.declarations) is None:
                yield claim, error


@pytest.mark.parametrize(
    ("code", "declarations"),
    [
        (samples.naive, ()),
        (samples.aware, ("zones = true", "days = either", "syntax = names,sunday-7,open-steps")),
        (samples.milliseconds, ()),
        (samples.Cron.seconds_to_wait, ()),
        (samples.from_monday, ("weekday-zero = monday",)),
        (samples.ignores_open_steps, ()),
        (samples.ignores_clock_changes, ()),
        (wide_samples.both_days, ()),
        (wide_samples.ignores_suffixes, ()),
        (wide_samples.only_utc, ()),
        (wide_samples.trusts_callers, ("lacks = validation",)),
        (samples.Once, ()),
        (samples.Skips, ("missed = skip", "grace = 300")),
        (samples.AllWithCallbacks, ("missed = all", "zones = true")),
    ],
)
def test_correct_code_of_any_dialect_passes(code, declarations):
    for data in inputs(50):
        assert error_of(data, code, *declarations) is None, data


@pytest.mark.parametrize(
    ("code", "declarations", "key"),
    [
        (samples.includes_start, (), WRONG),
        (samples.FromMonday, (), "due: the weekday field selects the wrong times"),
        (samples.ignores_clock_changes, ("zones = true",), f"{WRONG}, but not in UTC"),
        (wide_samples.both_days, ("days = either",), WRONG),
        (wide_samples.forgets_fold, (), f"{WRONG}, but not in UTC"),
        (wide_samples.has_no_leap_day, (), WRONG),
        (wide_samples.crashes_on_weeks, (), "IndexError"),
    ],
)
def test_the_examples_find_a_bug_under_one_key(code, declarations, key):
    errors = filter(None, (error_of(data, code, *declarations) for data in inputs(0)))
    assert set(map(key_of, itertools.islice(errors, 10))) == {key}


@pytest.mark.parametrize(
    ("base", "code", "key"),
    [
        (samples.aware, wide_samples.drops_zone, "due: the next time has lost its zone"),
        (samples.aware, wide_samples.searches_in_utc, f"{WRONG}, but not in UTC"),
        (samples.aware, wide_samples.fails_before_gap, "due: a valid expression is rejected"),
        (samples.naive, wide_samples.ignores_suffixes, WRONG),
        (samples.naive, wide_samples.crashes_on_weeks, "IndexError"),
        (samples.Once, wide_samples.NeverLast, "due: a job that is due does not run"),
    ],
)
def test_a_claim_shows_a_regression(base, code, key):
    _, error = next(regressions(base, code))
    assert key_of(error).startswith(key)


def test_a_time_in_the_past_is_answered_with_a_right_one():
    repeated_hour_s = datetime.datetime(2022, 10, 30, 1, tzinfo=datetime.UTC).timestamp()
    data = Probe("* * * * *", "Europe/Berlin", repeated_hour_s, only="advances").encode()
    failed = failed_case(Claim("expressions", data, ("zones = true",)), wide_samples.forgets_fold)
    assert EXPLAINER.explain(failed).expected == "a later time, such as 2022-10-30 02:01:00+01:00"


@pytest.mark.parametrize("other", [wide_samples.both_days, samples.ignores_open_steps])
def test_a_change_of_dialect_breaks_no_claim(other):
    assert not [*regressions(samples.naive, other), *regressions(other, samples.naive)]


@pytest.mark.nightly_cases("Poller-grace=1", "CatchingUp-", "SlowPoller-")
@pytest.mark.integration
@pytest.mark.parametrize(("code", "query"), [(samples.aware, ""), (samples.Polls, ""), *CORRECT])
def test_every_shape_passes_and_has_steps_in_python(code, query):
    _, subject = own_code.jobs("scheduler", code, query)
    for data in drawn(25):
        expressions.check(data, subject)
        steps = COMPARISON.send(subject, data)
        ast.parse("; ".join(step.line for step in steps))
        if subject.rejections is not None:
            assert not any(step.ending == "raises" for step in steps), steps


def test_syntax_that_has_only_been_stopped_is_not_sent_again(monkeypatch):
    def stopped(*_):
        raise KeyboardInterrupt

    subject = subject_of(samples.naive)
    monkeypatch.setattr(comparison, "_unanswered", {})
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):  # noqa: PT012
        patch.setattr(comparison, "_steps", stopped)
        COMPARISON.send(subject, Probe("0 0 L * *").encode())
    assert not COMPARISON.send(subject, Probe("1 2 L * *").encode())
    assert COMPARISON.send(subject, Probe("1 2 3 * *").encode())


def test_the_inputs_are_wide_and_mostly_well_formed():
    found = [*filter(None, map(decode, drawn(2000)))]
    assert len(found) > 1950
    assert 0.85 < sum(map(probes.is_well_formed, found)) / len(found) < 0.99
    assert len({probe.zone for probe in found}) > 30
    for form in (r"\d-L", r"\dW", r"#\d", r"\?", "^@", "MON|JAN", r" \d/\d$", r"^(\S+ ){6}\S+$"):
        assert any(re.search(form, probe.expression) for probe in found), form


def test_a_word_of_the_changed_code_is_tried_at_each_kind_of_position():
    rng = random.Random(1)
    parent = Probe("0 0 1 * *").encode()
    children = (decode(examples.mutated(parent, Words(["q"]), rng)) for _ in range(1000))
    text = "\n".join(probe.expression for probe in children if probe)
    for form in (r"^0 0 q \*", r"^0 0 \d+-q \*", r"^0 0 q-\d+ \*", r"\* \dq$", r"\*/q"):
        assert re.search(form, text, re.MULTILINE), form


def test_reducing_ends_at_the_plainest_probe():
    data = Probe("5-9/2 3 L,4 feb fri#2", "Asia/Gaza", 1.6e9 + 0.5, (("now", 3),)).encode()
    while (smaller := next(iter(COMPARISON.smaller(data)), None)) is not None:
        assert COMPARISON.is_well_formed(smaller)
        data = smaller
    assert decode(data) == Probe("* * * * *", ticks=())


@pytest.mark.parametrize(
    ("expression", "day", "is_sure", "is_possible"),
    [
        ("0 0 * * 1/3", 1, True, True),
        ("0 0 * * 1/3", 7, False, True),
        ("0 0 * * 1/3", 2, False, False),
        ("0 0 2 * 3", 2, False, True),
        ("0 0 3 * 3", 3, True, True),
        ("0 0 10-L * ?", 31, True, True),
        ("0 0 4-4 * *", 9, False, True),
    ],
)
def test_the_bounds_in_january_2024(expression, day, is_sure, is_possible):
    (bounds,) = bounds_of(expression)
    due = [side.due_at(datetime.datetime(2024, 1, day)) for side in bounds]
    assert due == [is_sure, is_possible]


def test_the_portable_part_of_any_expression_has_a_meaning_and_a_date():
    features = Features(days="both", syntax=SYNTAX)
    for probe in filter(None, map(decode, drawn(2000))):
        part = portable_expressions.portable_part(probe.expression, features)
        assert portable_expressions.portable_part(part, features) == part
        assert portable_expressions.has_date(portable_expressions.schedule_of(part, features))


def test_every_short_term_that_counts_as_portable_has_a_meaning():
    features = Features(days="both", syntax=SYNTAX)
    for length in range(1, 6):
        for term in map("".join, itertools.product("02*/-,", repeat=length)):
            part = portable_expressions.portable_part(f"{term} * * * {term}", features)
            assert portable_expressions.has_date(portable_expressions.schedule_of(part, features))


@pytest.mark.parametrize("data", [b"", b"cron 2\n", Probe("*", "Mars").encode(), b"\xff"])
def test_another_format_is_ignored(data):
    assert error_of(data, samples.includes_start) is None
