"""`fuzz matrix` shares its time by the histories, and `fuzz bench nights` measures the effect."""

import json

import pytest
from click.testing import CliRunner

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.tests.histories import entry, history_of, saturated
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.action import dispatch
from fuzzfarm.reports.action.action_inputs import read
from fuzzfarm.reports.action.saved_corpus import save_histories
from fuzzfarm.reports.bench.commands import nights
from fuzzfarm.reports.bench.nights.figures import Figures, figures_of
from fuzzfarm.reports.bench.nights.series import Series
from fuzzfarm.reports.nightly.commands import matrix_jobs
from fuzzfarm.targets.support.errors import FarmError

OLD, YOUNG = "resp:parse@reference", "path:total@reference"


@pytest.fixture
def budgets(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def budgets(old, settings="", total=None):
        table = f'[tool.fuzzfarm.nightly]\nselect = ["resp:parse", "path:total"]\n{settings}'
        (tmp_path / "pyproject.toml").write_text(table)
        folder = tmp_path / "home/corpus/target/.claims/check"
        history_files.update(folder / ".old.history", old)
        history_files.update(folder / ".young.history", history_of(entry(0), job=YOUNG))
        return [job.minutes for job in matrix_jobs((), 1.0, total, tmp_path / "home")]

    return budgets


@pytest.mark.parametrize(
    ("settings", "total", "expected"),
    [
        ("", None, [1, 9]),
        ("total_minutes = 60", None, [6, 54]),
        ("total_minutes = 6", None, [1, 5]),
        ("minutes = 5\ntotal_minutes = 60", None, [5, 5]),
        ("minutes = 5", 30, [3, 27]),
    ],
)
def test_a_total_is_shared_and_an_explicit_budget_stays(budgets, settings, total, expected):
    assert budgets(saturated(job=OLD), settings, total) == expected


@pytest.mark.parametrize(("catch_up_s", "expected"), [(60, [3, 7]), (None, [5, 5])])
def test_a_saturated_job_has_time_to_replay_its_corpus(budgets, catch_up_s, expected):
    assert budgets(history_of(entry(0), entry(1, catch_up_s=catch_up_s), job=OLD)) == expected


def test_a_changed_job_gets_more(budgets):
    assert budgets(saturated(job=OLD, files={"pyproject.toml": "earlier"}), total=9) == [6, 3]


def test_the_plan_of_the_action_uses_the_saved_histories(budgets, tmp_path):
    budgets(saturated(job=OLD))
    inputs = read({"RUNNER_TEMP": str(tmp_path / "runner"), "FUZZFARM_MODE": "plan"})
    save_histories(Home(tmp_path / "home"), inputs.kept)
    jobs, page = dispatch.plan_matrix(inputs)
    assert [job["minutes"] for job in json.loads(jobs)["include"]] == [1, 9]
    assert "resp:parse  (saturated)" in page


def test_the_figures_of_two_nights():
    def end(job, edges):
        effort = {"executions": 5, "activities": [{"name": "search", "spent_s": 2}]}
        return {"event": "JobFinished", "job": job, "edges": edges, **effort}

    first = [end("a", 10), end("b", 10), *({"event": "CrashFound", "crash": one} for one in "xyz")]
    second = [end("a", 15), end("b", 9), end("b#2", 3), {"event": "RunFinished", "wall_s": 8}]
    second.append({"event": "CrashesGrouped", "crashes": ["x", "y"]})
    assert figures_of([first, second]) == Figures(25, 3, 2, 15, 8, {"search": 6})


@pytest.mark.integration
def test_the_benchmark_runs_each_night_in_a_new_state_directory(tmp_path):
    options = ["--nights", "2", "--seconds", "3", "--keep", str(tmp_path / "kept")]
    result = CliRunner().invoke(nights.command, [YOUNG, *options], catch_exceptions=False)
    assert [line.split()[0] for line in result.output.splitlines()] == ["night", "1", "2"]
    assert len([*tmp_path.glob("kept/night-2/runs/*/events.jsonl")]) == 2


@pytest.mark.integration
def test_the_benchmark_reports_why_a_job_was_rejected(tmp_path, monkeypatch):
    (tmp_path / "test_rows.py").write_text("import hypothesis, no_such_module\n")
    monkeypatch.chdir(tmp_path)
    with pytest.raises(FarmError, match="no_such_module"):
        next(Series(None, ("test_rows.py",), 60, tmp_path).nights(1, seed=1))


@pytest.mark.integration
def test_the_benchmark_gives_no_figures_for_a_subject_that_cannot_run(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(FarmError, match="redis-server"):
        next(Series(None, ("kv:agree@redis-server",), 60, tmp_path).nights(1, seed=1))


def test_another_installation_does_not_import_this_one(tmp_path, monkeypatch):
    (tmp_path / "fuzzfarm").mkdir()
    (tmp_path / "fuzz").write_text('#!/bin/sh\necho "\\"$PYTHONPATH$FUZZ_PACKAGES\\""\n')
    (tmp_path / "fuzz").chmod(0o755)
    monkeypatch.setenv("PYTHONPATH", f"{tmp_path}:src")
    monkeypatch.setenv("FUZZ_PACKAGES", "lent")
    assert [*Series(tmp_path, (), 1, tmp_path).nights(1, seed=1)] == [["src"]]
