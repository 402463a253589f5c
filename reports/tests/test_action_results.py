"""The action's steps minimize, verify, merge and file, and their artifacts can be imported."""

from __future__ import annotations

import json
import re
import shutil

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.events.events import RunFinished
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.action import artifacts, workflow_output
from fuzzfarm.reports.action.action_inputs import read
from fuzzfarm.reports.action.privacy import Privacy
from fuzzfarm.reports.action.step import ActionOutcome
from fuzzfarm.reports.action.triaging import Triage
from fuzzfarm.reports.tests.action_steps import PROJECT, start, write_project
from fuzzfarm.reports.tests.test_action_saving import TARGET
from fuzzfarm.triage.commands.import_ import command as import_command
from fuzzfarm.triage.github import markers
from fuzzfarm.triage.tests.filing import occurrence
from fuzzfarm.triage.tests.github_server import TOKEN, serving
from fuzzfarm.triage.tests.grouped_crashes import member

WORDS = """def count(data):
    if b"wrong" in data:
        raise ValueError("an ordinary bug")
    return len(data)
"""
FILES = {
    "words.py": WORDS,
    "fuzz_targets/word/__init__.py": TARGET.replace('counted")', 'counted", sensitive=True)'),
    "fuzz_targets/word/corpus/seeds/long": "many words, of which one is wrong, " + "and more" * 99,
    "fuzz_targets/word/corpus/seeds/short": "right",
}
ONLY_SEEDS = {"select": "word -runs=0 --jobs 1", "repository_private": "true"}


@pytest.fixture(scope="module")
def words(tmp_path_factory):
    return write_project(tmp_path_factory.mktemp("words"), FILES)


@pytest.fixture(scope="module")
def hunt(words, tmp_path_factory):
    return start(words, tmp_path_factory.mktemp("hunt"), **ONLY_SEEDS).wait()


def upload(step, folder):
    for name in ("kept", "reports"):
        if (step.farm / name).is_dir():
            shutil.copytree(step.farm / name, folder / name)
    return folder


def imported(artifact, home):
    """Import an artifact as a zip file, and return the inputs of all crashes."""
    archive = shutil.make_archive(artifact, "zip", artifact)
    assert exit_status.run(import_command, [archive, "--home", str(home)]) == 0
    return [path.read_bytes() for path in home.glob("crashes/*/input")]


@pytest.mark.integration
def test_a_crash_that_occurs_once_is_minimized(hunt, tmp_path):
    assert imported(upload(hunt, tmp_path / "artifact"), tmp_path / "home") == [b"wrong"]
    assert "echo d3Jvbmc= | base64 -d" in hunt.summary
    assert re.search(r"input.*wrong", hunt.summary)
    assert "many words" not in hunt.summary
    assert hunt.summary.splitlines()[2].startswith("**1 new crash; 1 open crash")
    exports = [(hunt.farm / f"reports/crashes.{form}").read_text() for form in ("sarif", "md")]
    for text in (hunt.summary, *exports):
        assert ("fuzz replay" in text, str(hunt.folder) in text) == (True, False)


@pytest.mark.nightly
def test_a_crash_that_minimizing_finds_counts_as_new(tmp_path):
    source = WORDS.replace("    return", '    if data[:4] == b"many":\n        1 / 0\n    return')
    project = write_project(tmp_path / "words", FILES | {"words.py": source})
    step = start(project, tmp_path / "job", **ONLY_SEEDS).wait()
    assert step.outputs["new-crashes"] == "2"
    assert {crash.data for crash in artifacts.crashes(step.farm)} == {b"wrong", b"many"}


@pytest.mark.nightly
def test_minimizing_does_not_cost_a_confirmed_crash_its_issue(tmp_path, capsys):
    inputs = read({"RUNNER_TEMP": str(tmp_path)})
    home = open_home(inputs.home)
    seen = occurrence(subject="reference", subject_version=None)
    crash, _ = store.record(home, seen)
    Triage(inputs, Privacy(inputs, {})).minimize([crash.id])
    assert "was not minimized" in capsys.readouterr().err
    assert store.load(home, crash.id) == crash


def test_a_further_id_is_new_even_in_the_group_of_a_known_crash(tmp_path):
    inputs = read({"RUNNER_TEMP": str(tmp_path)})
    home = open_home(inputs.home)
    member(home, "get")
    triage = Triage(inputs, Privacy(inputs, {}))
    other = member(home, "hget")
    assert triage.further_crashes() == (other.id,)


@pytest.mark.integration
def test_a_new_crash_that_the_run_did_not_replay_is_replayed_before_filing(tmp_path):
    inputs = read({"RUNNER_TEMP": str(tmp_path)})
    home = open_home(inputs.home)
    seen = occurrence(subject="reference", subject_version=None, failed=0, tries=0)
    crash, _ = store.record(home, seen)
    run = RunFinished("budget", 1, (crash.id,), (), (), 1.0)
    Triage(inputs, Privacy(inputs, {})).verify_fixes(run)
    assert store.load(home, crash.id).trials


@pytest.mark.integration
def test_a_private_crash_is_not_minimized_in_public(words, tmp_path):
    step = start(words, tmp_path, **ONLY_SEEDS | {"repository_private": "false"}).wait()
    (withheld,) = step.farm.glob("withheld/crashes/*/input")
    assert withheld.read_text() == FILES["fuzz_targets/word/corpus/seeds/long"]


@pytest.mark.nightly
def test_a_known_crash_fails_each_night_until_it_has_its_issue(words, hunt, tmp_path):
    second = start(words, tmp_path / "second", hunt, **ONLY_SEEDS).wait()
    assert (second.outputs["code"], second.outputs["new-crashes"]) == ("1", "0")
    issue = {"number": 1, "url": "", "time_s": 1.0}
    numbers = {crash.id: {"a/b": issue} for crash in artifacts.crashes(second.farm)}
    (second.kept / "issues").mkdir()
    (second.kept / "issues/numbers.json").write_text(json.dumps(numbers))
    assert start(words, tmp_path / "third", second, **ONLY_SEEDS).wait().outputs["code"] == "0"


@pytest.mark.nightly
def test_a_fixed_hang_is_verified(tmp_path):
    hangs = WORDS.replace('raise ValueError("an ordinary bug")', "while True: pass")
    files = {
        "words.py": hangs.replace('b"wrong" in data', 'data == b"w"'),
        "fuzz_targets/word/__init__.py": TARGET.replace('counted")', 'counted", timeout_s=0.2)'),
        "fuzz_targets/word/corpus/seeds/long": "w",
    }
    project = write_project(tmp_path / "words", FILES | files)
    first = start(project, tmp_path / "first", **ONLY_SEEDS).wait()
    (project / "words.py").write_text(WORDS)
    second = start(project, tmp_path / "second", first, **ONLY_SEEDS).wait()
    (crash,) = artifacts.crashes(second.farm)
    assert (crash.kind, crash.state) == ("hang", "fixed")


@pytest.mark.nightly
def test_a_gate_uploads_its_crash_and_passes_without_its_corpus(tmp_path):
    project = write_project(tmp_path / "words", FILES)
    inputs = ONLY_SEEDS | {"select": "word --executions 20", "mode": "gate", "earlier": "yes"}
    failed = start(project, tmp_path / "failed", **inputs).wait()
    assert imported(upload(failed, tmp_path / "a"), tmp_path / "home") == [b"wrong"]
    assert "an ordinary bug" in (failed.farm / "reports/index.html").read_text()
    assert str(failed.folder) not in failed.summary
    (project / "words.py").write_text("def count(data):\n    return len(data) if data else 0\n")
    passed = start(project, tmp_path / "passed", **inputs).wait()
    assert (passed.outputs["code"], passed.outputs["corpus"]) == ("0", "lost")
    assert imported(upload(passed, tmp_path / "b"), tmp_path / "home") == [b"wrong"]


def test_an_artifact_without_results_is_imported(tmp_path):
    inputs = read({"RUNNER_TEMP": str(tmp_path)})
    artifacts.write_name(inputs)
    (inputs.shown / "files").mkdir()
    (inputs.shown / "files" / "broken-1.0.tar.gz").write_bytes(b"built by a suite")
    assert imported(inputs.folder, tmp_path / "home") == []


@pytest.mark.nightly_cases("mine--0 of 1 job passed, 1 failed-True")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "jobs", "total", "has_advice"),
    [
        ("word", "", "0 of 1 job passed, 1 failed", False),
        ("mine", "", "0 of 1 job passed, 1 failed", True),
        ("mine", "mine lost", "0 of 2 jobs passed, 1 failed, 1 did not run", False),
    ],
)
def test_merge_shows_the_jobs_that_arrived(words, hunt, tmp_path, *, name, jobs, total, has_advice):
    upload(hunt, tmp_path / "fuzzfarm" / "arrived" / f"fuzzfarm-{name}")
    merge = start(words, tmp_path, mode="merge", jobs=jobs, repository_private="true").wait()
    assert (merge.outputs["code"], merge.summary.splitlines()[0]) == ("1", f"## {total}")
    assert f"| {name} | FAILED" in merge.summary
    assert ("the input `jobs`" in merge.summary) == has_advice
    news = merge.summary.splitlines()[2]
    assert news.startswith("**1 new crash, 1 job not tested;" if jobs else "**1 new crash;")
    assert "an ordinary bug" in (merge.farm / "reports/crashes.sarif").read_text()
    junit = (merge.farm / "reports/junit.xml").read_text()
    assert (junit.count("<failure"), junit.count("<error")) == (1, 1 if jobs else 0)
    assert imported(upload(merge, tmp_path / "artifact"), tmp_path / "home") == [b"wrong"]


@pytest.mark.integration
@pytest.mark.core_cases("True-main-1", "True-fix-0")
@pytest.mark.parametrize(
    ("is_private", "branch", "issues"), [(True, "main", 1), (False, "main", 0), (True, "fix", 0)]
)
def test_a_security_bug_is_filed_only_in_private(
    words, hunt, tmp_path, *, is_private, branch, issues
):
    upload(hunt, tmp_path / "fuzzfarm" / "arrived" / "fuzzfarm-word")
    with serving(private=is_private) as server:
        context = {
            "GITHUB_API_URL": server.url,
            "GITHUB_REPOSITORY": server.repo,
            "GITHUB_TOKEN": TOKEN,
            "GITHUB_EVENT_NAME": "workflow_dispatch",
            "GITHUB_REF_NAME": branch,
        }
        step = start(words, tmp_path, mode="publish", repository_private="true", **context).wait()
    assert (step.outputs["code"], len(server.issues)) == ("0", issues)


@pytest.mark.nightly
def test_an_issue_waits_for_max_issues_and_stays_deleted(words, hunt, tmp_path):
    def publish(name, after=None, **inputs):
        upload(hunt, tmp_path / name / "fuzzfarm" / "arrived" / "fuzzfarm-word")
        github = {"GITHUB_API_URL": server.url, "GITHUB_REPOSITORY": server.repo}
        inputs |= {"mode": "publish", "repository_private": "true", "GITHUB_TOKEN": TOKEN}
        return start(words, tmp_path / name, after, **inputs, **github).wait()

    with serving(private=True) as server:
        assert "postponed because of --limit" in publish("first", max_issues="0").log
        assert server.issues == {}
        filed = publish("second")
        assert filed.outputs["changed"] == "true"
        del server.issues[1]
        assert "#1 was deleted or moved" in publish("third", filed).log
    assert server.issues == {}


@pytest.mark.nightly
def test_a_job_that_left_the_matrix_differs_from_one_that_did_not_report(words, hunt, tmp_path):
    crash = store.of(occurrence())
    text = f"{markers.owner(crash.id)}\n- run: https://a/b/c/actions/runs/1\n"
    inputs = {"mode": "publish", "repository_private": "true", "GITHUB_RUN_ID": "2"}
    with serving(private=True) as server:
        inputs |= {"GITHUB_API_URL": server.url, "GITHUB_REPOSITORY": server.repo}
        issue = server.issues[server.create("an earlier crash", "octo")]
        issue.update(body=text, labels=[server.label("fuzz-crash")])
        for jobs, action in (("word other", "skip"), ("word", "comment")):
            upload(hunt, tmp_path / action / "fuzzfarm" / "arrived" / "fuzzfarm-word")
            step = start(words, tmp_path / action, jobs=jobs, GITHUB_TOKEN=TOKEN, **inputs).wait()
            assert f"{action:<8}  {crash.id}  #1" in step.log


@pytest.mark.nightly
def test_lost_state_fails_one_run_and_its_crash_is_later_fixed_and_regressed(hunt, tmp_path):
    def verdict(step):
        states = [crash.state for crash in artifacts.crashes(step.wait().farm)]
        return step.outputs["code"], step.outputs["corpus"], states

    fixed = WORDS.replace('raise ValueError("an ordinary bug")', "return 0")
    project = write_project(tmp_path / "words", FILES | {"words.py": fixed})
    inputs = ONLY_SEEDS | {"select": "word --executions 20 --seed 1 --jobs 1"}
    lost = start(project, tmp_path / "lost", earlier="yes", **inputs)
    assert verdict(lost) == ("4", "lost", [])
    shutil.copytree(hunt.kept, read({"RUNNER_TEMP": str(tmp_path / "next")}).missed)
    recovered = start(project, tmp_path / "next", lost, **inputs)
    assert verdict(recovered) == ("0", "restored", ["fixed"])
    (project / "words.py").write_text(WORDS)
    back = start(project, tmp_path / "back", recovered, **inputs)
    assert verdict(back) == ("1", "restored", ["regressed"])
    assert "**1 fixed crash; 0 open crashes" in recovered.summary
    assert "**1 regressed crash; 1 open crash" in back.summary


@pytest.mark.integration
@pytest.mark.core
def test_a_plan_passes_on_the_scale_and_what_only_reports(tmp_path):
    settings = f'{PROJECT}\n[tool.fuzzfarm.nightly]\nreport_only = ["sql@sqlparse"]\n'
    project = write_project(tmp_path / "words", FILES | {"pyproject.toml": settings})
    matrix = start(project, tmp_path, mode="plan", select="--scale 2").wait().outputs["matrix"]
    assert [(job["select"], job["minutes"]) for job in json.loads(matrix)["include"]] == [
        ("word --scale 2", 10),
        ("sql@sqlparse --scale 2 --fail-on nothing", 10),
    ]
    assert read({"FUZZFARM_JOBS": matrix}).jobs == ("word", "sql-sqlparse")


@pytest.mark.parametrize("code", [3, 4, 70])
def test_the_heading_of_a_failed_job_does_not_count_crashes(tmp_path, code):
    outcome = ActionOutcome(code, "new", "", RunFinished("budget", code, (), (), (), 1.0))
    page = workflow_output.page(read({"RUNNER_TEMP": str(tmp_path)}), outcome)
    assert page.startswith(f"### fuzzfarm, hunt: failed with exit code {code}\n")
