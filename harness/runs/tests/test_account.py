"""The account: an item that nobody reported on is not tested, and the exit code follows."""

import pytest

from fuzzfarm.harness.crashes import input_records, regressions, store
from fuzzfarm.harness.crashes.cause_groups.tests.test_grouping import raised
from fuzzfarm.harness.crashes.needs import Need
from fuzzfarm.harness.events.event_fields import converted
from fuzzfarm.harness.events.events import (
    Accounted,
    Envelope,
    Evidence,
    JobFinished,
    JobNotTested,
    JobRefused,
    RunFinished,
)
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.output import account_lines
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs.account import exit_code, settled
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.discovery.registry import discover

ONE, TWO = "pyfunction:call@name://json:loads", "pyfunction:call@name://shlex:split"
WORKED = JobFinished(5, 1, 1, 0, 0, 1.0, 1.0, 0.0, None, 0, 0)
BOTH = [(ONE, WORKED), (TWO, WORKED)]
REFUSED, BLIND = JobRefused("no such module", 2), JobNotTested("blind", "no branch", "")
KEPT = {"inherited": {ONE: {"crash-1": b""}}}
REPLAYED = Evidence("kept input", ("crash-1",), True, "it passed")
SKIPPED = REPLAYED._replace(is_tested=False, detail="its function is gone")


@pytest.mark.parametrize(
    ("reason", "codes", "has_findings", "expected"),
    [
        ("budget", [0, 0], False, 0),
        ("budget", [0, 3], False, 3),
        ("budget", [3, 2], False, 2),
        ("budget", [2, 1], False, 1),
        ("budget", [3], True, 1),
        ("late", [0], False, 3),
        ("interrupted", [0], False, 130),
        ("interrupted", [], True, 1),
        ("full", [], True, 2),
        ("broke: KeyError", [], True, 70),
    ],
)
def test_the_exit_code(reason, codes, has_findings, expected):
    items = [not_tested("job", "name", "reason", code) for code in codes]
    assert exit_code(StopReason.parse(reason), items, has_findings=has_findings) == expected


def settle(tmp_path, events, options):
    home = open_home(tmp_path)
    jobs, _ = make_jobs([ONE, TWO], discover(names=["pyfunction"]), home, (), 1)
    plan = Plan(home, jobs, Options("run", (), 1.0, 1, 1, "", **options))
    events = [*events, (None, RunFinished("budget", 3, (), (), (), 1.0))]
    *earlier, account, end = settled(plan, (Envelope("run", 0.0, *pair) for pair in events))
    assert not any(isinstance(envelope.event, Evidence) for envelope in earlier)
    return account.event.items, end.event.exit_code


@pytest.mark.parametrize(
    ("events", "options", "expected"),
    [
        ([], {}, 3),
        (BOTH, {}, 0),
        (BOTH[:1], {}, 3),
        (BOTH[:1], {"resting": {TWO}}, 0),
        ([(ONE, WORKED), (f"{TWO}#2", WORKED)], {}, 0),
        ([(ONE, WORKED), (TWO, WORKED._replace(executions=0))], {}, 3),
        ([*BOTH, (TWO, BLIND)], {}, 3),
        ([*BOTH, (TWO, BLIND)], {"optional": {TWO}}, 3),
        ([*BOTH, (TWO, BLIND)], {"supplementary": {TWO}}, 0),
        ([(ONE, WORKED), (TWO, REFUSED)], {}, 2),
        ([(ONE, WORKED), (TWO, REFUSED)], {"optional": {TWO}}, 0),
        ([(ONE, WORKED), (TWO, REFUSED)], {"optional": {TWO}, "is_required": lambda *_: True}, 3),
        ([(ONE, REFUSED), (TWO, REFUSED)], {"optional": {ONE, TWO}}, 3),
        (BOTH, KEPT, 3),
        ([*BOTH, (ONE, SKIPPED)], KEPT, 3),
        ([*BOTH, (TWO, REPLAYED)], KEPT, 3),
        ([*BOTH, (ONE, REPLAYED), (ONE, SKIPPED)], KEPT, 0),
        ([*BOTH, (ONE, Evidence("operation", ("GET /",), False, "never sent"))], {}, 0),
    ],
)
def test_only_evidence_lets_a_run_pass(tmp_path, events, options, expected):
    assert settle(tmp_path, events, options)[1] == expected


def test_the_summary_gives_the_totals_and_the_reasons(tmp_path):
    items, _ = settle(tmp_path, [*BOTH, (ONE, SKIPPED)], KEPT)
    assert [*account_lines.lines(items)] == [
        "tested 2 of 2 jobs, 0 of 1 kept input",
        "  not tested: crash-1: its function is gone",
    ]


@pytest.mark.parametrize(("fail_on", "expected"), [(("new",), 0), (("new", "known"), 3)])
def test_an_open_crash_counts_once_and_is_tested_by_any_of_its_jobs(tmp_path, fail_on, expected):
    third = store.absorb(open_home(tmp_path), raised("KeyError", 1))[0].id
    owed = Evidence("open crash", ("crash-1", "crash-2", third), False, "nothing replayed it")
    reports = [
        (ONE, owed),
        (TWO, owed._replace(names=("crash-1", "crash-2"))),
        (ONE, Evidence("open crash", ("crash-1",), True, "it still fails")),
        (TWO, Evidence("open crash", ("crash-2",), True, "it still fails")),
        (ONE, Evidence("open crash", (third,), False, "its test is skipped")),
    ]
    items, code = settle(tmp_path, [*BOTH, *reports], {"fail_on": fail_on})
    assert code == expected
    assert [*account_lines.lines(items)] == [
        "tested 2 of 2 jobs, 2 of 3 open crashes",
        f"  not tested: {third}: its test is skipped",
    ]


def test_the_summary_names_the_operations_that_no_worker_saw_succeed(tmp_path):
    labels = ("GET /a", "GET /b", "GET /c")
    reports = [
        (ONE, Evidence("operation", labels, True, "answered with status 409")),
        (f"{ONE}#2", Evidence("success", labels[:1], True, "status 200")),
        (ONE, Evidence("success", labels, False, "status 409")),
    ]
    items, code = settle(tmp_path, [*BOTH, *reports], {})
    assert code == 0
    assert [*account_lines.lines(items)] == [
        "tested 2 of 2 jobs, 3 of 3 operations",
        "  never succeeded (mostly status 409): GET /b, GET /c",
    ]
    assert converted(Accounted, {"items": [*items]}) == {"items": items}


@pytest.mark.parametrize(("replayed_by", "expected"), [(ONE, 0), (TWO, 3)])
def test_a_kept_input_must_run_on_the_package_that_crashed(
    tmp_path, monkeypatch, replayed_by, expected
):
    monkeypatch.chdir(tmp_path)
    (job,), _ = make_jobs([ONE], discover(names=["pyfunction"]), open_home(tmp_path), (), 1)
    folder = regressions.folder_to_keep_in(job.selected)
    folder.mkdir(parents=True)
    input_records.write(
        folder / "crash-1", input_records.InputRecord(job.package, (Need("a log"),))
    )
    options = {"inherited": {name: {"crash-1": b""} for name in (ONE, TWO)}}
    assert settle(tmp_path, [*BOTH, (replayed_by, REPLAYED)], options)[1] == expected


def test_each_reason_to_stop_keeps_the_spelling_of_released_event_logs():
    released = [
        "budget", "executions", "replayed", "plateau", "nothing-left", "interrupted", "late",
        "cluster-lost", "full", "surroundings", "broke: KeyError",
    ]  # fmt: skip
    assert [reason.stored(KeyError()) for reason in StopReason] == released
    assert [StopReason.parse(text) for text in released] == list(StopReason)
