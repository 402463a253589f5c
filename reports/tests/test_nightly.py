"""The nightly jobs follow from the targets, and their table shows each job's goal."""

from __future__ import annotations

import json
import pathlib
import re

import pytest

from fuzzfarm.harness.events.events import (
    Envelope,
    JobFinished,
    JobRefused,
    RunFinished,
    RunStarted,
    SuiteTestFinished,
    to_json,
)
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.reports.fold import fold
from fuzzfarm.reports.nightly import table
from fuzzfarm.reports.nightly.commands import shared
from fuzzfarm.reports.nightly.jobs import NightlyJob, NightlySettings, plan, settings
from fuzzfarm.reports.nightly.results import FAILED, MISSING, PASSED, result
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError

RUN = RunStarted(("kv",), ("kv:x",), 60.0, 1, 1, "fuzz run kv")
HUNT = NightlyJob("kv", ("kv",), 5.0)
STORM = NightlyJob(
    "kv-stress", ("kv:stress",), None, thresholds=(("storm", "every key is read back"),)
)


def ended(code: int, *new: str, reason: str = "budget") -> RunFinished:
    return RunFinished(reason, code, new, (), (), 12.0)


def log_lines(*events) -> list[bytes]:
    return [f"{to_json(Envelope('r', 1.0, 'kv:x', event))}\n".encode() for event in events]


WORK = JobFinished(1234, 1, 1, 1, 0, 9.0, 1.0, 0.0, None, 0, 0)
STORMED = SuiteTestFinished("storm", 1, 9.0, 0, (), "1,000,000 keys")


@pytest.mark.parametrize(
    ("job", "events", "state", "cells"),
    [
        (HUNT, [RUN, WORK, ended(0)], PASSED, ("no new crash", "0 new crashes, 0 known, 1,234")),
        (HUNT, [RUN, WORK, ended(1, "crash-1")], FAILED, ("no new crash", "1 new crash")),
        (STORM, [RUN, STORMED, ended(0)], PASSED, ("every key is read back", "1,000,000 keys")),
        (STORM, [RUN, JobRefused("no data: x", 3), ended(3)], MISSING, ("", "no data: x")),
        (HUNT, [RUN], MISSING, ("", "the job was killed")),
        (HUNT, None, MISSING, ("", "the job reported no results")),
    ],
)
def test_a_job_matches_its_event_log(job, events, state, cells) -> None:
    one = result(job, None if events is None else fold("r", log_lines(*events)))
    assert one.state == state
    line = table.text([one]).splitlines()[1]
    assert line.split("  ")[0] == job.name
    assert state in line
    assert all(cell in line for cell in cells)
    assert table.exit_code([one]) == {PASSED: 0, FAILED: 1, MISSING: 3}[state]


def test_a_job_with_an_open_crash_is_not_called_passed_and_fails_nothing() -> None:
    end = ended(0)._replace(known_crashes=("crash-1",))
    one = result(HUNT, fold("r", log_lines(RUN, WORK, end)))
    assert table.text([one]).splitlines()[1].split()[1:3] == ["open", "crashes"]
    assert table.total([one]) == "1 of 1 job passed, 1 of them with open crashes"
    assert table.exit_code([one]) == 0


def test_a_page_shows_what_failed_first_and_nothing_in_it_is_live() -> None:
    wrong = result(
        STORM, fold("r", log_lines(RUN, STORMED._replace(note="<b>|"), ended(1, "crash-1")))
    )
    right = result(HUNT, fold("r", log_lines(RUN, WORK, ended(0))))
    page = table.markdown([right, wrong], {"kv-stress": "[log](https://x.example)"})
    rows = [line for line in page.splitlines() if line.startswith("| kv")]
    assert [row.split()[1] for row in rows] == ["kv-stress", "kv"]
    assert "&lt;b&gt;\\|" in rows[0]
    assert rows[0].endswith("| [log](https://x.example) |")
    assert "`triage show crash-1`" in page


def test_new_targets_are_jobs_by_themselves() -> None:
    jobs = {job.name: job for job in plan(discover(), NightlySettings(("*",)), 0.5)}
    assert {"resp", "kv", "kv-stress", "release-build"} <= jobs.keys()
    assert "canary" not in jobs
    assert (jobs["resp"].minutes, jobs["kv-stress"].minutes) == (2.5, None)
    assert (
        dict(jobs["kv-stress"].thresholds)["ends"]
        == "keys expire at most 50 ms early and 200 ms late"
    )
    (one,) = plan(discover(), NightlySettings(("resp:parse@redis-py",)))
    assert (one.name, one.select) == ("resp-parse-redis-py", ("resp:parse@redis-py",))


@pytest.mark.parametrize(("left", "minutes"), [(9.0, 5.0), (3.0, 3.0), (0.1, 1.0), (-4.0, 1.0)])
def test_fuzz_jobs_share_the_time_that_is_left(left: float, minutes: float) -> None:
    assert shared(HUNT, left).minutes == minutes
    assert shared(STORM, left) is STORM


@pytest.fixture
def project(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> pathlib.Path:
    code = "def make():\n    return lambda data: None\n"
    folder = write_project(tmp_path, {"quiet": Example(code)})
    (folder / "tests").mkdir()
    text = "from hypothesis import *\n@given(strategies.none())\ndef test_it(value): pass\n"
    (folder / "tests" / "test_x.py").write_text(text, encoding="utf-8")
    monkeypatch.chdir(folder)
    return folder


@pytest.mark.integration
@pytest.mark.core
def test_a_nightly_run_has_all_that_the_project_offers(project: pathlib.Path) -> None:
    """The test uses a separate process, because discovery imports the targets' packages."""
    matrix = json.loads(Farm(project, project).fuzz("matrix", "--json").stdout)["include"]
    assert [job["select"] for job in matrix] == ["quiet", "tests/test_x.py"]
    assert all(job["timeout_minutes"] > job["minutes"] for job in matrix)


SUITE = '''"""Scenarios."""

from fuzzfarm.targets.toolkit.kinds import Subject, Suite, Target

TARGET = Target(
    subjects={"own": Subject("examples.calm:own", "ours")},
    checks={"play": Suite("examples.calm:play", ("storm",), "s", thresholds={"storm": "no drop"})},
)


def own():
    return None


def play(data, subject):
    return "0 drops"
'''


@pytest.mark.integration
@pytest.mark.core
def test_a_nightly_run_is_executed_and_reported(
    project: pathlib.Path, tmp_path: pathlib.Path
) -> None:
    (project / "examples" / "calm").mkdir()
    (project / "examples" / "calm" / "__init__.py").write_text(SUITE, encoding="utf-8")
    page = tmp_path / "page.md"
    farm = Farm(tmp_path / "home", project)
    done = farm.fuzz("nightly", "--job", "calm-play", "--summary", str(page))
    news, _, _, row, *_ = done.stdout.splitlines()
    assert news == "Nothing changed; 0 open crashes."
    assert re.match(r"calm-play  passed  \d+ s +storm  no drop +0 drops", row)
    assert "1 of 1 job passed" in page.read_text(encoding="utf-8")


@pytest.mark.integration
def test_a_scaled_job_is_listed_and_stops_at_its_plateau(project, tmp_path) -> None:
    with (project / "pyproject.toml").open("a") as file:
        file.write("\n[tool.fuzzfarm.nightly]\nminutes = 300\nplateau_minutes = 1\n")
    farm, job = Farm(tmp_path / "home", project), ("--job", "quiet", "--scale", "0.01")
    assert re.search(r"quiet +3 min", farm.fuzz("nightly", "--list", *job).stdout)
    assert not farm.journals()
    farm.fuzz("nightly", *job)
    assert [event["reason"] for event in farm.said("RunFinished")] == ["plateau"]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("minutes = 0", "minutes = 0: give a number above 0"),
        ("total_minutes = -1", "total_minutes = -1: give a number above 0"),
        ('select = "resp"', "select = 'resp' has the wrong type: give a list of non-empty strings"),
        ("hours = 1", "has the unknown key 'hours': use select, minutes, total_minutes"),
    ],
)
def test_a_wrong_table_is_reported(project: pathlib.Path, text: str, expected: str) -> None:
    file = project / "pyproject.toml"
    file.write_text(f"{file.read_text()}\n[tool.fuzzfarm.nightly]\n{text}\n", encoding="utf-8")
    with pytest.raises(FarmError, match=expected):
        settings()


def test_each_cluster_of_the_project_has_its_own_jobs(tmp_path, monkeypatch) -> None:
    (tmp_path / "pyproject.toml").write_text(
        '[tool.fuzzfarm.clusters.store]\ncommand = ["redis-server"]\n'
        'client = "resp://{address}:6379"\npromises = ["durable"]\n'
    )
    monkeypatch.chdir(tmp_path)
    jobs = {job.select: job.minutes for job in plan(discover(), NightlySettings())}
    assert jobs["cluster@store",] == 5.0
    assert jobs["cluster:scenarios@cluster://store",] is None
