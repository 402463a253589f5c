"""`fuzz matrix` shares its time by the histories."""

import json

import pytest

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.tests.histories import entry, history_of, saturated
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.action import dispatch
from fuzzfarm.reports.action.action_inputs import read
from fuzzfarm.reports.action.saved_corpus import save_histories
from fuzzfarm.reports.nightly.commands import matrix_jobs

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
