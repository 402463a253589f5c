"""A matcher in any usual form needs no adapter, and only a wrong one is accused."""

import itertools

import pytest

from fuzzfarm.targets.scheduler.checks import expressions
from fuzzfarm.targets.scheduler.checks.due.machines import machine
from fuzzfarm.targets.scheduler.inputs.probes import Probe
from fuzzfarm.targets.scheduler.subjects.comparison import COMPARISON
from fuzzfarm.targets.scheduler.tests import matchers, samples
from fuzzfarm.targets.scheduler.tests.test_scheduler_expressions import (
    error_of,
    inputs,
    key_of,
    subject_of,
)
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import exports, findings, machine_findings, machines, own_code
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.oracles import Violation

WRONG = "due: the answer for a time is wrong"
DUE = "datetime(2024, 1, 1, 12, 0, 30)"
FORMS = [
    (matchers.matches, f'matches("0 12 1 * *", {DUE})'),
    (matchers.swapped, f'swapped({DUE}, "0 12 1 * *")'),
    (matchers.at_timestamp, 'at_timestamp("0 12 1 * *", datetime(2024, 1, 1, 12, 0, 30, tzinfo='),
    (matchers.is_now, 'is_now("0 12 1 * *")'),
    (matchers.crontab, f'crontab(minute="0", hour="12", day="1")({DUE})'),
    (matchers.unnamed, f'unnamed(a="*", b="1", c="*", d="12", e="0")({DUE})'),
    (matchers.of_fields, f'of_fields({DUE}, month="*", dow="*", dom="1", hours="12", mins="0")'),
    (matchers.Cron, f'Cron("0 12 1 * *").is_due({DUE})'),
    (matchers.Cron.parse, f'Cron.parse("0 12 1 * *").is_due({DUE})'),
    (matchers.Cron.wants, f'Cron("0 12 1 * *").wants({DUE})'),
    (matchers.Times, f'{DUE} in Times("0", "12", "1", "*", "*")'),
    (matchers.Predicate, f'await Predicate("0 12 1 * *")({DUE})'),
    (matchers.Engine.evaluate, f'Engine().evaluate("0 12 1 * *", {DUE})'),
]


@pytest.mark.parametrize(("code", "call"), FORMS)
def test_samples_show_how_to_ask_each_form(code, call):
    step = COMPARISON.send(subject_of(code), Probe("0 12 1 * *").encode())[-1]
    assert step.line.startswith(call)
    assert step.value is True
    for expression in ("5-10 3,4 * 2 *", "*/20 * * * 1-3"):
        assert error_of(Probe(expression).encode(), code) is None


@pytest.mark.nightly_cases(
    "crontab-declarations1",
    "on_the_minute-declarations2",
    "from_monday-declarations3",
    "needs_both_days-declarations4",
    "never_on_last_days-declarations5",
    "matches-declarations0",
)
@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "declarations"),
    [
        (matchers.matches, ("zones = true", "days = either", "syntax = names,sunday-7,open-steps")),
        (matchers.crontab, ()),
        (matchers.on_the_minute, ()),
        (matchers.from_monday, ("weekday-zero = monday",)),
        (matchers.needs_both_days, ()),
        (matchers.never_on_last_days, ()),
        (matchers.in_utc, ()),
    ],
)
def test_a_correct_matcher_of_any_dialect_passes(code, declarations):
    machines.run(machine(subject_of(code, *declarations)), 3, 1)
    for data in inputs(50):
        assert error_of(data, code, *declarations) is None, data


@pytest.mark.parametrize(
    ("code", "declarations", "expression", "key"),
    [
        (matchers.from_monday, (), "0 0 * * 1", "due: the weekday field selects the wrong times"),
        (matchers.stops_short, (), "0 3-9 * * *", "due: a range selects the wrong times"),
        (matchers.mixes_up, (), "0 0 3 4 *", WRONG),
        (matchers.rounds, (), "5 * * * *", WRONG),
        (matchers.needs_both_days, ("days = either",), "0 0 2 * 3", WRONG),
        (matchers.matches, ("days = both",), "0 0 2 * 3", WRONG),
        (matchers.clamps, (), "0 0 30 2 *", "due: an impossible expression matches a time"),
        (
            matchers.on_the_minute,
            ("shape = matcher(expression, now) with naive datetimes",),
            "5 * * * *",
            WRONG,
        ),
    ],
)
def test_the_chosen_times_show_a_bug(code, declarations, expression, key):
    query = "&".join(line.replace(" = ", "=") for line in declarations)
    _, subject = own_code.jobs("scheduler", code, query, [samples.__name__])
    with pytest.raises(Violation) as raised:
        expressions.check(Probe(expression).encode(), subject)
    assert key_of(raised.value) == key


@pytest.mark.nightly
def test_a_finding_is_one_call_and_its_test_gives_the_verdict(tmp_path):
    bugs = []
    for code, declarations, fix in [
        (matchers.from_monday, "", "matches"),
        (matchers.rejects_lists, "", "matches"),
        (matchers.in_utc, "zones=true", "matches"),
        (matchers.mixes_up, "", "crontab"),
    ]:
        found = machine_findings.searched("scheduler", code, declarations)
        calls = [step.code for step in found.session if "import" not in step.code]
        assert [call.partition("(")[0] for call in calls] == [code.__name__]
        sources = [findings.source_of(found, names) for names in (None, (code.__name__, fix))]
        modules = [matchers.__name__]
        bugs.append(exports.Bug(code.__name__, sources[0], modules, fixed_source=sources[1]))
    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.parametrize("code", [matchers.never_on_last_days, matchers.in_utc])
def test_the_gate_finds_what_only_the_base_shows(code):
    base = subject_of(matchers.matches)

    def regressions():
        for data in COMPARISON.examples(base):
            answers = (COMPARISON.send(each, data)[-1].value for each in (base, subject_of(code)))
            if {True, False} == {*answers}:
                for claim in COMPARISON.claims(base, data):
                    if not error_of(claim.data, matchers.matches, *claim.declarations):
                        yield error_of(claim.data, code, *claim.declarations)

    assert {*map(key_of, itertools.islice(filter(None, regressions()), 3))} == {WRONG}


@pytest.mark.parametrize(
    ("code", "evidence"),
    [
        (
            matchers.is_valid,
            "is_valid('3 * * * *', datetime(2021, 7, 14, 12, 30))\n  it returned T",
        ),
        (matchers.is_blocked, "is_blocked('* * * * *', datetime(2021, 7, 14, 12, 30))\n  it ret"),
        (matchers.with_year, "  it returned False"),
        (matchers.Celery, "is_due(datetime(2021, 7, 14, 12, 30))\n  it returned (False, 60.0)"),
    ],
)
def test_a_name_or_a_truth_value_does_not_make_a_matcher(code, evidence):
    with pytest.raises(FarmError, match="does not fit") as raised:
        own_code.jobs("scheduler", code)
    assert evidence in str(raised.value)


def test_an_accident_on_the_first_sample_is_a_crash():
    with pytest.raises(BrokenSampleError) as raised:
        own_code.jobs("scheduler", matchers.Misspelled)
    assert isinstance(raised.value.failure, NameError)
