"""`fuzz clean` removes what is old and unused, and nothing else."""

from __future__ import annotations

import json
import os
import pathlib
import signal
import subprocess
import sys
import time
from typing import Any

import pytest

from fuzzfarm.harness.commands import fuzz
from fuzzfarm.harness.jobs import environments
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests import farm as farms
from fuzzfarm.harness.tests.farm import finish, pause
from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.targets.support.temporary_folders import temporary_folder

KILLED = """
import os, pathlib, sys
from fuzzfarm.targets.support.temporary_folders import own_folder, temporary_folder
own_folder("fuzzfarm-any-server-")
with temporary_folder("replay-", pathlib.Path(sys.argv[1])):
    os.kill(os.getpid(), 9)
"""


@pytest.fixture
def home(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Home:
    """Return the home of `farm`, with a temporary folder and a code cache of the test's own."""
    (tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path / "tmp"))
    for name in ("folder", "portable_folder"):
        monkeypatch.setattr(code_cache, name, lambda: tmp_path / "cache")
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    return open_home(tmp_path / "home")


@pytest.fixture
def clean(home: Home, capsys: pytest.CaptureFixture[str]):
    """Return a function that runs `fuzz clean --json` and returns its record."""

    def run(*words: str) -> dict[str, Any]:
        assert exit_status.run(fuzz, ["clean", "--json", *words]) == 0
        return json.loads(capsys.readouterr().out)

    return run


def aged(folder: pathlib.Path, days: float, *files: str) -> pathlib.Path:
    """Create these files in a folder, and backdate them all."""
    for name in files:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(os.urandom(10_000))
    then_s = time.time() - days * 86400
    for path in (folder, *folder.rglob("*")):
        os.utime(path, (then_s, then_s), follow_symlinks=False)
    return folder


def run_of(home: Home, days: int) -> pathlib.Path:
    return aged(home.run(f"20200101-000000-{days:06}"), days, "events.jsonl", "jobs/a/log.txt")


def paths(record: dict[str, Any]) -> set[pathlib.Path]:
    return {pathlib.Path(item["path"]) for item in record["items"]}


def test_a_dry_run_lists_exactly_what_is_removed(home, clean, tmp_path):
    new = {run_of(home, 1), run_of(home, 29), aged(home.envs / "a-2", 1, "made.json", "bring/x")}
    new |= {
        aged(home.root / ".import-abcd1234", 0, "x"),
        aged(home.runs / "replay-new12345", 0, "x"),
    }
    old = {run_of(home, 31), aged(home.envs / "a-1", 31, "made.json", "bring/x")}
    old |= {aged(home.runs / "replay-old12345", 2, "x"), aged(home.envs / "a-3.making-7", 2, "x")}
    old.add(aged(tmp_path / "cache" / "seeds", 31, "code") / "code")
    before = {*tmp_path.rglob("*")}
    planned = clean("--dry-run")
    assert {*tmp_path.rglob("*")} == before
    assert paths(planned) == old
    assert planned["freed_bytes"] >= 70_000
    assert clean() == {**planned, "dry_run": False}
    assert {path for path in old | new if path.exists()} == new
    assert clean()["items"] == []


def test_age_and_number_choose_the_runs(home, clean):
    runs = [run_of(home, days) for days in (40, 50, 60, 70)]
    assert paths(clean("--older-than", "65d")) == {runs[3]}
    assert paths(clean("--older-than", "0", "--keep", "2")) == {runs[2]}
    assert paths(clean()) == {runs[1]}
    assert paths(clean("--keep", "0")) == {runs[0]}


def test_files_that_the_farm_did_not_make_stay(home, clean, tmp_path):
    outside = aged(tmp_path / "outside", 99, "events.jsonl", "made.json", "bring/x")
    aged(home.runs / "important", 99, "events.jsonl")
    aged(home.runs / "20200101-000000-abcdef", 99, "notes.txt")
    aged(home.envs / "conda-1.0", 99, "pyvenv.cfg")
    aged(tmp_path / "tmp" / "fuzzfarm-checkout", 99, ".lock")
    home.run("20200101-000000-000001").symlink_to(outside)
    (home.envs / "linked-1.0").symlink_to(outside)
    other = open_home(tmp_path / "other")
    other.envs.symlink_to(tmp_path)
    before = {*tmp_path.rglob("*")}
    run = run_of(home, 99)
    (run / "jobs" / "link").symlink_to(outside)
    assert paths(clean("--older-than", "0", "--keep", "0")) == {run}
    assert paths(clean("--older-than", "0", "--home", str(other.root))) == set()
    assert {*tmp_path.rglob("*")} == before


def test_hard_links_into_a_cache_free_nothing(home, clean, tmp_path):
    folder = aged(home.envs / "a-1", 99, "made.json", "bring/x")
    whole = clean("--dry-run")["freed_bytes"]
    (tmp_path / "cached").hardlink_to(folder / "bring" / "x")
    assert clean()["freed_bytes"] <= whole - 10_000


@pytest.mark.integration
@pytest.mark.core
def test_folders_of_killed_commands_go_and_those_in_use_stay(home, clean):
    with temporary_folder("replay-", home.runs) as used:
        subprocess.run([sys.executable, "-c", KILLED, home.runs], check=False)
        environment = environments.keep(home.envs / "a-1", environments.Recipe((), (), None), ())
        aged(home.root, 99)
        removed = sorted(path.name[:-8] for path in paths(clean()))
        assert removed == ["fuzzfarm-any-server-", "replay-"]
        assert used.exists()
        assert environment.python.exists()


@pytest.mark.integration
@pytest.mark.core
def test_the_next_run_removes_the_folders_of_killed_servers(farm, home, tmp_path, monkeypatch):
    monkeypatch.setattr(farms, "FEW_PLUGINS", {**farms.FEW_PLUGINS, "TMPDIR": os.environ["TMPDIR"]})
    subprocess.run([sys.executable, "-c", KILLED, home.runs], check=False)
    (left,) = (tmp_path / "tmp").iterdir()
    assert farm.fuzz("run", "clean", "--executions", "5", "--jobs", "1").code == 0
    assert not left.exists()


@pytest.mark.integration
@pytest.mark.core
def test_a_suspended_run_stays_and_crashes_outlive_their_run(farm, home, clean):
    process = farm.start("run", "once", "--minutes", "9", "--jobs", "1")
    while not farm.crashes:
        assert process.poll() is None
        pause(0.02)
    process.send_signal(signal.SIGSTOP)
    try:
        aged(home.runs, 99)
        assert clean("--keep", "0")["items"] == []
    finally:
        process.send_signal(signal.SIGCONT)
        process.terminate()
    assert finish(process, 0.0).code == 1
    stored = {path for part in ("crashes", "corpus") for path in (home.root / part).rglob("*")}
    aged(home.root, 99)
    assert [item["kind"] for item in clean("--keep", "0")["items"]] == ["run"]
    assert all(path.exists() for path in stored)
    (crash,) = farm.crashes
    assert farm.fuzz("replay", crash).code == 1
    assert crash in finish(farm.start("build", "--format", "html", room="reports"), 0.0).stdout


def test_the_text_output_shows_the_freed_space(home, capsys):
    run_of(home, 99)
    assert exit_status.run(fuzz, ["clean", "--keep", "0"]) == 0
    removed, freed = capsys.readouterr().out.splitlines()
    assert removed == f"removed 1 run ({freed.removeprefix('freed ')})"
    assert freed.endswith(" KiB")


@pytest.mark.parametrize(
    "words", ["--older-than -1", "--older-than nan", "--older-than x", "--keep -1", "--home none"]
)
def test_wrong_use_removes_nothing(home, words):
    runs = [run_of(home, 98), run_of(home, 99)]
    assert exit_status.run(fuzz, ["clean", *words.split()]) == 2
    assert all(run.exists() for run in runs)
