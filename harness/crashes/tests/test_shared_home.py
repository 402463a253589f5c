"""Runs and gates that share a state directory never disturb each other's folders."""

import contextlib
import itertools
import os
import shutil

import pytest

from fuzzfarm.harness.corpora import inbox
from fuzzfarm.harness.crashes import store, store_lock
from fuzzfarm.harness.revisions.gate import state
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.between import cut_in
from fuzzfarm.targets.support.errors import FarmError


def sweep(folder, run="sweeper"):
    """Return what a starting run collects from killed runs."""
    other = inbox.Inbox(folder, run)
    other.open()
    left = [*other.left()]
    other.close()
    return left


def is_held(one, folder):
    """Return whether the files of a run's worker are reserved for that run."""
    found = one.box("worker", "mine") / "found"
    found.write_bytes(b"")
    return sweep(folder, "later") == [] and [*one.found()] == [(found, "mine")]


def at_each_line(race, tmp_path):
    """Run the race in a new folder for each line, until it reports that no lines are left."""
    lines = next(line for line in itertools.count() if not race(line, tmp_path / str(line)))
    assert lines > 3


def test_a_run_that_begins_is_not_taken_for_a_killed_one(tmp_path):
    def race(line, folder):
        one = inbox.Inbox(folder, "one")
        reached = cut_in(inbox, line, one.open, lambda: sweep(folder))
        assert is_held(one, folder), line
        one.close()
        return reached

    at_each_line(race, tmp_path)


def test_a_run_may_end_and_begin_during_a_sweep(tmp_path):
    def race(line, folder):
        one, other = inbox.Inbox(folder, "one"), inbox.Inbox(folder, "other")
        one.open()
        other.open()

        def again():
            one.close()
            one.open()

        reached = cut_in(inbox, line, lambda: [*other.left()], again)
        assert is_held(one, folder), line
        one.close()
        other.close()
        return reached

    at_each_line(race, tmp_path)


def test_without_locks_a_run_may_end_during_a_sweep(tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError("no locks available")

    monkeypatch.setattr(inbox.fcntl, "flock", refuse)

    def race(line, folder):
        one, other = inbox.Inbox(folder, "one"), inbox.Inbox(folder, "other")
        one.open()
        one.box("worker", "mine")
        left = []
        reached = cut_in(inbox, line, lambda: left.extend(other.left()), one.close)
        assert left == []
        one.close()
        return reached

    at_each_line(race, tmp_path)


@pytest.mark.integration
def test_a_second_gate_is_rejected_and_does_not_disturb_the_first(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: None)  # a hundred homes, maybe on a busy disk
    refused = []

    def race(line, folder):
        home = open_home(folder)
        (home.crashes / "known").write_bytes(b"")

        def first():
            with state.working_home(home) as own:
                assert (own.crashes / "known").exists()

        def second():
            try:
                first()
            except FarmError as error:
                refused.append(str(error))

        return cut_in(state, line, first, second)

    at_each_line(race, tmp_path)
    assert refused
    assert all(line.startswith("another fuzz gate is using") for line in refused)


def test_a_gate_whose_folder_cannot_be_made_gives_the_reason(tmp_path):
    home = open_home(tmp_path)
    (home.root / state.FOLDER).write_bytes(b"")
    with pytest.raises(FarmError, match="cannot be written"), state.working_home(home):
        pass


def test_no_crash_changes_while_a_gate_copies_them(tmp_path, monkeypatch):
    home = open_home(tmp_path)
    store.bring_up_to_date(home)
    monkeypatch.setattr(store_lock, "TIMEOUT_S", 0)
    copy, written = shutil.copytree, []

    def copy_beside_a_writer(*places):
        written.append(False)
        with contextlib.suppress(FarmError):
            store.bring_up_to_date(home)
            written[-1] = True
        copy(*places)

    monkeypatch.setattr(shutil, "copytree", copy_beside_a_writer)
    with state.working_home(home):
        assert written == [False]
