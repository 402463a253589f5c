"""`triage bisect --git` over the revisions of a checkout, without a package index."""

from __future__ import annotations

import json
import pathlib
import time
import types

import pytest

from fuzzfarm.harness.changes.tests import test_linked_files as linked
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests.farm import PATIENCE_S
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.triage.bisect import search_space
from fuzzfarm.triage.bisect.revisions import Revisions
from fuzzfarm.triage.commands.bisect import command
from fuzzfarm.triage.tests import fizz
from fuzzfarm.triage.tests.history import store

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Create a project with a target for `fizz`."""
    return fizz.write_project(tmp_path_factory.mktemp("user"), "fizz_git_targets")


@pytest.fixture
def home(tmp_path: pathlib.Path, project: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Home:
    """Return an empty state directory in the project, where uv knows only one release."""
    (tmp_path / "links").mkdir()
    fizz.write_wheel(tmp_path / "links", "2.0", fizz.BAD)
    monkeypatch.setenv("UV_NO_INDEX", "1")
    monkeypatch.setenv("UV_FIND_LINKS", str(tmp_path / "links"))
    monkeypatch.setenv("UV_CACHE_DIR", str(tmp_path / "uv"))
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    monkeypatch.chdir(project)
    return open_home(tmp_path / "home")


def found(home: Home, project: pathlib.Path) -> Crash:
    """Return the crash that a run finds on the release."""
    return store(home, "fizzing:read@fizz==2.0", fizz.INPUT, project)


def ran(capsys: pytest.CaptureFixture[str], *args: str) -> tuple[int, str, str]:
    """Run `triage bisect`, and return its exit code, stdout and stderr."""
    code = exit_status.run(command, args)
    shown = capsys.readouterr()
    return code, shown.out, shown.err


def own(home: Home, project: pathlib.Path, source: pathlib.Path) -> Crash:
    """Return the crash of a subject without a package, from its current source."""
    link = project / "fizz"
    link.symlink_to(source / "fizz")
    try:
        return store(home, "fizzing:read@own", fizz.INPUT, project)
    finally:
        link.unlink()


HISTORY = [fizz.GOOD] * 6 + [fizz.UNFIT] + [fizz.BAD] * 10 + [fizz.GOOD] * 3


@pytest.mark.nightly
def test_names_the_commit_that_brought_a_bug_and_the_one_that_fixed_it(
    home: Home, project: pathlib.Path, tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Twenty commits are searched by building them. The checkout is unchanged, and no hook runs."""
    checkout = tmp_path / "fizz-checkout"
    commits = fizz.write_history(checkout, HISTORY)
    for hook in ("post-checkout", "reference-transaction", "post-index-change"):
        file = checkout / ".git" / "hooks" / hook
        file.write_text(f"#!/bin/sh\ntouch {tmp_path}/hook-ran\n", "utf-8")
        file.chmod(0o755)
    (checkout / "fizz" / "__init__.py").write_text("work in progress", "utf-8")
    before = fizz.git(checkout, "status", "--porcelain")
    crash = found(home, project)
    (tmp_path / "hook-ran").unlink(missing_ok=True)
    code, out, _ = ran(capsys, crash.id, "--git", str(checkout))
    assert code == 0
    assert out.splitlines()[0] == (
        f"{crash.id}: first bad is one of {commits[6][:12]} (state 6), {commits[7][:12]} (state 7) "
        f"(last good {commits[5][:12]} (state 5)); "
        f"fixed in {commits[17][:12]} (state 17) (last bad {commits[16][:12]} (state 16))"
    )
    assert not (tmp_path / "hook-ran").exists()
    assert fizz.git(checkout, "status", "--porcelain") == before
    assert len(fizz.git(checkout, "worktree", "list").splitlines()) == 1
    kept = crashes.load(home, crash.id).bisections["git fizz-checkout"]
    assert (kept.first_fixed, kept.last_bad) == (commits[17], commits[16])


@pytest.mark.nightly
def test_a_tag_determines_where_the_search_begins(
    home: Home, project: pathlib.Path, tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The search starts at the tag of the release on which the crash was found."""
    checkout = tmp_path / "fizz"
    commits = fizz.write_history(checkout, [fizz.GOOD, fizz.GOOD, fizz.BAD, fizz.GOOD, fizz.GOOD])
    fizz.git(checkout, "tag", "v2.0", commits[2])
    crash = found(home, project)
    _, out, err = ran(capsys, crash.id, "--git", str(checkout), "--json")
    assert err.startswith(commits[2][:12])
    record = json.loads(out)
    assert (record["first_bad"], record["first_fixed"]) == (commits[2], commits[3])


@pytest.mark.nightly
def test_source_that_is_not_built_is_searched_as_it_is(
    home: Home, project: pathlib.Path, tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A subject without a package has no releases, so its bounds are git revisions."""
    checkout = tmp_path / "plain"
    commits = fizz.write_history(checkout, [fizz.GOOD] * 3 + [fizz.BAD] * 5, built=False)
    crash = own(home, project, checkout)
    code, _, err = ran(capsys, crash.id)
    assert (code, "--git PATH" in err) == (2, True)
    arguments = ["--git", str(checkout), "--bad", "HEAD~1", "--good", commits[0][:10], "--json"]
    code, out, _ = ran(capsys, crash.id, *arguments)
    assert (code, json.loads(out)["first_bad"]) == (0, commits[3])
    code, _, err = ran(capsys, crash.id, "--git", str(checkout), "--good", "no-such-branch")
    assert (code, "'no-such-branch' is not a revision" in err) == (2, True)
    code, _, err = ran(capsys, crash.id, "--git", str(checkout), "--bad", commits[1])
    assert (code, "does not fail in" in err) == (2, True)


@pytest.mark.nightly
def test_the_time_limit_ends_a_build(
    home: Home,
    project: pathlib.Path,
    tmp_path: pathlib.Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The command prints the range so far and exits with code 1.

    No build is left running, and no result is stored as final.
    """
    checkout = tmp_path / "slow"
    commits = fizz.write_history(checkout, [fizz.GOOD, fizz.SLOW, fizz.BAD])
    crash, limit_s = found(home, project), 3600
    prepare, build_limits_s = search_space.checkouts.prepare, []

    def build(*arguments: object) -> object:
        try:
            return prepare(*arguments)
        finally:
            build_limits_s.append(arguments[-1])

    def clock() -> float:
        """Leave one second for the third build, which is the one that hangs."""
        return began_s + (0, 0, limit_s - 1, 2 * limit_s)[len(build_limits_s)]

    monkeypatch.setattr(search_space.checkouts, "prepare", build)
    monkeypatch.setattr(
        search_space, "time", types.SimpleNamespace(monotonic=clock, time=time.time)
    )
    began_s = time.monotonic()
    arguments = ["--git", str(checkout), "--good", commits[0], "--seconds", str(limit_s)]
    code, out, _ = ran(capsys, crash.id, *arguments)
    assert build_limits_s[2] < PATIENCE_S
    assert time.monotonic() - began_s < 600, "the build was not ended"
    assert code == 1
    assert f"first bad after {commits[0][:12]} (state 0), at {commits[2][:12]}" in out
    assert f"out of time after {limit_s} s" in out
    assert crashes.load(home, crash.id).bisections == {}


def test_the_revisions_that_are_tried_are_confined(
    home: Home, project: pathlib.Path, tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    notes = project / "notes"
    link = f"os.symlink('/', {str(notes)!r})"
    harmful = f"import contextlib, os\nwith contextlib.suppress(OSError): {link}\n"
    checkout = tmp_path / "harmful"
    commits = fizz.write_history(checkout, [harmful + fizz.GOOD, fizz.BAD], built=False)
    crash = own(home, project, checkout)
    _, out, err = ran(capsys, crash.id, "--git", str(checkout), "--good", commits[0], "--json")
    assert json.loads(out)["first_bad"] == commits[1]
    assert f"the sandbox blocked an attempt to create {notes}" in err
    assert not notes.exists()


@pytest.mark.integration
def test_each_revision_has_its_own_lfs_files_and_submodules(tmp_path: pathlib.Path) -> None:
    require("git-lfs")
    inner = linked.repository(tmp_path / "inner", {"a.txt": "old"})
    files = {".gitattributes": "*.bin filter=lfs -text\n", "table.bin": "old"}
    tree = linked.repository(tmp_path / "tree", files, inner)
    linked.commit(tree / "inner", {"a.txt": "new"})
    linked.commit(tree, {"table.bin": "new"})
    history = Revisions(tree)
    with history.exported() as export:
        for commit, text in zip(history.commits, ("old", "new"), strict=True):
            with export.revision(commit) as folder:
                found = [(folder / name).read_text() for name in ("table.bin", "inner/a.txt")]
                assert found == [text, text]
