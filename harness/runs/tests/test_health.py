"""A job that did not test its subject is named with the cause and the fix, and fails the run."""

from __future__ import annotations

import xml.etree.ElementTree as ET

import pytest

from fuzzfarm.harness.events.events import LeftOut, RunFinished, SuiteTestFinished
from fuzzfarm.harness.output.findings import SummaryLayout
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.summary import summary
from fuzzfarm.harness.runs import health
from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm, finish
from fuzzfarm.harness.tests.projects import write_target

FUZZ = "{'one': Fuzz('mine.code:check', 'a check')}"
PROPERTY = "{'one': Property('mine.code:values', 'mine.code:check', 'a check')}"
VALUES = "from hypothesis import assume, strategies\nvalues = strategies.integers\n"
PASSES = VALUES + "def check(data, subject): pass"
BROKEN = VALUES + "def check(data, subject): subject.no_such_method(data)"
GONE = """
from fuzzfarm.targets.support.errors import MissingError
CALLS = []
def check(data, subject):
    CALLS.append(None)
    if len(CALLS) > 5:
        raise MissingError("the server is gone: start it again")
"""
UNDECIDED = """
from fuzzfarm.targets.toolkit import remarks
def check(data, subject):
    remarks.untested("the server does not answer; restart it")
"""
UNHEALTHY = {
    "misspelt module": (FUZZ, PASSES, "mine.kode", "blind", "no branch of mine.kode"),
    "unused module": (PROPERTY, PASSES, "colorsys", "blind", "no branch of colorsys"),
    "broken check": (FUZZ, BROKEN, "colorsys", "unreached", "every input failed before"),
    "broken property": (PROPERTY, BROKEN, "colorsys", "unreached", "every input failed before"),
    "server gone": (FUZZ, GONE, "mine.code", "ended", "the server is gone: start it again"),
    "no verdict": (FUZZ, UNDECIDED, "mine.code", "undecided", "the server does not answer"),
    "all rejected": (
        PROPERTY,
        VALUES + "def check(data, subject): assume(False)",
        "mine.code",
        "undecided",
        "reject every test case",
    ),
}


@pytest.mark.nightly_cases("broken check", "broken property", "all rejected")
@pytest.mark.integration
@pytest.mark.core_cases("misspelt module")
@pytest.mark.parametrize("name", UNHEALTHY)
def test_an_unhealthy_job_is_named_and_the_run_exits_with_3(tmp_path, name):
    checks, code, instrument, reason, words = UNHEALTHY[name]
    run = write_target(tmp_path, checks, code, instrument).run("mine", executions=300)
    (problem,) = run.of("JobNotTested")
    assert (run.code, problem["reason"], problem["job"]) == (3, reason, "mine:one@own")
    assert words in problem["cause"]


@pytest.mark.integration
def test_failures_that_no_clean_process_shows_fail_the_run_in_every_report(tmp_path):
    code = """
    import os, pathlib
    def check(data, subject):
        if not os.path.exists(os.environ["FIRST"]):
            pathlib.Path(os.environ["FIRST"]).write_text(str(os.getpid()))
        if pathlib.Path(os.environ["FIRST"]).read_text() == str(os.getpid()):
            raise ConnectionError("only in the first process")
    """
    project = write_target(tmp_path, FUZZ, code)
    words = ("run", "mine", "--executions", "200", "--junit", "junit.xml")
    done = project.command(*words, FIRST=str(project.temporary / "first"))
    line = "mine:one@own: did not test its subject: 200 of 200 executions had a failure that"
    assert (done.returncode, line in done.stdout) == (3, True), done.stdout
    assert "chance of a new branch" not in done.stdout
    assert ET.parse(project.folder / "junit.xml").find("testsuite").get("errors") == "1"
    for form in ("markdown", "html"):
        report = project.command("build", "--format", form, room="reports")
        assert "id not test its subject" in report.stdout


@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "instrument", "expected"),
    [
        (PASSES, "mine.code", 0),
        ("def check(data, subject):\n    import hiredis.hiredis", "hiredis.hiredis", 0),
        ("def check(data, subject): raise KeyError(data)", "mine.code", 1),
    ],
    ids=["code without branches", "compiled code", "a subject that always fails"],
)
def test_a_job_that_reaches_its_subject_is_healthy(tmp_path, code, instrument, expected):
    run = write_target(tmp_path, FUZZ, code, instrument).run("mine", executions=100)
    assert (run.code, run.of("JobNotTested")) == (expected, [])


@pytest.mark.parametrize(
    ("facts", "reason"),
    [
        ({"executions": 0}, "idle"),
        ({"executions": 9, "idle_tests": ("test_a",)}, "idle"),
        ({"executions": 10, "blocked": 5}, None),
        ({"executions": 10, "blocked": 6}, "blocked"),
        ({"executions": 10, "untested": {"a": 5}}, None),
        ({"executions": 10, "untested": {"a": 3, "b": 3}}, "undecided"),
        ({"executions": 10, "unconfirmed": (5, "hang")}, None),
        ({"executions": 4, "unconfirmed": (3, "hang")}, "unconfirmed"),
        ({"executions": 2, "unconfirmed": (2, "hang")}, None),
    ],
)
def test_most_means_more_than_half(facts, reason):
    problem = health.check(health.HealthFacts(**facts))
    assert (problem and problem.reason) == reason


def test_omissions_are_named_once_for_each_reason():
    record = RunRecord()
    for number in range(10):
        record.note("job", SuiteTestFinished(f"t{number}", 0, 0.0, 0, (), "skipped: no GPU"))
    for job in ("job", "job#2"):
        record.note(job, LeftOut("package", ("fast",), "it is compiled"))
    lines = list(
        summary(record, RunFinished("budget", 3, (), (), (), 1.0), SummaryLayout(is_verbose=True))
    )
    assert [line for line in lines if "GPU" in line or "compiled" in line] == [
        "10 tests were left out (t0, t1, t2, t3, t4, t5, t6, t7 and 2 more): skipped: no GPU",
        "1 package was not instrumented (fast): it is compiled",
    ]


@pytest.mark.integration
def test_the_progress_of_a_suite_shows_its_scenario(tmp_path):
    code = f"import time\ndef check(data, subject): time.sleep({PATIENCE_S})"
    project = write_target(
        tmp_path, "{'one': Suite('mine.code:check', ('slow',), 'a suite')}", code
    )
    command = Farm(tmp_path / "home", project.folder).start("run", "mine:one")
    lines = []
    for line in command.stderr:
        lines.append(line)
        if "scenario" in line:
            break
    command.terminate()
    done = finish(command, 0.0)
    assert "mine:one@own: scenario slow (1 of 1), 0 crashes" in lines[-1]
    assert "0 branches" not in "".join(lines) + done.stderr


@pytest.mark.integration
def test_a_death_in_the_last_execution_is_a_crash(tmp_path):
    code = "import os\ndef check(data, subject):\n    if data: os.abort()"
    run = write_target(tmp_path, FUZZ, code).run("mine", executions=2)
    assert (run.code, [crash["kind"] for crash in run.of("CrashFound")]) == (1, ["death"])


@pytest.mark.nightly
def test_a_failing_test_that_draws_nothing_is_confirmed(tmp_path):
    project = write_target(tmp_path, FUZZ, PASSES)
    (project.folder / "test_constant.py").write_text(
        "from hypothesis import given, strategies as st\n"
        "@given(st.just(3))\n"
        "def test_outer(number): assert number < 3\n"
        "def test_inner():\n"
        "    @given(st.none())\n"
        "    def holds(value): value.upper()\n"
        "    holds()\n"
    )
    run = project.run("test_constant.py", executions=200)
    assert (run.code, [crash["state"] for crash in run.of("CrashFound")]) == (1, ["confirmed"] * 2)
