"""The results of a base's build are kept for its commit, if they are enough to run it."""

import shutil
import tempfile

import pytest

from fuzzfarm.harness.jobs.builder import OwnBuild
from fuzzfarm.harness.revisions import kept_builds
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.toolkit.binaries.builds import BuildError

DIST = "mkdir -p dist/lib dist/empty; cp source dist/lib/a.so.1; ln -s a.so.1 dist/lib/a.so"


@pytest.fixture
def make(tmp_path):
    """Return a function that builds in a new checkout, and returns the commands that really ran."""
    checkout, log = tmp_path / "checkout", tmp_path / "log"

    def in_new_checkout(*commands, commit="a", source="one"):
        shutil.rmtree(checkout, ignore_errors=True)
        (checkout / "node_modules").mkdir(parents=True)
        (checkout / "source").write_text(source)
        log.write_text("")
        kept = kept_builds.KeptBuilds(Home(tmp_path / "home"), commit, checkout)
        scratch = tmp_path / tempfile.mkdtemp(dir=tmp_path)
        for command in commands:
            kept.make(OwnBuild(f"echo ran >> ../log; {command}", checkout), scratch)
        return len(log.read_text().split())

    return in_new_checkout


def test_all_files_of_a_build_come_back(make, tmp_path):
    command = f"{DIST}; cp source server; chmod 755 server"
    assert (make(command, command), make(command)) == (1, 0)
    checkout = tmp_path / "checkout"
    assert (checkout / "dist/lib/a.so").is_symlink()
    assert (checkout / "dist/lib/a.so").read_text() == "one"
    assert (checkout / "dist/empty").is_dir()
    assert (checkout / "server").stat().st_mode & 0o777 == 0o755


def test_another_commit_file_command_or_flag_is_built_again(make, monkeypatch):
    assert make(DIST) == make(DIST, commit="b") == make(DIST, source="two") == 1
    assert make(f"{DIST}; true") == 1
    monkeypatch.setenv("GITHUB_RUN_ID", "7")
    assert make(DIST) == 0
    monkeypatch.setenv("CFLAGS", "-O3")
    assert make(DIST) == 1


def test_a_build_that_has_used_the_results_of_another_is_not_restored_alone(make, tmp_path):
    library = "test -e library || cp source library"
    server = f"{library}; cp source server"
    assert (make(library, server), make(library, server), make(server)) == (2, 0, 1)
    assert (tmp_path / "checkout/library").exists()


@pytest.mark.parametrize(
    "command",
    [
        "cp source ../elsewhere",
        f"{DIST}; rm source",
        f"{DIST}; cp source node_modules/generated.js",
        f"{DIST}; mkdir dist/node_modules; cp -p source dist/node_modules",
    ],
)
def test_a_build_whose_new_files_are_not_enough_is_not_kept(make, command):
    assert make(command) == make(command) == 1


def test_a_failed_build_is_not_kept(make):
    for _ in range(2):
        with pytest.raises(BuildError):
            make(f"{DIST}; false")


def test_a_damaged_entry_is_replaced(make, tmp_path):
    make("cp source server")
    next((tmp_path / "home").rglob("server")).unlink()
    assert (make("cp source server"), make("cp source server")) == (1, 0)


def test_the_entry_that_was_used_least_recently_is_removed(make, monkeypatch):
    monkeypatch.setattr(kept_builds, "MOST_BYTES", 250_000)
    command = "head -c 100000 /dev/zero > server"
    assert [make(command, commit=commit) for commit in "abacab"] == [1, 1, 0, 1, 0, 1]
