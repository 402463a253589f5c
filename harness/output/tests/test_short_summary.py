"""A summary begins with its findings, has little else, and cuts no line before its symptom."""

import dataclasses
import sys

import pytest

from fuzzfarm.harness.crashes.cause_groups.severity import Harm
from fuzzfarm.harness.events import events
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.console import Console
from fuzzfarm.harness.output.findings import SummaryLayout
from fuzzfarm.harness.output.presentation import headlines
from fuzzfarm.harness.output.tests import test_many_jobs
from fuzzfarm.harness.output.tests.descriptions import description_of
from fuzzfarm.harness.output.tests.test_console import END, PROGRESS, crash, finished
from fuzzfarm.harness.output.tests.test_many_jobs import JOBS, ran
from fuzzfarm.harness.planning.obligations import not_tested, of_missing, was_tested

show = test_many_jobs.show

SYMPTOM = "the parser reserves memory for data that has not arrived"
CONDITION = ", given a header that announces many elements"
TEXTS = {"headline": f"_HiredisParser.read_response: {SYMPTOM}{CONDITION}", "condition": CONDITION}


def result(declaration, verdict, **more):
    return {"declaration": declaration, "verdict": verdict, "cases": 3, "detail": "f(1)", **more}


LEAK = result('hides = ["null"]', "differs", may_be_security_bug=True)
PROMISES = events.ContractChecked(
    subject="sql@edge:f",
    shape="f(str) -> str",
    former_shape="",
    provides=("selects",),
    gained=("selects",),
    lost=(),
    features=(result("linear = true", "holds"), result("idempotent = true", "differs"), LEAK),
    changed=("linear = true", "idempotent = true", LEAK["declaration"]),
)


def finding_with(**fields):
    (finding,) = description_of("crash-1", "").findings
    return dataclasses.replace(finding, **fields)


def run_with_groups(show, harms, console=None):
    names = tuple(f"crash-{number:012}" for number in range(len(harms)))
    reports = [*ran(JOBS), (JOBS[0], PROMISES)]
    for name, harm in zip(names, harms, strict=True):
        reports.append((JOBS[0], crash(name)))
        reports.append((JOBS[0], description_of(name, "a title", package="redis 8.1", **TEXTS)))
        reports.append((None, events.CrashesGrouped((name,), harm=harm)))
    return show(JOBS, reports, console, finished(new=names)).out.splitlines()


def test_findings_come_first_and_the_promises_take_one_line(show):
    lines = run_with_groups(show, [Harm.VALID])
    assert lines[0].startswith("crash-000000000000  new, confirmed")
    assert [line for line in lines if "sql@edge:f" in line] == [
        "possible security bugs of sql@edge:f, unless they are intended",
        "sql@edge:f keeps 1 of 3 optional promises; -v lists them",
    ]
    assert '  differs    hides = ["null"]: f(1)' in lines
    assert not [line for line in lines if "idempotent" in line or "f(str)" in line]


@pytest.mark.parametrize(("is_verbose", "saved_in"), [(True, ""), (False, "pyproject.toml")])
def test_the_table_of_promises_needs_an_option(show, is_verbose, saved_in):
    reports = [(JOBS[0], PROMISES._replace(saved_in=saved_in))]
    out = show(JOBS, reports, Console(SummaryLayout(is_verbose))).out
    assert (
        "the promises of sql@edge:f (one that differs fails nothing)\n  shape      f(str) -> str\n"
        in out
    )


LENIENT = result("strict = true", "differs", severity="leniency")
RACE = result("concurrent = true", "differs", severity="wrong answer")
NOT_LRU = result('evicts = "lru"', "differs", severity="wrong answer")


@pytest.mark.parametrize(
    ("features", "shown"),
    [
        ((LENIENT,), [LENIENT]),
        ((LENIENT, NOT_LRU, RACE), [NOT_LRU, RACE]),
        ((LENIENT, RACE, LEAK), [LEAK]),
        ((NOT_LRU, result('evicts = "fifo"', "holds"), LENIENT), [LENIENT]),
        ((result("persistent = true", "differs"),), []),
    ],
)
def test_every_run_shows_the_worst_broken_promises(show, features, shown):
    later = PROMISES._replace(former_shape=PROMISES.shape, changed=(), features=features)
    lines = show(JOBS, [(JOBS[0], later)]).out.splitlines()
    rows = [line for line in lines if line.startswith("  differs")]
    assert rows == [f"  differs    {each['declaration']}: f(1)" for each in shown]


def test_a_later_run_names_only_the_other_promises_that_have_changed(show):
    known = PROMISES._replace(
        former_shape=PROMISES.shape, gained=(), changed=(), features=PROMISES.features[:2]
    )
    assert "sql@edge:f" not in show(JOBS, [(JOBS[0], known)]).out
    worse = known._replace(lost=("selects",), changed=("idempotent = true",))
    assert (
        'sql@edge:f: it no longer provides selects (if intended, set lacks = ["selects"]); '
        "it breaks the optional idempotent = true\n"
    ) in show(JOBS, [(JOBS[0], worse)]).out


def test_many_groups_are_counted_but_every_possible_security_bug_is_named(show):
    lines = run_with_groups(show, [Harm.SECURITY] * 7 + [Harm.VALID] * 2 + [Harm.MALFORMED] * 6)
    assert sum(line.startswith("crash-") for line in lines) == 7
    assert "`triage list` shows all 15 groups (15 crashes), with 2 more on valid input" in lines


@pytest.mark.parametrize("width", [20, 66, 80, 100])
def test_a_short_line_keeps_the_whole_symptom_and_whole_words(width):
    line = headlines.fitted(finding_with(package="redis 8.1", **TEXTS), width)
    assert line.startswith(f"redis: {SYMPTOM}")
    assert f"{CONDITION} ".startswith(line.partition(SYMPTOM)[2].removesuffix("…").rstrip())
    assert len(line) <= max(width, len(f"redis: {SYMPTOM} …"))


@pytest.mark.parametrize(
    ("kind", "title", "shown"),
    [
        (
            "exception",
            "KeyError in shop.billing.cart.Cart.total: 'a key that is much too long'",
            "KeyError in Cart.total: 'a key that …",
        ),
        (
            "oracle",
            "serve: a directory redirects to a different path: b'http://localhost/a'",
            "serve: a directory redirects to a different path",
        ),
    ],
)
def test_a_title_loses_only_its_details(kind, title, shown):
    assert headlines.fitted(finding_with(kind=kind, title=title), 39) == shown


def test_a_notice_on_a_terminal_is_divided_only_between_words(monkeypatch):
    notice = f"Ctrl-C stores them as unconfirmed {'x' * 50} crashes"
    monkeypatch.setenv("COLUMNS", "30")
    assert fitting.for_stderr(notice) == notice
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    lines = fitting.for_stderr(notice).splitlines()
    assert (len(lines), " ".join(lines).split()) == (4, notice.split())


def test_a_command_that_installs_stays_in_one_piece():
    command = "uv tool install 'a folder[subjects]' --python 3.12"
    lines = fitting.fitted([f"left out: they need packages: {command}"], 30)
    assert [*lines] == ["left out: they need packages:", f"  {command}"]


def test_the_numbers_agree_with_the_first_line(show):
    late = finished()._replace(wall_s=74.0)
    out = show(JOBS[:1], [(JOBS[0], END._replace(executions=835, examples=535))], end=late).out
    assert "300 executions and 535 fixed examples in 10.0 s" in out
    assert "stopped after the budget of 60 s, and 14 s to finish" in out


def test_progress_counts_the_crashes_that_were_printed_before_it(show):
    reports = [(JOBS[0], crash("crash-1")), (JOBS[0], PROGRESS._replace(crashes=0))]
    assert "41 branches, 1 crash, " in show(JOBS, reports).err


def test_blocked_attempts_share_their_advice(show):
    attempt = events.AttemptBlocked("connect", "10.0.0.1:1", "network = true", None, 0, "")
    out = show(JOBS, [(job, attempt) for job in JOBS[:4]]).out
    assert (out.count("10.0.0.1:1"), out.count("network = true")) == (4, 1)


def test_each_target_has_a_row_and_missing_packages_are_no_jobs(show):
    items = [was_tested("job", job, "", job) for job in JOBS[:3]]
    items += [not_tested("job", job, "too late", 3, job) for job in JOBS[3:]]
    items.append(of_missing("9 subjects of path need packages: pip install them"))
    out = show(JOBS, [*ran(JOBS[:3]), (None, events.Accounted(tuple(items)))]).out
    assert out.startswith("one: 3 of 20 jobs, 37,035 executions\ntwo: 0 of 20 jobs\n37 of 40 jobs")
    assert "tested 3 of 40 jobs\n" in out
    assert "packages" not in out
