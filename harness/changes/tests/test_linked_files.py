"""The copy of a commit has that commit's LFS files and submodules, or is not used."""

import shutil

import pytest

from fuzzfarm.harness.changes.changed_files import since
from fuzzfarm.harness.changes.checkout import checkout_of
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.support.errors import MissingError

pytestmark = pytest.mark.integration
LOCAL = ("-c", "protocol.file.allow=always")


def commit(folder, files=None):
    for name, text in (files or {}).items():
        (folder / name).write_text(text)
    git(folder, "add", "--all")
    git(folder, "commit", "--message", "a change")


def repository(folder, files, *submodules):
    git(folder.parent, "init", folder.name)
    git(folder, "lfs", "install", "--local", "--skip-repo")
    for each in submodules:
        git(folder, *LOCAL, "submodule", "add", str(each))
    git(folder, *LOCAL, "submodule", "update", "--init", "--recursive")
    commit(folder, files)
    return folder


@pytest.fixture
def tree(tmp_path, monkeypatch):
    require("git-lfs")
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", "/dev/null")
    inner = repository(tmp_path / "inner", {"a.txt": "inner"})
    outer = repository(tmp_path / "outer", {"a.txt": "outer"}, inner)
    files = {".gitattributes": "*.bin filter=lfs -text\n", "table.bin": "large"}
    return repository(tmp_path / "tree", files, outer)


def of_base(tree):
    folder = checkout_of(since(tree, "HEAD")).folder
    files = (folder / name for name in ("table.bin", "outer/a.txt", "outer/inner/a.txt"))
    return [file.read_text() if file.exists() else None for file in files]


def edit(tree):
    for name in ("table.bin", "outer/a.txt", "outer/inner/a.txt"):
        (tree / name).write_text("new")


def move_on(tree):
    git(tree, "config", "--file=.gitmodules", "submodule.outer.ignore", "all")
    commit(tree / "outer/inner", {"a.txt": "new"})
    commit(tree / "outer", {"a.txt": "new"})


CHANGES = {
    "nothing": lambda _: None,
    "edited": edit,
    "updated": move_on,
    "only-nested": lambda tree: (tree / "outer/inner/a.txt").write_text("new"),
    "removed": lambda tree: git(tree, "rm", "outer", "table.bin"),
    "moved": lambda tree: git(tree, "mv", "table.bin", "other.bin"),
    "no-objects": lambda tree: shutil.rmtree(tree / ".git/lfs"),
}


@pytest.mark.parametrize("change", CHANGES)
def test_the_base_has_its_own_files(tree, change):
    CHANGES[change](tree)
    before = {file: file.read_bytes() for file in tree.rglob("*") if file.is_file()}
    assert of_base(tree) == ["large", "outer", "inner"]
    after = {file: file.read_bytes() for file in tree.rglob("*") if file.is_file()}
    # Git's own comparison may store an edited file in LFS, and refresh an index.
    assert {it for it in before if before[it] != after[it] and it.name != "index"} == set()


def test_a_changed_lfs_file_that_the_clone_lacks_is_named(tree):
    edit(tree)
    shutil.rmtree(tree / ".git/lfs")
    with pytest.raises(MissingError, match=r"table\.bin of .* `git lfs fetch origin "):
        of_base(tree)


def test_a_removed_submodule_that_the_clone_lacks_is_named(tree):
    git(tree, "rm", "outer")
    shutil.rmtree(tree / ".git/modules")
    with pytest.raises(MissingError, match=r"of the submodule .*outer: run `git submodule"):
        of_base(tree)


def test_what_neither_version_has_fetched_stays_absent(tree):
    git(
        tree.parent,
        "clone",
        "-c",
        "filter.lfs.smudge=",
        "-c",
        "filter.lfs.process=",
        "-c",
        "filter.lfs.required=false",
        "tree",
        "plain",
    )
    clone = tree.with_name("plain")
    assert of_base(clone) == [(clone / "table.bin").read_text(), None, None]
