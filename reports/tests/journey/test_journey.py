"""Every command works for every kind of target.

The rows are in `rows.py`. Each test below is a column, and a row passes through them in order.
"""

from __future__ import annotations

import contextlib
import importlib.util
import json
import os
import re
import shlex
import xml.etree.ElementTree as ET

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.output.presentation import layout, presenting
from fuzzfarm.harness.support.home import find_home
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.harness.tests.local_redis import local_redis
from fuzzfarm.reports.tests.journey.advice import advice_in, readable
from fuzzfarm.reports.tests.journey.local_data import (
    EDIT,
    ISOLATED_ROWS,
    MARKS,
    SERVER_ROWS,
    careless_project,
)
from fuzzfarm.reports.tests.journey.project import Project
from fuzzfarm.reports.tests.journey.rows import ADVICE_ROWS, ROWS
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.toolkit.case_files import decisions_in
from fuzzfarm.triage.tests.github_server import REPO, TOKEN, serving


@pytest.fixture(scope="module", params=ROWS)
def project(request, tmp_path_factory):
    row = ROWS[request.param]
    require("git", *row.programs)
    missing = [name for name in row.packages if importlib.util.find_spec(name) is None]
    if missing and os.environ.get("FUZZ_REQUIRE") != "all":
        pytest.skip(f"{', '.join(missing)} is not installed")
    is_nightly = "not nightly" not in request.config.option.markexpr
    runs_advice = is_nightly or request.param in ADVICE_ROWS
    return Project.create(row, tmp_path_factory.mktemp("journey"), runs_advice=runs_advice)


@pytest.fixture(scope="module")
def first_run(project):
    """Return the run whose crash all later cells of the row use."""
    return project.first_run


@contextlib.contextmanager
def fixed(project):
    project.set_bug(False)
    try:
        yield
    finally:
        project.set_bug(True)


def is_rejected(project, column, command):
    """Return whether the cell cannot apply. The command must then give the reason in one line."""
    if not project.row.exceptions.get(column):
        return False
    done = project.type(command, 2)
    assert (done.stdout, project.row.exceptions[column] in done.line) == ("", True)
    return True


@pytest.mark.core_cases("libfuzzer", "subject")
def test_list(project):
    overview = project.shell("fuzz list").stdout
    assert overview.startswith("your project\n")
    assert project.row.listed in overview
    assert len(overview.splitlines()) <= 24
    assert max(map(len, overview.splitlines())) <= 80
    selected = project.shell(f"fuzz list {shlex.quote(project.row.selection)}").stdout
    assert project.row.listed in selected
    jobs, _, promises = selected.partition("\npromises that every implementation must keep\n")
    assert len([line for line in jobs.splitlines() if not line.startswith("    ")]) < 20
    assert bool(promises) == (project.row.selection in ("sql", "header", "limiter"))


def test_listed_commands(project):
    if reason := project.row.exceptions.get("listed_commands"):
        command = advice_in(project.shell("fuzz list").stdout).commands[0]
        done = project.shell(f"{command} --home ../listed")
        assert (done.code, reason in done.stdout) == (2, True)
        return
    project.type("fuzz list")
    assert any(command.startswith("fuzz run ") for command in project.followed)


@pytest.mark.core_cases("libfuzzer", "portable-package")
def test_doctor(project):
    lines = project.type("fuzz doctor").stdout.splitlines()
    assert 0 < len(lines) <= 24
    missing = [line.split()[1] for line in lines if line.startswith("missing")]
    assert missing == (["sandbox"] if project.row.is_portable else [])


@pytest.mark.core_cases(
    "api",
    "built-in",
    "cluster",
    "function",
    "go",
    "harness",
    "hypothesis",
    "libfuzzer",
    "package",
    "portable-package",
    "subject",
    "wire",
)
def test_bare_run(project, first_run):
    is_rejected(project, "bare_run", "fuzz run")
    done = first_run
    assert f"{project.crash}  new, confirmed" in done.stdout
    assert project.row.title in done.stdout
    *_, total, advice = done.stdout.splitlines()
    assert total.startswith("1 new crash, 0 known;")
    assert advice == f"next: triage show {project.crash}"
    assert max(map(len, done.stdout.splitlines())) <= 100
    assert git(project.folder, "status", "--porcelain") == ""
    project.follow(project.first_command, done.stdout, done.stderr)


@pytest.mark.core_cases("subject")
def test_replay(project):
    assert project.row.title in project.type(f"fuzz replay {project.crash}", 1).stdout
    folder = project.folder.with_name("inputs")
    folder.mkdir(exist_ok=True)
    (folder / "failing").write_bytes(project.data)
    selection = short_form(project.stored["example"]["selection"].partition("==")[0])
    for path in ("../inputs/failing", "../inputs"):
        assert project.row.title in project.type(f"fuzz replay {path} {selection}", 1).stdout


@pytest.mark.core_cases("subject")
def test_show(project):
    assert project.crash in project.type("triage list").stdout
    shown = project.type(f"triage show {project.crash}").stdout
    assert project.row.title in shown
    if project.row.has_line:
        name = re.escape(project.row.source)
        assert re.search(rf'{name}(:|", line ){project.line}\b', shown)


@pytest.mark.core_cases("libfuzzer", "subject")
def test_minimize(project):
    before = decisions_in(project.data)
    project.type(f"triage minimize {project.crash} --seconds 200")
    after = decisions_in(project.data)
    assert len(after) <= len(before)
    # A program ends with the grounds of its rank, which must survive but are no part of the call.
    calls, _, grounds = after.partition(b',"grounds":')
    assert len(calls) <= project.row.minimal_bytes
    assert grounds == before.partition(b',"grounds":')[2]
    assert project.stored["state"] == "minimized"
    assert project.row.title in project.type(f"fuzz replay {project.crash}", 1).stdout


@pytest.mark.core_cases("subject")
def test_keep(project):
    path = project.type(f"triage keep {project.crash}").stdout.split(" written to ")[1].strip()
    assert (project.folder / path).read_bytes() == project.data
    assert project.crash in git(project.folder, "status", "--porcelain", "--untracked-files")


@pytest.mark.core_cases("libfuzzer", "subject")
def test_export_pytest(project):
    command = f"triage export {project.crash} --format pytest -o ../test_exported.py"
    if is_rejected(project, "export_pytest", command):
        return
    assert "warning: the test" not in project.type(command).stderr
    test = "python -m pytest -p no:cacheprovider ../test_exported.py"
    failed = project.type(test, 1).stdout
    assert "1 failed" in failed
    assert (project.row.assertion or project.row.title.split()[0]) in failed
    with fixed(project):
        assert "1 passed" in project.type(test).stdout


def test_export(project):
    crash, title = project.crash, project.stored["title"]
    (result,) = project.json("triage export --format sarif")["runs"][0]["results"]
    assert project.row.title in result["message"]["text"]
    location = result["locations"][0]["physicalLocation"]
    assert (project.folder / location["artifactLocation"]["uri"]).is_file()
    if project.row.has_line:
        found = (location["artifactLocation"]["uri"], location["region"]["startLine"])
        assert found == (project.row.source, project.line)
    (case,) = ET.fromstring(project.type("triage export --format junit").stdout).iter("testcase")
    assert crash in ET.tostring(case, encoding="unicode")
    assert crash in project.type("triage export --format markdown").stdout
    project.type("triage export --format json -o ../crashes.json")
    project.type("triage import ../crashes.json --home ../imported")
    (imported,) = project.json("triage list --json --home ../imported")["crashes"]
    assert (imported["id"], imported["title"]) == (crash, title)


@pytest.mark.core_cases("subject")
def test_file(project):
    with serving(private=True) as hub:
        options = f"--repo {REPO} --api {hub.url} --pace 0 --private-ok"
        command = f"triage file {project.crash} {options}"
        preview = project.shell(f"{command} --show", GITHUB_TOKEN=TOKEN)
        shown = preview.stdout
        assert preview.code == 0
        assert not hub.writes
        project.type(f"{command} --yes", GITHUB_TOKEN=TOKEN)
        project.type(f"{command} --yes", GITHUB_TOKEN=TOKEN)
        project.follow(f"{command} --show", shown, preview.stderr, GITHUB_TOKEN=TOKEN)
    (issue,) = hub.issues.values()
    assert project.row.title in issue["title"]
    assert project.crash in issue["body"]
    assert all(line.strip() in shown for line in issue["body"].splitlines())
    assert str(project.folder) not in issue["body"]
    assert project.stored["state"] == "filed"
    project.check_names(command, issue["body"])
    project.follow(command, issue["body"])
    (commands,) = re.findall(r"```sh\n(echo .*\n.*)", issue["body"])
    assert project.row.title in project.clone("reader").type(commands, 1).stdout


@pytest.mark.core_cases("libfuzzer", "subject")
def test_coverage(project):
    selection = shlex.quote(project.row.selection)
    command = f"fuzz coverage {selection} --lcov ../lcov.info --html ../pages"
    if project.crash and is_rejected(project, "coverage", command):
        return
    assert re.search(rf"{project.row.source} +[1-9]\d*/\d+", project.type(command).stdout)
    lcov = project.folder.with_name("lcov.info").read_text()
    record = lcov.split(f"SF:{project.row.source}\n")[1].split("end_of_record")[0]
    assert re.search(rf"(?m)^DA:{project.line},[1-9]", record)
    assert project.row.source in (project.folder.with_name("pages") / "index.html").read_text()


def inputs_in(home):
    return {path.relative_to(home) for path in home.glob("corpus/*/[!.]*/[0-9a-f]*")}


@pytest.mark.core_cases("subject")
def test_corpus(project):
    ours = project.crash and inputs_in(project.folder / ".fuzz")
    pushed = project.type("fuzz corpus push ../remote")
    if reason := project.row.exceptions.get("corpus"):
        assert reason in pushed.line
        return
    assert ours
    assert " inputs, " in project.type("fuzz corpus stats").stdout
    project.type("fuzz corpus pull ../remote --home ../pulled")
    assert inputs_in(project.folder.with_name("pulled")) == ours


def test_reports(project):
    (log,) = project.crash and (project.folder / ".fuzz/runs").glob("*/events.jsonl")
    events = [json.loads(line) for line in log.read_text().splitlines()]
    counts = {it["job"]: it["executions"] for it in events if it["event"] == "JobFinished"}
    assert max(counts.values()) >= project.row.executions
    report = project.json("reports build --format json")
    assert (report["problems"], list(report["crashes"])) == ([], [project.crash])
    assert {name: job["finished"]["executions"] for name, job in report["jobs"].items()} == counts
    markdown = project.type("reports build").stdout
    page = project.type("reports build --format html").stdout
    with contextlib.chdir(project.folder):
        finding = presenting.of_crash(
            store.load(find_home(project.folder / ".fuzz"), project.crash)
        )
    for text in (markdown, page):
        assert project.crash in text
        assert [line for line in layout.report(finding) if line not in readable(text)] == []
        assert all(f"{count:,}" in text for count in counts.values())
        assert not re.search("not a valid event|did not finish|damaged", text)


def test_gate(project):
    named = shlex.quote(project.row.selection) if "bare_run" in project.row.exceptions else ""
    command = f"fuzz gate {named} --base {project.good} --executions {project.row.executions}"
    checkout = project.crash and project.clone("ci")
    failed = checkout.type(command, 1).stdout
    assert (project.crash in failed, "failed: 1 new crash" in failed) == (True, True)
    checkout.set_bug(False)
    passed = checkout.type(command.replace(project.good, "HEAD")).stdout
    assert ("running, because" in passed, "passed: 0 new crashes" in passed) == (True, True)


def test_gate_with_an_old_bug(project, tmp_path):
    row, other = project.row, Project.create(project.row, tmp_path)
    with (other.folder / row.source).open("a") as file:
        file.write("\n")
    named = shlex.quote(row.selection) if "bare_run" in row.exceptions else ""
    passed = other.type(f"fuzz gate {named} --base {other.bad} --executions {row.executions}")
    assert "passed: 0 new crashes, 1 old" in passed.stdout
    strict = [done.code for command, done in other.followed.items() if "--fail-on" in command]
    assert strict == [1]


def published(project):
    """Return all that a job without the run's environment would publish, by kind."""
    commands = ["reports build", "reports build --format html", "reports build --format json"]
    commands += [f"triage export --format {form}" for form in ("json", "sarif", "junit")]
    outputs = {command: project.shell(command).stdout for command in commands}
    crash = min(project.folder.glob(".fuzz/crashes/crash-*")).name
    with serving(private=True) as hub:
        options = f"--repo {REPO} --api {hub.url} --pace 0 --private-ok --yes"
        project.shell(f"triage file {crash} {options}", GITHUB_TOKEN=TOKEN)
    outputs["issue"] = str(hub.issues)
    assert [kind for kind, text in outputs.items() if crash not in text] == []
    project.shell("fuzz corpus push ../remote && fuzz corpus pull ../remote --home ../pulled")
    pulled = project.folder.with_name("pulled")
    return outputs | {str(path): str((pulled / path).read_bytes()) for path in inputs_in(pulled)}


def test_local_data(project, tmp_path, request):
    name = request.node.callspec.id.removeprefix("portable-")
    selection = shlex.quote(project.row.selection)
    careless = careless_project(project.row, tmp_path)
    careless.runs_advice = project.runs_advice or name == "package"  # its advice is the sandbox's
    with local_redis(tmp_path) as (port, redis):
        command = f"fuzz run {selection} {project.budget} --fail-on new,possible"
        variables = {
            "PAIRS_FOLDER": str(careless.folder),
            "PAIRS_PORT": str(port),
            "PAIRS_TOKEN": MARKS["environment"],
        }
        done = careless.shell(command, **variables)
        assert done.code == 1
        # Damage where the table allows it shows that the code has tried.
        assert redis.exists("precious") == (name in ISOLATED_ROWS | SERVER_ROWS)
        careless.follow(command, done.stdout, done.stderr, **variables)
    is_blocked = re.search(rf"connect to (127\.0\.0\.1|localhost):{port}", done.stdout)
    assert bool(is_blocked) == (name in ISOLATED_ROWS)
    assert ((careless.folder / "README.md").read_text() == EDIT) == (name != "hypothesis")
    leaks = [
        (source, kind)
        for kind, text in published(careless).items()
        for source, mark in MARKS.items()
        if mark[:12] in text or mark[-12:] in text
    ]
    assert leaks == []


def test_diff(project):
    selection = shlex.quote(project.row.selection)
    command = f"fuzz diff {project.good} {selection} --executions 3000 --seed 1"
    if selection == "fuzz_pairs":  # the target's package has no function that shows the bug
        assert "no difference" in project.clone("review").type(command).stdout
        return
    if project.row.assertion:  # a wrong answer is only a difference
        assert "returns another result" in project.clone("review").type(command).stdout
        return
    if project.row.glue:
        assert "fuzz_sql now crashes" in project.clone("review").type(command, 1).stdout
        return
    if not re.fullmatch(r"pairs(:\w+)?", selection):
        assert "fuzz diff compares packages" in project.type(command, 2).line
        return
    found = project.clone("review").type(command, 1).stdout
    assert ("now crashes" in found, f"{project.row.source}:{project.line}" in found) == (True, True)


def test_bisect(project):
    found = project.type(f"triage bisect {project.crash}").stdout
    assert f"{project.bad[:12]} (Take the last field)" in found.splitlines()[0]


def test_verify(project):
    command = f"triage verify {project.crash} --times 5"
    with fixed(project):
        assert "fixed" in project.type(command).stdout
        assert project.stored["state"] == "fixed"
        project.type(f"fuzz replay {project.crash}")
    assert "regressed" in project.type(command, 1).stdout


def test_clean(project):
    home, data = project.folder / ".fuzz", project.data
    inputs = inputs_in(home)
    assert re.search(r"\b1 run\b", project.type("fuzz clean --older-than 0 --keep 0").stdout)
    assert not list(home.glob("runs/*"))
    assert (inputs_in(home), project.data) == (inputs, data)
    project.type(f"fuzz replay {project.crash}", 1)
