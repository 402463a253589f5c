"""The commit that a change is compared with if the user names none."""

from __future__ import annotations

import json
import pathlib
import shutil

import pytest

from fuzzfarm.harness.changes.changed_files import changes
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.targets.support.errors import FarmError

REMOTE = "update-ref refs/remotes/origin/"
ON_MAIN = "checkout -q main"


@pytest.fixture(scope="module")
def history(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Return a repository with the tags m1 to m3 on main, and f1 and f2 on a branch from m2."""
    root = tmp_path_factory.mktemp("history")
    git(root, "init", "--quiet", "--initial-branch", "main", "--template=")
    for name in ("m1", "m2", "m3", "f1", "f2"):
        if name == "f1":
            git(root, "checkout", "--quiet", "-b", "feature", "m2")
        (root / name).write_text(name, encoding="utf-8")
        git(root, "add", name)
        git(root, "commit", "--quiet", "--message", name)
        git(root, "tag", name)
    return root


@pytest.fixture
def root(history: pathlib.Path, tmp_path: pathlib.Path) -> pathlib.Path:
    return shutil.copytree(history, tmp_path / "repository")


def changed(root: pathlib.Path, commands: str = "", event: object = None, **variables: str) -> str:
    """Run Git's commands, and return the changed files. Each commit adds a file with its name."""
    for command in filter(None, commands.split("; ")):
        git(root, *command.split())
    if event is not None:
        (root.parent / "event.json").write_text(json.dumps(event), encoding="utf-8")
        variables["GITHUB_EVENT_PATH"] = str(root.parent / "event.json")
    found = changes(root, None, variables)
    return found.unknown or " ".join(file.name for file in found.files)


@pytest.mark.parametrize(
    ("commands", "files"),
    [
        ("", "f1 f2"),
        ("checkout -q --detach", "f1 f2"),
        ("branch -m main master", "f1 f2"),
        ("branch -m main trunk; config init.defaultBranch trunk", "f1 f2"),
        (f"{REMOTE}master m1", "f1 f2 m2"),
        (f"{REMOTE}dev f1; symbolic-ref refs/remotes/origin/HEAD refs/remotes/origin/dev", "f2"),
        ("checkout -q -b fresh main", ""),
        (ON_MAIN, "m3"),
        ("checkout -q --detach main", "m3"),
        (f"{ON_MAIN}; {REMOTE}main m1", "m2 m3"),
        (f"{ON_MAIN}; {REMOTE}main m3", "m3"),
        (f"{ON_MAIN}; {REMOTE}main m3; rm -q m1", "m1"),
    ],
)
def test_the_previous_commit_is_the_base_only_on_the_default_branch(root, commands, files):
    assert changed(root, commands) == files


@pytest.mark.parametrize("commands", ["branch -m main trunk", "checkout -q f2; branch -qD main"])
def test_a_branch_without_a_default_branch_asks_for_the_base(root, commands):
    with pytest.raises(FarmError, match=r"lacks a known default branch: name the base.*--base"):
        changed(root, f"config init.defaultBranch main; {commands}")


def test_a_shallow_clone_of_a_branch_does_not_use_its_previous_commit(history, tmp_path):
    git(tmp_path, "clone", "--quiet", "--depth=2", f"file://{history}", "clone")
    with pytest.raises(FarmError, match=r"shallow clone lacks the default branch main: fetch it"):
        changed(tmp_path / "clone", event={"repository": {"default_branch": "main"}})


def pull_request(base: str, head: str = "f2") -> object:
    return {"pull_request": {"base": {"ref": "main", "sha": base}, "head": {"sha": head}}}


def push(branch: str, before: str, default: str = "main") -> object:
    repository = {"default_branch": default}
    return {"ref": f"refs/heads/{branch}", "before": before, "repository": repository}


@pytest.mark.parametrize(
    ("commands", "event", "files"),
    [
        ("", pull_request("m1"), "f1 f2"),
        ("branch -qD main", pull_request("m2"), "f1 f2"),
        ("branch -f main f2", pull_request("m2"), "f1 f2"),
        ("checkout -q f2", {"merge_group": {"base_sha": "f1"}}, "f2"),
        ("branch -qD main", {"merge_group": {"base_sha": "m2"}}, "f1 f2"),
        (
            "",
            {"merge_group": {"base_sha": "1" * 40}},
            "this repository does not have the base of the merge queue",
        ),
        (f"{ON_MAIN}; {REMOTE}main m3", push("main", "m1"), "m2 m3"),
        (ON_MAIN, push("main", "0" * 40), "m3"),
        ("", push("feature", "f1"), "f1 f2"),
        ("branch -m main trunk", push("feature", "f1", "trunk"), "f1 f2"),
    ],
)
def test_the_event_of_github_names_the_base(root, commands, event, files):
    assert changed(root, commands, event) == files


def test_the_target_branch_alone_is_no_pull_request(root):
    name = {"GITHUB_EVENT_NAME": "pull_request_target"}
    assert changed(root, "", pull_request("m3"), **name) == "f1 f2"
    with pytest.raises(FarmError, match="the checkout lacks the pull request"):
        changed(root, ON_MAIN, pull_request("m3"), **name)


def test_the_variables_of_gitlab_name_the_base(root):
    assert changed(root, CI_MERGE_REQUEST_DIFF_BASE_SHA="f1") == "f2"
    pushed = {"CI_COMMIT_BEFORE_SHA": "m1", "CI_DEFAULT_BRANCH": "main"}
    assert changed(root, CI_COMMIT_BRANCH="feature", **pushed) == "f1 f2"
    assert changed(root, ON_MAIN, CI_COMMIT_BRANCH="main", **pushed) == "m2 m3"
