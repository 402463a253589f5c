"""The job store survives kill -9 and corruption, and loses no concurrent change."""

from __future__ import annotations

import pathlib
import re
import signal
import subprocess
import sys
from collections import Counter

import pytest

from fuzzfarm.targets.scheduler.reference.clock import ManualClock
from fuzzfarm.targets.scheduler.reference.disk import Folder
from fuzzfarm.targets.scheduler.reference.errors import (
    Conflict,
    CorruptStore,
    CronError,
    StoreError,
    Unconfirmed,
    Unknown,
)
from fuzzfarm.targets.scheduler.reference.scheduler import Firing, Scheduler
from fuzzfarm.targets.scheduler.reference.store import COPIES, Store

ROOT = pathlib.Path(__file__).parents[3]
START = """
import pathlib, sys
from fuzzfarm.targets.scheduler.reference.clock import ManualClock
from fuzzfarm.targets.scheduler.reference.disk import Folder
from fuzzfarm.targets.scheduler.reference.scheduler import Scheduler
folder, name = pathlib.Path(sys.argv[1]), sys.argv[2]
clock = ManualClock(0)
def fire(firing):
    print("fired", firing.name, firing.slot_s, flush=True)
scheduler = Scheduler(Folder(folder), clock, fire)
"""
ADDS = (
    START
    + """
for number in range(100_000):
    scheduler.add(f"{name}{number}", "* * * * *")
    print(f"{name}{number}", flush=True)
"""
)
TICKS = (
    START
    + """
for minute in range(1, 41):
    clock.now_s = 60 * minute
    scheduler.tick()
    scheduler.add(f"{name}{minute}", "0 0 1 1 *")
"""
)


def child(code: str, folder: pathlib.Path, name: str) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-c", code, str(folder), name],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        text=True,
    )


def scheduler(folder: pathlib.Path, fired: list[Firing] | None = None) -> Scheduler:
    return Scheduler(Folder(folder), ManualClock(0), (fired if fired is not None else []).append)


@pytest.mark.integration
@pytest.mark.parametrize("lines", [1, 7, 20])
def test_acknowledged_jobs_survive_a_kill(tmp_path: pathlib.Path, lines: int) -> None:
    """The child process is killed at an arbitrary point while it saves jobs."""
    with child(ADDS, tmp_path, "job") as running:
        assert running.stdout is not None
        acknowledged = [running.stdout.readline().strip() for _ in range(lines)]
        running.kill()
        acknowledged += running.stdout.read().split()
        assert running.wait(timeout=60) == -signal.SIGKILL
    found = list(scheduler(tmp_path).jobs())
    assert found in (acknowledged, [*acknowledged, f"job{len(acknowledged)}"])
    scheduler(tmp_path).add("next", "* * * * *")
    assert list(scheduler(tmp_path).jobs()) == [*found, "next"]


@pytest.mark.integration
@pytest.mark.core
def test_two_processes_fire_once_for_each_match_and_lose_no_job(tmp_path: pathlib.Path) -> None:
    scheduler(tmp_path).add("each", "* * * * *")
    children = [child(TICKS, tmp_path, name) for name in ("left", "right")]
    lines: list[str] = []
    for running in children:
        with running:
            lines += running.communicate(timeout=300)[0].splitlines()
            assert running.returncode == 0
    jobs = scheduler(tmp_path).jobs()
    wanted = {f"{name}{minute}" for name in ("left", "right") for minute in range(1, 41)}
    assert set(jobs) == {"each", *wanted}
    assert set(Counter(lines).values()) == {1}
    assert len(lines) == jobs["each"].runs


@pytest.mark.parametrize("copy", COPIES)
@pytest.mark.parametrize("damage", [b"", b"{}", b"\0" * 300, "é".encode(), None])
def test_one_damaged_copy_loses_no_data(
    tmp_path: pathlib.Path, copy: str, damage: bytes | None
) -> None:
    scheduler(tmp_path).add("a", "* * * * *")
    good = (tmp_path / copy).read_bytes()
    if damage is None:
        (tmp_path / copy).unlink()
    else:
        (tmp_path / copy).write_bytes(damage)
    assert set(scheduler(tmp_path).jobs()) == {"a"}
    assert (tmp_path / copy).read_bytes() == good


def test_with_both_copies_damaged_nothing_is_overwritten(tmp_path: pathlib.Path) -> None:
    scheduler(tmp_path).add("a", "* * * * *")
    for copy in COPIES:
        (tmp_path / copy).write_bytes(b"damaged " + copy.encode())
    with pytest.raises(CorruptStore):
        scheduler(tmp_path).add("b", "* * * * *")
    with pytest.raises(CorruptStore):
        scheduler(tmp_path).tick()
    for copy in COPIES:
        assert (tmp_path / copy).read_bytes() == b"damaged " + copy.encode()


def test_a_folder_that_cannot_be_written_changes_nothing(tmp_path: pathlib.Path) -> None:
    scheduler(tmp_path).add("a", "* * * * *")
    (tmp_path / (COPIES[1] + ".new")).mkdir()
    with pytest.raises(StoreError):
        scheduler(tmp_path).remove("a")
    assert set(scheduler(tmp_path).jobs()) == {"a"}


@pytest.mark.parametrize("copy", COPIES)
def test_one_unreadable_and_unwritable_copy_loses_no_data(
    tmp_path: pathlib.Path, copy: str
) -> None:
    scheduler(tmp_path).add("a", "* * * * *")
    (tmp_path / copy).unlink()
    (tmp_path / copy).mkdir()
    assert set(scheduler(tmp_path).jobs()) == {"a"}
    scheduler(tmp_path).add("b", "* * * * *")
    assert set(scheduler(tmp_path).jobs()) == {"a", "b"}
    (tmp_path / copy).rmdir()
    assert set(scheduler(tmp_path).jobs()) == {"a", "b"}
    assert (tmp_path / COPIES[0]).read_bytes() == (tmp_path / COPIES[1]).read_bytes()


def test_a_change_that_fails_to_sync_is_reported_as_unconfirmed(tmp_path: pathlib.Path) -> None:
    class Failing(Folder):
        syncs = 0

        def sync_names(self) -> None:
            self.syncs += 1
            if self.syncs == 2:
                raise OSError(5, "Input/output error")
            super().sync_names()

    with pytest.raises(Unconfirmed):
        Scheduler(Failing(tmp_path), ManualClock(0), print).add("a", "* * * * *")
    assert set(scheduler(tmp_path).jobs()) == {"a"}


def test_a_folder_that_is_gone_is_named(tmp_path: pathlib.Path) -> None:
    folder = tmp_path / "jobs"
    ours = scheduler(folder)
    folder.rmdir()
    with pytest.raises(StoreError, match=re.escape(str(folder))):
        ours.jobs()


@pytest.mark.parametrize("name", ["", "\n", "\0", "é", "\U0001f600", "\ud83d\ude00", "\udfff"])
def test_any_string_is_a_name(tmp_path: pathlib.Path, name: str) -> None:
    scheduler(tmp_path).add(name, "* * * * *")
    assert set(scheduler(tmp_path).jobs()) == {name}


@pytest.mark.parametrize("zone", ["Mars/Olympus", "America", "", "../UTC", "x" * 300, "\0"])
def test_an_invalid_time_zone_is_rejected(tmp_path: pathlib.Path, zone: str) -> None:
    with pytest.raises(CronError, match="no zone"):
        scheduler(tmp_path).add("a", "* * * * *", zone)


def test_a_failing_job_does_not_stop_other_jobs(tmp_path: pathlib.Path) -> None:
    fired = []

    def fire(firing: Firing) -> None:
        fired.append(firing.name)
        if firing.name == "a":
            raise RuntimeError("a fails")

    clock = ManualClock(0)
    ours = Scheduler(Folder(tmp_path), clock, fire)
    for name in "abc":
        ours.add(name, "* * * * *")
    clock.move(60)
    with pytest.raises(ExceptionGroup) as failures:
        ours.tick()
    assert [str(failure) for failure in failures.value.exceptions] == ["a fails"]
    assert fired == ["a", "b", "c"]
    assert ours.tick() == ()


def test_jobs_are_added_changed_and_removed_by_name(tmp_path: pathlib.Path) -> None:
    ours = scheduler(tmp_path)
    ours.add("a", "0 12 * * *")
    with pytest.raises(Conflict):
        ours.add("a", "0 13 * * *")
    for refused in ("0 0 30 2 *", "60 * * * *", ""):
        with pytest.raises(CronError):
            ours.add("b", refused)
    with pytest.raises(CronError):
        ours.add("b", "* * * * *", "Mars/Olympus")
    for call in (ours.pause, ours.resume, ours.remove):
        with pytest.raises(Unknown):
            call("b")
    ours.update("a", "0 14 * * *", "Europe/Berlin")
    assert ours.jobs()["a"].next_s == 13 * 3600
    ours.remove("a")
    assert ours.jobs() == {}
    assert Store(Folder(tmp_path)).read() == {}


def test_a_firing_names_the_slot_and_the_time(tmp_path: pathlib.Path) -> None:
    fired: list[Firing] = []
    clock = ManualClock(0)
    ours = Scheduler(Folder(tmp_path), clock, fired.append)
    ours.add("a", "*/10 * * * *")
    clock.move(1799)
    assert ours.tick() == (Firing("a", 600, 1799),)
    assert ours.tick() == ()
    clock.move(-1000)
    assert ours.tick() == ()
    ours.update("a", "*/5 * * * *")
    clock.move(1000)
    assert ours.tick() == ()
    clock.move(1)
    assert ours.tick() == (Firing("a", 1800, 1800),)
    assert fired == [Firing("a", 600, 1799), Firing("a", 1800, 1800)]
