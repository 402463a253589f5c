"""The action respects GitHub's limits, and reports what its API rejects."""

from __future__ import annotations

import json
import pathlib
import subprocess

import pytest

from fuzzfarm.reports.action import extras, github, lookup
from fuzzfarm.reports.action.action_inputs import read, within_job_limit
from fuzzfarm.reports.command import fuzz
from fuzzfarm.reports.tests.runner.projects import APPLICATION
from fuzzfarm.targets.discovery import descriptions, requirements
from fuzzfarm.targets.discovery.registry import DESCRIPTIONS, discover
from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target
from fuzzfarm.triage.tests.github_server import TOKEN, serving


@pytest.fixture
def empty_project(tmp_path, monkeypatch):
    """Leave this repository, which each lookup would scan."""
    monkeypatch.chdir(tmp_path)


def variables(server, folder: pathlib.Path, **inputs: str) -> dict[str, str]:
    return {
        "GITHUB_API_URL": server.url,
        "GITHUB_REPOSITORY": server.repo,
        "GITHUB_TOKEN": TOKEN,
        "RUNNER_TEMP": str(folder),
        **{f"FUZZFARM_{name.upper()}": value for name, value in inputs.items()},
    }


@pytest.mark.parametrize(
    ("key", "is_own"),
    [
        ("fuzzfarm|kv|12-1", True),
        ("fuzzfarm-kv-12-1", True),
        ("fuzzfarm-kv-stress-12-1", False),
        ("fuzzfarm-kv-2-12-1", False),
    ],
)
@pytest.mark.usefixtures("empty_project")
def test_the_cache_entry_of_another_job_is_discarded(key, is_own, tmp_path) -> None:
    with serving(private=True) as server:
        environment = variables(server, tmp_path, name="kv", cache_key=key)
        inputs = read(environment)
        inputs.kept.mkdir(parents=True)
        assert lookup.outputs(inputs, environment)["private"] == "true"
    assert inputs.kept.exists() == is_own


@pytest.mark.parametrize(("corpus", "earlier"), [("cache", ""), ("artifact", "yes")])
@pytest.mark.usefixtures("empty_project")
def test_a_missing_permission_is_named(corpus, earlier, tmp_path, capsys) -> None:
    with serving(faults=lambda _, path: "forbidden" if "/actions/" in path else "") as server:
        environment = variables(server, tmp_path, corpus=corpus)
        assert lookup.outputs(read(environment), environment)["earlier"] == earlier
    warning = capsys.readouterr().err
    assert warning.startswith("::warning::")
    assert "403" in warning
    assert "actions: read" in warning


def test_a_sarif_file_that_github_cannot_process_is_an_error(tmp_path: pathlib.Path) -> None:
    with (
        serving(sarif_errors=("locationFromSarifResult: expected a location",)) as server,
        pytest.raises(github.RequestError, match="expected a location"),
    ):
        github.upload(variables(server, tmp_path), b"{}")


@pytest.mark.integration
@pytest.mark.parametrize(("runner", "minutes"), [("github-hosted", 345), ("self-hosted", 400)])
def test_a_budget_fits_into_the_job(runner, minutes, tmp_path, monkeypatch) -> None:
    environment, warnings = {"RUNNER_ENVIRONMENT": runner, "FUZZFARM_MINUTES": "400"}, []
    assert within_job_limit(read(environment), environment, warnings.append).minutes == minutes
    assert len(warnings) == (minutes != 400)
    settings = '[tool.fuzzfarm.nightly]\nselect = ["resp:parse"]\nminutes = 400\n'
    (tmp_path / "pyproject.toml").write_text(settings, encoding="utf-8")
    monkeypatch.setenv("RUNNER_ENVIRONMENT", runner)
    (job,) = json.loads(subprocess.check_output(fuzz("matrix", "--json"), cwd=tmp_path))["include"]
    assert (job["minutes"], job["timeout_minutes"]) == (minutes, minutes + 15)


@pytest.mark.parametrize(
    ("mode", "select", "needed"),
    [
        ("hunt", "", {"api"}),
        ("hunt", "absent_q tests/test_x.py --executions 9", set()),
        ("hunt", "resp:parse", set()),
        ("hunt", "kv:wire", {"wire", "subjects"}),
        ("hunt", "kv:agree", {"subjects"}),
        ("hunt", "kv@shelf:Shelf", set()),
        ("hunt", "api@reference sql@sqlglot", {"api", "subjects"}),
        ("hunt", "resp:parse --distribute local", {"distributed"}),
        ("gate", "shop:app", {"api"}),
        ("plan", "shop:app sql@sqlglot", {"api"}),
    ],
)
def test_extras_are_installed_only_on_demand(mode, select, needed, tmp_path, monkeypatch) -> None:
    (tmp_path / "shop.py").write_text(APPLICATION["shop.py"])
    (tmp_path / "shelf.py").write_text("class Shelf(dict): ...")
    settings = '[tool.fuzzfarm.servers.shop]\ntarget = "api"\napp = "shop:app"\n'
    (tmp_path / "pyproject.toml").write_text(settings)
    monkeypatch.chdir(tmp_path)
    installed, absent = requirements.installed, ("boofuzz", "schemathesis", "sqlglot")
    monkeypatch.setattr(
        requirements, "installed", lambda name: None if name in absent else installed(name)
    )
    assert extras.needed(read({"FUZZFARM_SELECT": select, "FUZZFARM_MODE": mode})) == needed


def test_a_described_target_stays_sensitive(tmp_path: pathlib.Path, monkeypatch) -> None:
    checks = {"open": Fuzz("a:b", "opens"), "login": Fuzz("a:b", "rejects", sensitive=True)}
    target = Target({"own": Subject("a:b", "ours")}, checks)
    descriptions.write_target(tmp_path, "door", target, "corpus")
    (tmp_path / "targets" / "damaged.json").write_text("[]", encoding="utf-8")
    monkeypatch.setenv(DESCRIPTIONS, str(tmp_path))
    found = discover().found
    sensitive = {name: check.sensitive for name, check in found["door"].target.checks.items()}
    assert sensitive == {"open": False, "login": True}
    assert "resp" in found
    assert "damaged" not in found
