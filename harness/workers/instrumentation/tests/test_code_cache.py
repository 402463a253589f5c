"""Bytecode is read from Python's cache, or cached by fuzzfarm when Python writes none."""

from __future__ import annotations

import os
import pathlib
import subprocess
import sys
import time

import pytest

from fuzzfarm.harness.tests.farm import ROOT, Farm
from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.targets.support import stale_bytecode

SCRIPT = """
import sys
from fuzzfarm.harness.workers.instrumentation import code_cache as bytecode
bytecode.keep()
import wanted
print(wanted.__spec__.cached, wanted.told)
"""


def imported(folder: pathlib.Path, **variables: str) -> tuple[pathlib.Path, str]:
    """Return the bytecode path and the value of the module `wanted` in a fresh process."""
    environment = {"PATH": os.environ["PATH"], "XDG_CACHE_HOME": str(folder / "cache"), **variables}
    environment["PYTHONPATH"] = f"{ROOT}:{folder}"
    done = subprocess.run(
        [sys.executable, "-c", SCRIPT],
        env=environment,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    place, word = done.stdout.split()
    return pathlib.Path(place), word


@pytest.fixture
def source(tmp_path: pathlib.Path) -> pathlib.Path:
    """Write a user's module."""
    path = tmp_path / "wanted.py"
    path.write_text("told = 'one'\n", encoding="utf-8")
    return path


@pytest.mark.integration
def test_code_is_kept_where_python_may_write_none(source: pathlib.Path) -> None:
    """Bytecode goes to the user's cache, not next to the sources.

    An edited source is recompiled.
    """
    place, word = imported(source.parent, PYTHONDONTWRITEBYTECODE="1")
    assert word == "one"
    assert place.is_relative_to(source.parent / "cache" / "fuzzfarm")
    assert place.is_file()
    assert not (source.parent / "__pycache__").exists()
    source.write_text("told = 'another'\n", encoding="utf-8")
    assert imported(source.parent, PYTHONDONTWRITEBYTECODE="1") == (place, "another")


@pytest.mark.integration
@pytest.mark.core
def test_bytecode_next_to_the_sources_is_read(source: pathlib.Path) -> None:
    """An installation is not recompiled, but bytecode that does not match its source is ignored."""
    place, _ = imported(source.parent)
    assert place.parent == source.parent / "__pycache__"
    before = place.read_bytes()
    assert imported(source.parent, PYTHONDONTWRITEBYTECODE="1") == (place, "one")
    source.write_text("told = 'another'\n", encoding="utf-8")
    kept, word = imported(source.parent, PYTHONDONTWRITEBYTECODE="1")
    assert word == "another"
    assert kept.is_relative_to(source.parent / "cache")
    assert place.read_bytes() == before


@pytest.mark.integration
@pytest.mark.parametrize(
    ("first", "second"),
    [("python", "python"), ("python", "farm"), ("farm", "farm"), ("prefix", "prefix")],
)
def test_an_edit_that_keeps_the_size_and_the_time_is_noticed(source, first, second):
    caches = {
        "python": {},
        "farm": {"PYTHONDONTWRITEBYTECODE": "1"},
        "prefix": {"PYTHONPYCACHEPREFIX": str(source.parent / "prefix")},
    }
    assert imported(source.parent, **caches[first])[1] == "one"
    edit_unnoticed(source, "one", "two")
    cached, word = imported(source.parent, **caches[second])
    assert word == "two"
    written_ns = cached.stat().st_mtime_ns
    assert imported(source.parent, **caches[second]) == (cached, "two")
    assert cached.stat().st_mtime_ns == written_ns


@pytest.mark.parametrize(
    ("folder", "is_stale"),
    [("src", True), ("python-packages", True), ("site-packages", False), ("dist-packages", False)],
)
def test_only_installed_code_may_be_newer_than_its_bytecode(tmp_path, folder, is_stale):
    source, bytecode = tmp_path / folder / "rows.py", tmp_path / "rows.pyc"
    source.parent.mkdir()
    source.touch()
    bytecode.touch()
    os.utime(bytecode, (1, 1))
    assert stale_bytecode.is_stale(str(bytecode), str(source)) == is_stale


def edit_unnoticed(file, old, new):
    before = file.stat()
    file.write_text(file.read_text().replace(old, new))
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert file.stat().st_size == before.st_size


PROPERTY = """
from hypothesis import given, strategies as st
import limits

@given(st.booleans())
def test_limit(flag):
    assert limits.MOST < 5
"""


@pytest.mark.nightly
def test_a_replay_judges_the_edited_code_and_the_edited_test(tmp_path):
    (tmp_path / "pyproject.toml").write_text('[project]\nname = "limits"\nversion = "1"\n')
    code, test = tmp_path / "limits.py", tmp_path / "test_limits.py"
    code.write_text("MOST = 7\n")
    test.write_text(PROPERTY)
    farm = Farm(tmp_path / ".fuzz", tmp_path)
    assert farm.fuzz("run", test.name, "--executions", "20", "--jobs", "1").code == 1
    (crash,) = farm.crashes
    edit_unnoticed(code, "7", "3")
    assert farm.fuzz("replay", crash).code == 0
    edit_unnoticed(test, "< 5", "< 2")
    assert farm.fuzz("replay", crash).code == 1


@pytest.mark.integration
def test_a_cache_folder_that_the_user_chose_is_used(source: pathlib.Path) -> None:
    """`PYTHONPYCACHEPREFIX` overrides all other settings."""
    prefix = source.parent / "prefix"
    place, _ = imported(source.parent, PYTHONPYCACHEPREFIX=str(prefix))
    assert place.is_relative_to(prefix)
    assert not (source.parent / "cache").exists()


def test_a_folder_that_others_may_write_is_not_trusted(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Executable code is loaded from that folder."""
    monkeypatch.setattr(sys, "pycache_prefix", None)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    shared = tmp_path / "cache" / "fuzzfarm"
    shared.mkdir(parents=True)
    shared.chmod(0o777)
    assert code_cache.folder.__wrapped__() == tmp_path / f"fuzzfarm-{os.geteuid()}"
    shared.chmod(0o700)
    assert code_cache.folder.__wrapped__() == shared


def test_unused_entries_are_removed(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Entries in use and the user's own files stay."""
    monkeypatch.setattr(code_cache, "folder", lambda: tmp_path)
    monkeypatch.setattr(code_cache, "portable_folder", lambda: tmp_path)
    monkeypatch.delenv("PYTHONPYCACHEPREFIX", raising=False)
    old_s = time.time() - 2 * code_cache.UNUSED_S
    files = [tmp_path / code_cache.INSTRUMENTED / "ab" / name for name in ("unused", "used")]
    files += [tmp_path / "bytecode" / "old.pyc", tmp_path / "other"]
    for path in files:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"code")
        os.utime(path, (old_s, old_s))
    code_cache.used(files[1])
    code_cache.prune()
    assert [path.exists() for path in files] == [False, True, False, True]
    os.utime(files[1], (old_s, old_s))
    code_cache.prune()  # it prunes only once a day
    assert files[1].exists()
