"""An issue names the commit and the run of a failure, and reopens for a later commit."""

from __future__ import annotations

import random
import subprocess

import pytest

from fuzzfarm.harness.crashes import provenance, store
from fuzzfarm.harness.crashes.crash import Trial, of
from fuzzfarm.harness.crashes.provenance import UNKNOWN, Provenance
from fuzzfarm.harness.engines.source_digest import is_released
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, repository
from fuzzfarm.triage import replay_commands
from fuzzfarm.triage.github import body, closing, roster
from fuzzfarm.triage.github.actions import Candidate, Reopen
from fuzzfarm.triage.github.decisions import plan
from fuzzfarm.triage.tests.filing import occurrence
from fuzzfarm.triage.tests.github_cases import CLOSED, RULES, comments_with, thread, view

BEFORE_ISSUE, BEFORE_FIX, FIX, LATER = (
    Provenance("a" * 40, millions * 10**6) for millions in (1890, 1940, 1950, 1970)
)


@pytest.mark.parametrize(
    ("fixed_at", "failure", "reopens"),
    [
        (FIX, {"provenance": LATER}, True),
        (FIX, {"provenance": FIX}, True),
        (FIX, {"provenance": LATER, "subject_version": "0.1.dev1"}, True),
        (FIX, {"provenance": UNKNOWN}, True),
        (UNKNOWN, {"provenance": LATER}, True),
        (None, {"provenance": LATER}, True),
        (None, {"provenance": BEFORE_ISSUE}, False),
        (FIX, {"provenance": BEFORE_FIX}, False),
        (FIX, {"provenance": LATER, "failed": 1}, True),
        (FIX, {"provenance": LATER, "source": ""}, False),
        (FIX, {"provenance": LATER, "time_s": 1.955e9}, False),
    ],
)
def test_a_crash_without_history_reopens_its_issue(fixed_at, failure, reopens):
    """Without `fixed_at`, a person has closed the issue."""
    crash = of(occurrence(**{"time_s": 1.98e9, "source": "abc", **failure}))
    comments = ()
    if fixed_at is not None:
        passed = Trial("5.0.1", 1.95e9, 0, 3, provenance=fixed_at)
        comments = comments_with(body.closed(crash, passed))
    closed = thread(1, crash.id, comments=comments, **CLOSED)
    actions = closing.close_or_reopen(crash, closed, view(closed), RULES)
    assert list(map(type, actions)) == ([Reopen] if reopens else [])


@pytest.mark.parametrize("is_group", [False, True])
@pytest.mark.parametrize(
    ("reopened_at", "failed_at", "source", "reopens"),
    [
        (FIX, LATER, "new", True),
        (FIX, FIX, "old", False),
        (FIX, FIX, "new", True),
        (FIX, BEFORE_FIX, "new", False),
        (UNKNOWN, LATER, "new", True),
        (UNKNOWN, UNKNOWN, "new", True),
        (UNKNOWN, UNKNOWN, "old", False),
    ],
)
def test_each_failed_fix_reopens_the_issue(reopened_at, failed_at, source, reopens, is_group):
    crash = of(occurrence(time_s=1.98e9, source=source, provenance=failed_at))
    earlier = Trial("5.0.1", 1.95e9, 3, 3, source="old", provenance=reopened_at)
    text = body.issue(crash, body.TargetContent())
    if is_group:
        text += roster.section([crash, of(occurrence(1))])
    closed = thread(1, body=text, comments=comments_with(body.reopened(crash, earlier)), **CLOSED)
    assert (Reopen in map(type, plan([Candidate(crash)], view(closed), RULES))) == reopens


def test_a_stored_crash_keeps_its_commit_and_run(tmp_path, monkeypatch):
    folder = repository(tmp_path / "project", {"a.py": ""})
    head = commit(folder, "Begin")
    (folder / "a.py").write_text("edited = True\n")
    monkeypatch.chdir(folder)
    monkeypatch.setenv("GITHUB_SERVER_URL", "https://github.com")
    monkeypatch.setenv("GITHUB_REPOSITORY", "octo/hello")
    monkeypatch.setenv("GITHUB_RUN_ID", "7")
    monkeypatch.setenv("FUZZFARM_ARTIFACT", "fuzzfarm-a b")
    home = open_home(tmp_path / "home")
    crash, _ = store.record(home, occurrence(provenance=provenance.current()))
    text = body.issue(store.load(home, crash.id), body.TargetContent())
    assert f"- commit: {head} with uncommitted changes\n" in text
    assert "- run: https://github.com/octo/hello/actions/runs/7\n" in text
    assert "gh run download 7 --repo octo/hello --name 'fuzzfarm-a b' " in text


def test_malformed_provenance_is_dropped():
    record = {"commit": "@octo", "run_url": "https://a/b/c/actions/runs/1) @x", "artifact": "../a"}
    assert provenance.from_record(record) == UNKNOWN


@pytest.mark.parametrize(("source", "pin"), [("", "==5.0.1"), ("+abc", "==5.0.1"), ("abc", "")])
def test_only_a_release_is_pinned(source, pin):
    commands = replay_commands.with_input(of(occurrence(source=source)))
    assert commands[1] == f"fuzz replay input resp:parse@redis-py{pin}"


def test_metadata_in_a_source_tree_is_no_release(tmp_path, monkeypatch):
    folder = tmp_path / "inilite.egg-info"
    folder.mkdir()
    (folder / "PKG-INFO").write_text("Name: inilite\nVersion: 1\n")
    (folder / "SOURCES.txt").write_text("setup.py\n")
    monkeypatch.syspath_prepend(tmp_path)
    assert (is_released("inilite"), is_released("click")) == (False, True)


@pytest.mark.parametrize(
    "data", [b"", b"\0'\n", random.Random(1).randbytes(9000), b"[" * 10**6], ids=len
)
def test_a_command_recreates_the_input(data, tmp_path):
    command = replay_commands.with_input(of(occurrence(data=data)))[0]
    subprocess.run(["sh", "-c", command], cwd=tmp_path, check=True)
    assert (tmp_path / "input").read_bytes() == data
