"""The collection of seeds and the files that are sent to nodes agree on what is secret."""

from __future__ import annotations

import pytest

from fuzzfarm.harness.distributed.project.package import Detector
from fuzzfarm.targets.support.secrets import masking, secret_detector

GITHUB = "ghp" + "_dummy1Aa2Bb3Cc4Dd5Ee6Ff7Gg8Hh9Ii0Jj1"


@pytest.mark.parametrize(
    ("name", "text", "is_secret"),
    [
        (".pgpass", "db:5432:app:app:dummy", True),
        (".my.cnf", "[client]", True),
        ("auth.toml", "", True),
        ("login.har", "{}", True),
        (".aws/config", "", True),
        (".env.local", "", True),
        ("notes.txt", f"use {GITHUB}", True),
        ("config.py", f"CLIENT = Client({GITHUB!r})", True),
        ("urls.txt", "postgres://app:dummyRk4Vb8@db/app", True),
        ("urls.txt", "https://example.com:8080/a@b", False),
        ("notes.txt", "a task-force-for-long-names-of-all-kinds", False),
        ("one.json", '{"key": 1}', False),
    ],
)
def test_seeds_and_nodes_agree(name, text, is_secret):
    path, data = f"tests/{name}", text.encode()
    is_no_seed = secret_detector.is_secret_file(path, wary=True) or secret_detector.kind_in(
        data, wary=True
    )
    assert (bool(is_no_seed), bool(Detector().likely_secret([path], data))) == (is_secret,) * 2


def test_nodes_get_a_file_whose_url_has_a_placeholder():
    assert Detector().likely_secret(["usage.md"], b"mysql://USER[:PASSWORD]@HOST") == ""


def test_a_token_is_masked_whatever_its_variable_is_called(monkeypatch):
    monkeypatch.setenv("REMOTE", GITHUB)
    assert masking.of_project(None).text(f"got {GITHUB}") == "got ***"


def test_nodes_get_the_settings_and_allowed_files_but_no_copy_of_a_secret(tmp_path, monkeypatch):
    settings = b'[tool.fuzzfarm.servers.a]\ncommand = ["serve", "redis://:dummyZt5Hw1@db"]'
    (tmp_path / "pyproject.toml").write_bytes(settings)
    (tmp_path / ".env").write_text("API_TOKEN=dummyRk4Vb8")
    monkeypatch.setattr(masking, "current", lambda: masking.of_project(tmp_path))
    detector = Detector()
    assert (
        detector.known_secret(settings) + detector.likely_secret(["pyproject.toml"], settings) == ""
    )
    assert detector.known_secret(b"dummyRk4Vb8") == "the value of API_TOKEN in .env"
    assert detector.known_secret(b"dummyRk4Vb8", is_allowed=True) == ""
