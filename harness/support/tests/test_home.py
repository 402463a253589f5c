"""Where the farm keeps its state."""

import os
import stat
from pathlib import Path

import pytest

from fuzzfarm.harness.support.home import Home, default_root, find_home, open_home, write_atomic
from fuzzfarm.targets.support.errors import FarmError


def test_opening_makes_the_home(tmp_path: Path) -> None:
    """A new state directory is complete, absolute and ignored by git.

    Reopening it changes nothing.
    """
    home = open_home(tmp_path / "deep" / "down")
    assert home == open_home(tmp_path / "deep" / "down")
    assert home.root.is_absolute()
    assert home.crashes.is_dir()
    assert home.runs.is_dir()
    assert (home.root / ".gitignore").read_text() == "*\n"
    assert home.corpus("resp", "parse") == home.root / "corpus" / "resp" / "parse"
    assert home.crash("crash-1").parent == home.crashes
    assert {".gitignore", "crashes", "runs", "set-aside"} == {
        path.name for path in home.root.iterdir()
    }


@pytest.mark.parametrize("place", ["file/home", "file", "\0", "/proc/self/home", "/sys/home"])
def test_a_home_that_cannot_be_written_is_reported_in_one_line(tmp_path: Path, place: str) -> None:
    """Root ignores permission bits, so the check is whether files can really be written."""
    (tmp_path / "file").write_bytes(b"")
    with pytest.raises(FarmError) as told:
        open_home(tmp_path / place)
    assert "cannot be written" in str(told.value)
    assert "--home DIR or FUZZ_HOME" in str(told.value)
    assert "\n" not in str(told.value)


def test_a_part_that_cannot_be_written_counts(tmp_path: Path) -> None:
    """A state directory is unusable if crashes cannot be stored in it."""
    (tmp_path / "crashes").write_bytes(b"")
    with pytest.raises(FarmError, match="cannot be written"):
        open_home(tmp_path)


def test_finding_makes_nothing(tmp_path: Path) -> None:
    """A read-only command neither creates a state directory nor needs write access."""
    with pytest.raises(FarmError, match="cannot be read: No such file"):
        find_home(tmp_path / "home")
    assert not (tmp_path / "home").exists()
    assert open_home(tmp_path / "home") == find_home(tmp_path / "home")
    with pytest.raises(FarmError, match="nothing has been fuzzed yet"):
        find_home(tmp_path / ".fuzz")


def test_default_root(monkeypatch: pytest.MonkeyPatch) -> None:
    """The root is `$FUZZ_HOME`, or `.fuzz` in the working directory if that is unset or empty."""
    monkeypatch.setenv("FUZZ_HOME", "/a/b")
    assert default_root() == Path("/a/b")
    monkeypatch.setenv("FUZZ_HOME", "")
    assert default_root() == Path(".fuzz")


def test_writing_replaces_whole_files(tmp_path: Path) -> None:
    """The file has the new bytes and is readable by others. No temporary file remains."""
    path = tmp_path / "x"
    write_atomic(path, b"old")
    write_atomic(path, b"new", durable=False)
    assert path.read_bytes() == b"new"
    assert [path] == list(tmp_path.iterdir())
    mask = os.umask(0)
    os.umask(mask)
    assert stat.S_IMODE(path.stat().st_mode) == 0o666 & ~mask


def test_a_failed_write_leaves_the_old_file(tmp_path: Path) -> None:
    """The failed attempt leaves no temporary file."""
    (tmp_path / "x").mkdir()
    with pytest.raises(IsADirectoryError):
        write_atomic(tmp_path / "x", b"new")
    assert [path.name for path in tmp_path.iterdir()] == ["x"]


def test_paths_touch_no_file(tmp_path: Path) -> None:
    """Computing a path does not create it."""
    home = Home(tmp_path / "no")
    assert home.envs.name == "envs"
    assert home.run("r").parent.name == "runs"
    assert not home.root.exists()
