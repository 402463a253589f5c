"""A crash from another machine is shown with the paths of this repository."""

import json
import pathlib

import pytest

from fuzzfarm.harness.crashes.crash import of
from fuzzfarm.harness.failures.case_report import CaseReport, Cause, SuspectedLine
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.output.presentation.locations import path_of
from fuzzfarm.triage.crash_entry import CrashEntry
from fuzzfarm.triage.export import sarif
from fuzzfarm.triage.github import body
from fuzzfarm.triage.tests.filing import occurrence

LIBRARY = "api/src/shifts/__init__.py"


@pytest.fixture
def repository(tmp_path, monkeypatch):
    for name in (".git", "api/pyproject.toml", LIBRARY, "api/utils.py", "api/src/lib.rs", "c/a.c"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.chdir(tmp_path / "api")
    return tmp_path


@pytest.mark.parametrize(
    ("module", "stored", "shown"),
    [
        ("shifts", f"/runner/shop/{LIBRARY}", LIBRARY),
        ("shifts", "/app/src/shifts/__init__.py", LIBRARY),
        ("shifts", "/env/lib/python3.12/site-packages/shifts/__init__.py", LIBRARY),
        ("utils", "/runner/shop/api/utils.py", "api/utils.py"),
        ("other.utils", "/elsewhere/other/utils.py", "other/utils.py"),
        ("native a", "/runner/shop/build/../c/a.c", "c/a.c"),
        ("native lib", "src/lib.rs", "api/src/lib.rs"),
        ("native lib", "/ci/.cargo/registry/src/index/serde-1.0/src/lib.rs", "lib.rs"),
    ],
)
def test_only_a_file_of_the_repository_gets_its_path(repository, module, stored, shown):
    assert path_of(Frame(module, "read", 1, stored), repository) == shown


@pytest.mark.parametrize("is_imported", [True, False])
def test_issues_and_alerts_name_paths_from_the_top_of_the_repository(repository, is_imported):
    checkout = "/runner/shop" if is_imported else str(repository)
    file = f"{checkout}/{LIBRARY}"
    callers = (Frame("fuzzfarm.harness.workers", "run", 1), Frame("hypothesis.core", "run", 1))
    failure = Failure(
        "exception",
        "ValueError",
        frames=(*callers, Frame("shifts", "merge", 3, file)),
        text=f'Traceback (most recent call last):\n  File "{file}", line 3, in merge\nValueError',
        case=CaseReport(cause=Cause((SuspectedLine(file, 2, "end = start", 0),), 20)),
    )
    crash = of(occurrence(failure=failure, own=("shifts",)))
    issue = body.issue(crash, body.TargetContent())
    for expected in (f"where: {LIBRARY}:3", f"  {LIBRARY}:2: end", f'File "{LIBRARY}"'):
        assert expected in issue
    log = sarif.document([CrashEntry(crash)], pathlib.Path.cwd())
    assert checkout not in issue + log
    (frame,) = json.loads(log)["runs"][0]["results"][0]["stacks"][0]["frames"]
    assert frame["location"]["physicalLocation"]["artifactLocation"]["uri"] == LIBRARY


def test_an_issue_names_no_placeholder_and_counts_one_byte():
    crash = of(occurrence(target="libfuzzer", package="native", subject_version=None, data=b"x"))
    text = body.issue(crash, body.TargetContent()) + body.reopened(crash, *crash.trials.values())
    assert ("1 byte," in text, "`native`" in text) == (True, False)
