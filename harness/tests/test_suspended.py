"""A process that is suspended while it holds a lock neither blocks others nor costs them data."""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import itertools
import os
import pathlib
import signal
import subprocess
import sys
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.corpora import corpus_claims
from fuzzfarm.harness.crashes import pending, store, store_lock
from fuzzfarm.harness.crashes.tests.test_crashes import seen
from fuzzfarm.harness.jobs import environment_locks, environments
from fuzzfarm.harness.support import locks, signals
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.between import cut_in
from fuzzfarm.harness.tests.farm import check_journal
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED
from fuzzfarm.targets.support.errors import FarmError


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(store_lock, "BRIEF_S", 0.0)
    monkeypatch.setattr(corpus_claims, "BRIEF_S", 0.0)
    monkeypatch.setattr(environment_locks, "WAIT_S", 0.0)
    monkeypatch.setattr(locks, "_stuck", set())
    monkeypatch.setattr(os, "fsync", lambda _: None)  # many homes, maybe on a busy disk


@contextlib.contextmanager
def held(path: pathlib.Path) -> Iterator[None]:
    descriptor = os.open(path, os.O_RDONLY)
    fcntl.flock(descriptor, fcntl.LOCK_EX)
    try:
        yield
    finally:
        os.close(descriptor)


def name(number: int) -> str:
    return hashlib.sha256(b"%d" % number).hexdigest()


@pytest.mark.integration
@pytest.mark.core
def test_a_run_does_its_work_while_every_lock_is_held(farm):
    store.bring_up_to_date(open_home(farm.home))
    folders = [farm.home / "corpus" / "once" / part / "read" for part in (".claims", ".new")]
    with contextlib.ExitStack() as stack:
        for folder in folders:
            folder.mkdir(parents=True)
            stack.enter_context(held(folder))
        stack.enter_context(held(farm.home / "crashes" / store_lock.NAME))
        (farm.home / "corpus" / "once" / "read").mkdir()
        (farm.home / "corpus" / "once" / "read" / "by-hand").write_bytes(b"7")
        done = farm.fuzz("run", "once", "--executions", "200", "--jobs", "1")
    assert done.code == 1, done.stderr
    check_journal(farm.events())
    assert [record["state"] for record in farm.crashes.values()] == ["confirmed"]
    assert name(7) in (folders[0] / "own").read_text()
    assert done.stderr.count("holds the lock on") == 2


def test_facts_that_wait_for_the_lock_are_visible_and_counted_once(tmp_path):
    home = open_home(tmp_path)
    first, _ = store.record(home, seen(b"long"))
    with held(home.crashes / store_lock.NAME):
        assert store.record(home, seen(b"ab", count=2))[1] is False
        store.record(home, seen(b"abc", count=4))
        store.add(home, first.id, lambda it: store.tried(it, store.Trial("9", 200.0, 0, 3)))
        (listed,) = store.crashes(home)
        assert (listed.count, listed.data, len(listed.trials)) == (7, b"ab", 1)
        assert store.load(home, first.id) == listed
    store.place(home, first.id)
    assert pending.crashes(home) == []
    assert store.load(home, first.id) == listed


@pytest.mark.integration
@pytest.mark.parametrize("is_known", [False, True])
def test_a_writer_may_be_suspended_at_any_line(tmp_path, is_known):
    for line in itertools.count():
        home = open_home(tmp_path / str(line))
        if is_known:
            store.record(home, seen(b"known", run="earlier"))
        reached = cut_in(
            store,
            line,
            lambda home=home: store.record(home, seen(b"long", run="one")),
            lambda home=home: store.record(home, seen(b"ab", run="two", count=2)),
        )
        if not reached:
            break
        (crash,) = store.crashes(home)
        assert (crash.count, crash.data) == (3 + is_known, b"ab"), line
    assert line > 10


def test_idle_inputs_are_removed_once_the_lock_is_free(tmp_path):
    own, removed = corpus_claims.Claims(tmp_path), []
    with held(tmp_path):
        assert own.judge("s", {name(1): IDLE, name(2): IDLE}, removed.append) == 0
        own.write("s", {name(2): NEEDED})
    assert own.verdicts("s") == {name(1): IDLE, name(2): NEEDED}
    assert (removed, len(own.notices)) == ([], 1)
    own.judge("s", {name(3): NEEDED}, removed.append)
    assert removed == [name(1)]


def test_a_verdict_survives_a_suspended_rewrite_of_its_index(tmp_path, monkeypatch):
    monkeypatch.setattr(corpus_claims, "FEW_LINES", 2)
    for line in itertools.count():
        folder = tmp_path / str(line)
        one, other = corpus_claims.Claims(folder), corpus_claims.Claims(folder)
        one.prepare()
        one.write("s", {name(number): IDLE for number in range(3)})
        (tmp_path / name(9)).touch()
        reached = cut_in(
            corpus_claims,
            line,
            lambda one=one: one.tidy("s", tmp_path),
            lambda other=other: other.write("s", {name(9): NEEDED}),
        )
        if not reached:
            break
        assert corpus_claims.Claims(folder).verdicts("s") == {name(9): NEEDED}, line
    assert line > 10


def test_an_environment_is_built_beside_a_suspended_builder(tmp_path, capsys):
    """The suspended one later finds the finished environment, and leaves it in place."""
    folder, inodes = tmp_path / "envs" / "own-any", []

    def rival(_site_packages: pathlib.Path) -> None:
        assert environments.keep(folder, environments.Recipe((), (), None), ()).created
        inodes.append(folder.stat().st_ino)

    made = environments.keep(folder, environments.Recipe((), (), None, finish=rival), ())
    assert made.python.exists()
    assert inodes == [folder.stat().st_ino]
    assert [path for path in folder.parent.iterdir() if path.is_dir()] == [folder]
    assert "without waiting" in capsys.readouterr().err


HOLDS = (
    "import fcntl, os, sys; fcntl.flock(os.open(sys.argv[1], 0), fcntl.LOCK_EX); "
    "os.kill(os.getpid(), 19)"
)


def test_a_wait_names_the_suspended_holder_and_ends(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(locks, "QUIET_S", 0.0)
    monkeypatch.setattr(corpus_claims, "LOCK_TIMEOUT_S", 1e6)
    with subprocess.Popen([sys.executable, "-c", HOLDS, tmp_path]) as process:
        os.waitpid(process.pid, os.WUNTRACED)
        monkeypatch.setattr(signals, "received", lambda: True)  # this alone ends the wait
        try:
            with (
                pytest.raises(FarmError, match="resume or end"),
                corpus_claims.Claims(tmp_path).locked(),
            ):
                pass
        finally:
            process.send_signal(signal.SIGKILL)
    assert f"process {process.pid} (suspended) holds the lock" in capsys.readouterr().err
