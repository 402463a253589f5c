"""A remote never looks empty while another machine pushes."""

import contextlib
import itertools
import os

import pytest

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.archive.errors import GoneError
from fuzzfarm.harness.corpora.archive.listing import stable_listing
from fuzzfarm.harness.corpora.archive.remote import Folder
from fuzzfarm.harness.corpora.archive.tests import test_nights
from fuzzfarm.harness.corpora.archive.tests.test_archive import pulled, pushed
from fuzzfarm.harness.corpora.archive.tests.test_nights import drop, inputs, machine, record
from fuzzfarm.harness.corpora.tests.histories import entry
from fuzzfarm.harness.support.home import open_home

remote = test_nights.remote


@pytest.mark.parametrize("lists_old_files", [True, False])
def test_a_push_replaces_every_file_during_a_listing(remote, monkeypatch, lists_old_files):
    writer, reader = machine(remote, "writer"), open_home(remote.with_name("reader"))
    record(writer, entry(0))
    pushed(writer, remote)
    record(writer, entry(0), entry(1))
    drop(writer, b"dropped")
    scandir = os.scandir

    def interrupted(path):
        monkeypatch.setattr(os, "scandir", scandir)
        old = list(scandir(path))
        pushed(writer, remote)
        return contextlib.nullcontext(old if lists_old_files else [])

    monkeypatch.setattr(os, "scandir", interrupted)
    assert pulled(reader, remote).whole
    assert inputs(reader) == {b"kept"}
    assert len(history_files.read_all(reader)["parse"].runs) == 2


def test_a_push_finds_the_replacement_of_a_pack(remote, monkeypatch):
    writer, laptop = machine(remote, "writer"), machine(remote, "laptop")
    drop(writer, b"dropped")
    read = Folder.read

    def interrupted(folder, name):
        monkeypatch.setattr(Folder, "read", read)
        pushed(writer, remote)
        return read(folder, name)

    monkeypatch.setattr(Folder, "read", interrupted)
    assert pushed(laptop, remote).sent == 0


def test_a_remote_that_never_rests_is_not_empty():
    listings = itertools.cycle([{"pack": 1}, {"other": None}])
    assert stable_listing(lambda: next(listings)) == {"pack": 1}


def test_a_pull_that_gets_no_pack_is_not_complete(remote, monkeypatch):
    def gone(folder, name):
        raise GoneError(name)

    monkeypatch.setattr(Folder, "read", gone)
    assert "pull again" in pulled(open_home(remote.with_name("reader")), remote).problems[0]
