"""What a remote carries from night to night: the histories, and the removal of inputs."""

import json
import time
import zlib

import pytest

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.archive import local_corpus, merge, tombstones
from fuzzfarm.harness.corpora.archive.tests.test_archive import packs, pulled, pushed
from fuzzfarm.harness.corpora.tests.histories import entry, history_of, saturated
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.stocked import PARSE, everything, some, stock
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED


@pytest.fixture
def remote(tmp_path):
    first = open_home(tmp_path / "first")
    stock(first, PARSE, [b"kept", b"dropped"], redis=NEEDED)
    pushed(first, tmp_path / "remote")
    return tmp_path / "remote"


def machine(remote, name):
    home = open_home(remote.with_name(name))
    assert pulled(home, remote).whole
    return home


def inputs(home):
    return set(everything(home)[PARSE].values())


def drop(home, *contents, verdict=IDLE):
    for name in stock(home, PARSE, [*contents], redis=verdict):
        (local_corpus.folder(home, PARSE) / name).unlink()


def record(home, *runs):
    path = history_files.path_of(local_corpus.claims(home, PARSE) / "redis")
    history_files.update(path, history_of(*runs, job="parse"))


def test_a_redundant_input_leaves_and_no_other_machine_brings_it_back(remote):
    night, laptop = machine(remote, "night"), machine(remote, "laptop")
    drop(night, b"dropped")
    drop(night, b"kept", verdict=NEEDED)  # only `--prune` passes on a deletion by hand
    assert pushed(night, remote).removed == 1
    assert pushed(laptop, remote).sent == 0
    later = machine(remote, "later")
    assert inputs(later) == {b"kept"}
    merge.merge(later, laptop)
    assert pushed(later, remote).sent == 0


@pytest.mark.parametrize("way", ["pull", "merge"])
def test_an_input_that_was_redundant_here_returns_if_another_machine_needs_it(remote, way):
    old_branch = open_home(remote.with_name("old-branch"))
    drop(old_branch, b"dropped")
    if way == "merge":
        merge.merge(old_branch, machine(remote, "main"))
    else:
        pulled(old_branch, remote)
    assert pushed(old_branch, remote).removed == 0
    assert inputs(old_branch) == {b"kept", b"dropped"}


@pytest.mark.parametrize("is_first", [True, False])
def test_an_input_that_another_subject_needs_stays(remote, is_first):
    night, other = machine(remote, "night"), machine(remote, "other")
    drop(night, b"dropped")
    stock(other, PARSE, [b"dropped"], hiredis=NEEDED)
    for home in (other, night) if is_first else (night, other):
        pushed(home, remote)
    assert inputs(machine(remote, "later")) == {b"kept", b"dropped"}


def test_a_dropped_input_returns_if_a_later_search_needs_it(remote):
    night = machine(remote, "night")
    drop(night, b"dropped")
    pushed(night, remote)
    later = machine(remote, "later")
    drop(later, b"dropped", verdict=NEEDED)
    (name,) = local_corpus.read_indexes(later, PARSE)["redis"].keys() - everything(later)[PARSE]
    local_corpus.keep(local_corpus.folder(later, PARSE) / name, b"dropped", time.time() + 60)
    assert pushed(later, remote).sent == 1
    assert inputs(machine(remote, "last")) == {b"kept", b"dropped"}


@pytest.mark.integration
@pytest.mark.core
def test_tombstones_do_not_pile_up(remote, monkeypatch):
    monkeypatch.setattr(tombstones, "MOST", 10)
    for number in range(12):
        night = machine(remote, f"night-{number}")
        drop(night, *some(10, number - 1))
        stock(night, PARSE, some(10, number), redis=NEEDED)
        assert pushed(night, remote).there == 12
    verdicts = local_corpus.read_indexes(machine(remote, "last"), PARSE)["redis"]
    assert len(packs(remote)) <= 6
    assert len(verdicts) <= 12 + 5 * 10


def test_the_histories_of_two_machines_are_merged(remote):
    left, right = machine(remote, "left"), machine(remote, "right")
    record(left, entry(0), entry(1))
    record(right, entry(0), entry(2))
    pushed(right, remote)
    pushed(left, remote)
    (before,) = remote.glob("*.history")
    later = machine(remote, "later")
    merge.merge(left, right)
    for home in (later, left):
        assert history_files.read_all(home) == {"parse": saturated(job="parse")}
    pushed(later, remote)
    assert [*remote.glob("*.history")] == [before]


def test_a_damaged_history_is_replaced_and_a_later_format_is_left_alone(remote):
    totals = {"executions": 1, "active_s": 1, "edges": 1, "discoveries": []}
    outside = {"format": 1, "histories": [{"target": "..", "check": "..", "index": "a", **totals}]}
    (remote / f"{'0' * 64}.history").write_bytes(b"damaged")
    (remote / f"{'1' * 64}.history").write_bytes(zlib.compress(json.dumps(outside).encode()))
    (later := remote / f"{'2' * 64}.history").write_bytes(zlib.compress(b'{"format": 2}'))
    night = machine(remote, "night")
    assert not [*remote.parent.rglob(".*.history")]
    record(night, entry(0))
    pushed(night, remote)
    assert later.exists()
    assert len([*remote.glob("*.history")]) == 2
