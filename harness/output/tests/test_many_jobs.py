"""Many jobs leave room for the findings, and a run that passes reports its open crashes."""

import pytest

from fuzzfarm.harness.events import events
from fuzzfarm.harness.output.console import Console
from fuzzfarm.harness.output.findings import SummaryLayout
from fuzzfarm.harness.output.tests.test_console import END, PROGRESS, STARTED, crash, finished
from fuzzfarm.harness.planning.obligations import left_out
from fuzzfarm.harness.revisions.gate.console import GateConsole

JOBS = tuple(f"{target}:c{number}@x" for target in ("one", "two") for number in range(20))
SUITE = "pytest:tests@suite://tests"


@pytest.fixture
def show(capsys, monkeypatch):
    """Return a function that sends a run's events to a console, and returns what was printed."""
    for name in ("FORCE_COLOR", "TTY_COMPATIBLE", "TTY_INTERACTIVE"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("COLUMNS", "200")

    def send(jobs, reports, console=None, end=None, fail_on=None):
        console = console or Console()
        started = STARTED._replace(selections=(), jobs=tuple(jobs), fail_on=fail_on)
        for job, event in ((None, started), *reports, (None, end or finished())):
            console.receive(events.Envelope("r", 0.0, job, event))
        return capsys.readouterr()

    return send


def ran(jobs):
    return [(job, event) for job in jobs for event in (PROGRESS, END)]


@pytest.mark.parametrize("console", [Console, GateConsole])
def test_each_target_has_one_line_and_untested_jobs_remain(show, console):
    missing = [(job, events.JobRefused("needs nginx", 3)) for job in JOBS[34:39]]
    idle = (JOBS[39], events.JobNotTested("idle", "it was idle", ""))
    lines = show(JOBS, [*ran(JOBS[:34]), *missing, idle, (JOBS[39], END)], console()).out
    assert lines.splitlines()[:4] == [
        "one: 20 jobs, 246,900 executions",
        "two: 14 of 20 jobs, 185,175 executions",
        "5 jobs (two:c14@x, two:c15@x, two:c16@x and 2 more): did not run: needs nginx",
        "two:c19@x: did not test its subject: it was idle",
    ]


@pytest.mark.parametrize("console", [Console, GateConsole])
def test_a_finding_stays_on_the_screen_however_many_jobs_have_problems(show, console):
    problems = [(job, events.JobRefused(f"{job} is missing", 3)) for job in JOBS[1:]]
    reports = [*ran(JOBS[:1]), (JOBS[0], crash("crash-1")), *problems]
    out = show(JOBS, reports, console(), finished(new=("crash-1",))).out
    assert "KeyError" in "".join(out.splitlines()[-23:])
    assert out.startswith("crash-1")
    assert out.count(" is missing") == 6
    assert "33 more problems; -v lists all" in out


def test_a_crash_whose_id_has_changed_counts_once(show):
    found = [crash("crash-1"), crash("crash-2")._replace(former=("crash-1",))]
    reports = [*((JOBS[0], event) for event in found), *ran(JOBS)]
    out = show(JOBS, reports, end=finished(new=("crash-2",))).out
    assert "one: 20 jobs, 246,900 executions, 1 crash\n" in out
    assert "crash-1" not in out


def test_a_job_without_executions_is_named(show):
    shown = show(JOBS, [*ran(JOBS[1:]), (JOBS[0], END._replace(executions=0))])
    assert "one:c0@x: the worker was still starting" in shown.out


def test_progress_is_by_target_unless_verbose(show):
    progress = show(JOBS, ran(JOBS)).err.splitlines()[1:]
    assert {line.partition(": ")[0] for line in progress} == {"one", "two"}
    verbose = show(JOBS, ran(JOBS), Console(SummaryLayout(is_verbose=True)))
    for text in (*verbose, show(JOBS, ran(JOBS), GateConsole(is_verbose=True)).out):
        assert all(f"{job}: 12,345 executions" in text for job in JOBS)


def test_the_live_table_is_by_target_and_keeps_the_likely_bug(show, monkeypatch):
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    possible = [crash(f"crash-{number}")._replace(is_optional=True) for number in range(9)]
    found = [(JOBS[0], event) for event in (crash("crash-likely"), *possible)]
    view = show(JOBS, [*ran(JOBS), *found]).err.rpartition("slowest")[2].splitlines()
    assert [line.split()[:2] for line in view[1:4]] == [
        ["one", "246,900"],
        ["two", "246,900"],
        ["crash-likely", "KeyError"],
    ]


@pytest.mark.parametrize(
    ("count", "labels"),
    [(2, ["one", "two", "lib:f0", "lib:f1"]), (30, ["one", "two", "your functions"])],
)
def test_functions_keep_their_lines_while_there_is_room(show, count, labels):
    jobs = [*JOBS, *(f"pyfunction:call@name://lib:f{number}" for number in range(count))]
    lines = show(jobs, ran(jobs)).out.splitlines()[:-2]
    assert [line.partition(": ")[0] for line in lines] == labels


def test_sixty_tests_with_one_remark_have_one_line(show):
    tests = [events.SuiteTestFinished(f"t{number}", 2, 0.1, 0, (), "done") for number in range(60)]
    reports = [(SUITE, event) for event in (*tests, END._replace(edges=0))]
    assert show([SUITE], reports).out.splitlines()[:-2] == [
        "tests: 12,345 executions in 10.0 s",
        "60 tests (t0, t1, t2 and 57 more): done",
    ]


@pytest.mark.parametrize(
    ("fail_on", "state", "suggested"),
    [
        (None, "open", "new,regressed,known"),
        (("new", "regressed"), "open", "new,regressed,known"),
        ((), "open", "known"),
        (("regressed",), "open", "regressed,known"),
        (("new", "possible"), "open", "new,possible,known"),
        (("new", "regressed", "possible"), "possible", "new,regressed,possible,known"),
        (("new", "regressed"), "possible", None),
        (("new", "regressed"), "accepted", None),
        (("new", "regressed"), "failing", None),
    ],
)
def test_a_run_that_passes_names_the_option_for_its_open_crashes(show, fail_on, state, suggested):
    found = crash("crash-1", new=False)._replace(accepted="wanted" if state == "accepted" else "")
    end = finished(known=("crash-1",))._replace(
        possible_crashes=("crash-1",) if state == "possible" else (),
        exit_code=1 if state == "failing" else 0,
    )
    out = show(JOBS, [(JOBS[0], found)], end=end, fail_on=fail_on).out
    if suggested:
        assert f"1 known crash is still open; --fail-on {suggested} fails on it\n" in out
    else:
        assert "still open" not in out


def test_the_summary_names_what_was_left_out_before_the_run(show):
    account = events.Accounted((left_out("left out: check wire needs a package: pip install it"),))
    lines = show(JOBS, [*ran(JOBS), (None, account)]).out.splitlines()
    assert "left out at the start: check wire needs a package" in lines
