"""The work of an export or import is linear in the crashes, and shared work is done once."""

from __future__ import annotations

import collections
import dataclasses
import os
import pathlib
from collections.abc import Callable
from typing import Any

import pytest

from fuzzfarm.harness.crashes import folder, store
from fuzzfarm.harness.crashes.crash import of
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.triage.tests.stores import content, ran, seen, stored

FEW, MANY = 3, 12


@pytest.fixture
def counted(monkeypatch: pytest.MonkeyPatch) -> Callable[[Any, str], collections.Counter[str]]:
    """Return a function that starts counting a function's calls by their first argument."""

    def count(place: Any, name: str) -> collections.Counter[str]:
        calls: collections.Counter[str] = collections.Counter()
        real = getattr(place, name)

        def counting(*args: Any, **options: Any) -> Any:
            calls[str(args[0]) if args else ""] += 1
            return real(*args, **options)

        monkeypatch.setattr(place, name, counting)
        return calls

    return count


@pytest.mark.integration
def test_an_import_reads_each_crash_a_few_times_however_many_there_are(
    tmp_path: pathlib.Path,
    capsys: pytest.CaptureFixture[str],
    counted: Callable[[Any, str], collections.Counter[str]],
) -> None:
    """Each crash takes the same number of reads and syncs in a small and a large store."""
    reads, syncs = counted(store, "read"), counted(os, "fsync")
    work = []
    for count in (FEW, MANY):
        source, home = open_home(tmp_path / f"from-{count}"), open_home(tmp_path / f"to-{count}")
        for number in range(count):
            stored(source, function=f"at_{number}")
        reads.clear()
        syncs.clear()
        code, _, err = ran(capsys, "import", source.root, "--home", home.root)
        assert code == 0, err
        assert content(home) == content(source)
        work.append((reads.total(), syncs.total()))
    (few_reads, few_syncs), (many_reads, many_syncs) = work
    assert many_reads - few_reads == MANY - FEW
    assert many_syncs - few_syncs == 3 * (MANY - FEW)


def test_a_crash_is_seen_only_when_all_of_it_is_on_the_disk(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Every file is synced before the folder is renamed to the crash's ID."""
    home, crash = open_home(tmp_path), of(seen())
    synced: set[int] = set()
    real = os.fsync

    def fsync(descriptor: int) -> None:
        assert not home.crash(crash.id).exists()
        real(descriptor)
        synced.add(os.fstat(descriptor).st_ino)

    monkeypatch.setattr(os, "fsync", fsync)
    folder.create(home, crash)
    assert {path.stat().st_ino for path in home.crash(crash.id).iterdir()} == synced
    assert len(synced) == 3


def test_a_run_reads_only_crashes_of_its_own_jobs(
    tmp_path: pathlib.Path, counted: Callable[[Any, str], collections.Counter[str]]
) -> None:
    """Any version of the subject counts, but not a subject whose name has the same prefix."""
    home = open_home(tmp_path)
    wanted = stored(home)
    for number, subject in enumerate(("redis-py-resp3", "redis")):
        store.record(home, dataclasses.replace(seen(function=f"at_{number}"), subject=subject))
    reads = counted(store, "read")
    assert list(store.crashes(home, {"resp:parse@redis-py"})) == [wanted]
    assert reads.total() == 1
    (home.crash(wanted.id) / "crash.json").unlink()
    (problem,) = store.crashes(home, {"resp:parse@redis-py"})
    assert isinstance(problem, store.DamagedCrash)
