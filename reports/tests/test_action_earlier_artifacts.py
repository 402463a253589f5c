"""The action finds the saved state among earlier artifacts, also after a run has missed it."""

from __future__ import annotations

import io
import shutil
import zipfile

import pytest

from fuzzfarm.reports.action import earlier_artifacts, lookup
from fuzzfarm.reports.action.action_inputs import read
from fuzzfarm.reports.tests.test_action_github import variables
from fuzzfarm.triage.tests.github_runs import WorkflowRun
from fuzzfarm.triage.tests.github_server import serving


@pytest.fixture
def server(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # each lookup scans the project
    with serving() as github:
        yield github


def upload(server, run, branch="main", folder="kept/runs"):
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        archive.writestr(f"{folder}/{run}/events.jsonl", "")
    return server.add_artifact(WorkflowRun(run, branch, "0"), "fuzzfarm-all", content.getvalue())


def night(server, folder, run, cached=None):
    """Look up and save the state as a job does. Return its inputs and the output `earlier`."""
    environment = variables(server, folder / str(run)) | {"GITHUB_RUN_ID": str(run)}
    inputs = read(environment)
    if cached:
        shutil.copytree(cached.kept, inputs.kept)
        environment["FUZZFARM_CACHE_KEY"] = "fuzzfarm|all|1-1"
    earlier = lookup.outputs(inputs, environment).get("earlier")
    inputs.kept.mkdir(exist_ok=True)
    earlier_artifacts.save_gap(inputs)
    return inputs, earlier


def runs(state):
    return [path.name for path in state.glob("runs/*")]


def test_the_artifacts_of_gates_do_not_hide_the_state(server, tmp_path):
    upload(server, 1)
    upload(server, 2)
    upload(server, 3, folder="reports/home/runs")
    for run in range(4, 220):
        upload(server, run, branch="change")
    assert runs(night(server, tmp_path, 300)[0].kept) == ["2"]


def test_expired_state_is_lost_and_absent_state_is_new(server, tmp_path):
    assert night(server, tmp_path, 1)[1] == ""
    upload(server, 1).expired = True
    inputs, earlier = night(server, tmp_path, 2)
    assert (earlier, list(inputs.kept.iterdir())) == ("yes", [])


@pytest.mark.parametrize("failing", ["/zip", "/artifacts"])
def test_missed_state_is_fetched_once_by_a_later_run(server, tmp_path, failing):
    upload(server, 1)
    server.faults = lambda _, path: "503" if path.endswith(failing) else ""
    second, _ = night(server, tmp_path, 2)
    upload(server, 2)
    third, _ = night(server, tmp_path, 3, second)
    assert runs(third.kept) == runs(third.missed) == []
    server.faults = lambda *_: ""
    fourth, _ = night(server, tmp_path, 4, third)
    assert runs(fourth.missed) == ["1"]
    assert runs(night(server, tmp_path, 5, fourth)[0].missed) == []


def test_a_damaged_artifact_is_reported(server, tmp_path, capsys):
    upload(server, 1).content = b"PK"
    assert night(server, tmp_path, 2)[1] == "yes"
    assert "cannot download the artifact of run 1" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("mode", "key", "expected"),
    [
        ("gate", "fuzzfarm|all|4-1", ["5"]),
        ("gate", "fuzzfarm-all-5-1", ["cached"]),
        ("hunt", "fuzzfarm|all|4-1", ["cached"]),
        ("plan", "", ["5"]),
    ],
)
def test_a_gate_and_a_plan_get_the_latest_merged_state(server, tmp_path, mode, key, expected):
    upload(server, 5)
    environment = variables(server, tmp_path, mode=mode, cache_key=key)
    inputs = read(environment)
    (inputs.kept / "runs/cached").mkdir(parents=True)
    lookup.outputs(inputs, environment)
    assert runs(inputs.kept) == expected
