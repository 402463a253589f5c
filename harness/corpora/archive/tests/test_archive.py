"""Pushing a corpus to a folder and pulling it back.

Nothing is lost, damaged data is rejected, and missing inputs are reported.
"""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import random
import shutil
import sys
import tracemalloc
import zlib

import pytest

from fuzzfarm.harness.commands import fuzz
from fuzzfarm.harness.corpora.archive import imported_packs, local_corpus, pack, pull
from fuzzfarm.harness.corpora.archive.push import MOST_SMALL, Push, Pushed
from fuzzfarm.harness.corpora.archive.remote import Folder
from fuzzfarm.harness.corpora.archive.remote_contents import PACK, TALLY
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests.stocked import PARSE, TOTAL, everything, race, sha256, some, stock
from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, IDLE, NEEDED, SPENT

ROUNDS = 100


@pytest.fixture
def home(tmp_path: pathlib.Path) -> Home:
    return open_home(tmp_path / "home")


@pytest.fixture
def place(tmp_path: pathlib.Path) -> pathlib.Path:
    return tmp_path / "place"


def pushed(home: Home, place: pathlib.Path, *, prune: bool = False) -> Pushed:
    return Push(home, Folder(place), prune=prune).run()


def pulled(home: Home, *places: pathlib.Path) -> pull.Pulled:
    return pull.pull(home, [Folder(place) for place in places], lambda _: None)


def packs(place: pathlib.Path) -> list[pathlib.Path]:
    return sorted(place.glob(f"*{PACK}"))


def test_inputs_are_restored_with_their_measurements(home: Home, place: pathlib.Path) -> None:
    """This covers inputs (even an empty one), their timestamps and every corpus index."""
    names = stock(home, PARSE, [b"", *some(50, 1)], redis=NEEDED, hiredis=IDLE)
    stock(home, TOTAL, some(30, 2), reference=SPENT)
    stock(home, TOTAL, some(3, 3), reference=CLAIMED)
    os.utime(local_corpus.folder(home, PARSE) / names[0], (1e9, 1e9))
    assert pushed(home, place) == Pushed(there=84, sent=84, removed=0, left_out=0, problems=())
    other = open_home(place.parent / "other")
    came = pulled(other, place)
    assert (came.expected, came.restored, came.new, came.whole) == (84, 84, 84, True)
    assert everything(other) == everything(home)
    for key in (PARSE, TOTAL):
        assert local_corpus.read_indexes(other, key) == local_corpus.read_indexes(home, key)
    assert local_corpus.files(other, PARSE)[names[0]].time_s == 1e9


def test_an_older_state_directory_can_be_pushed_and_pulled(home: Home, place: pathlib.Path) -> None:
    """Old corpus indexes hold only input names, and their counts are stored separately."""
    (name,) = stock(home, PARSE, [b"old"])
    (local_corpus.claims(home, PARSE) / "redis").write_text(f"{name}\n", encoding="ascii")
    (local_corpus.claims(home, PARSE) / "redis.needed").write_text("1", encoding="ascii")
    pushed(home, place)
    other = open_home(place.parent / "other")
    assert pulled(other, place).whole
    assert local_corpus.read_indexes(other, PARSE) == {"redis": {name: CLAIMED}}


def test_stored_data_is_not_sent_again(home: Home, place: pathlib.Path) -> None:
    """A second push writes nothing.

    A later push sends only changes, even if that is one verdict.
    """
    stock(home, PARSE, some(20, 1), redis=CLAIMED)
    pushed(home, place)
    before = sorted(place.iterdir())
    assert pushed(home, place).sent == 0
    assert sorted(place.iterdir()) == before
    stock(home, PARSE, some(20, 1), redis=NEEDED)
    assert pushed(home, place).sent == 0
    (new,) = set(packs(place)) - set(before)
    assert new.stat().st_size < 1000
    other = open_home(place.parent / "other")
    pulled(other, place)
    assert set(local_corpus.read_indexes(other, PARSE)["redis"].values()) == {NEEDED}


def test_a_pull_keeps_local_verdicts_and_does_not_restore_removed_inputs(
    home: Home, place: pathlib.Path
) -> None:
    names = stock(home, PARSE, some(10, 1), redis=NEEDED)
    pushed(home, place)
    stock(home, PARSE, some(10, 1), redis=IDLE)
    (local_corpus.folder(home, PARSE) / names[0]).unlink()
    came = pulled(home, place)
    assert came.whole
    assert came.new == 0
    assert set(local_corpus.read_indexes(home, PARSE)["redis"].values()) == {IDLE}
    assert names[0] not in local_corpus.files(home, PARSE)


def test_prune_removes_what_this_home_removed_and_nothing_else(
    home: Home, place: pathlib.Path
) -> None:
    """Inputs that another machine has pushed since stay. The smaller corpus is no error."""
    names = stock(home, PARSE, some(10, 1), redis=NEEDED)
    pushed(home, place)
    other = open_home(place.parent / "other")
    stock(other, PARSE, some(5, 2), redis=NEEDED)
    pushed(other, place)
    for name in names[:6]:
        (local_corpus.folder(home, PARSE) / name).unlink()
    assert pushed(home, place).there == 15
    assert pushed(home, place, prune=True) == Pushed(9, 0, 6, 0, ())
    new = open_home(place.parent / "new")
    assert pulled(new, place).whole
    assert everything(new)[PARSE].keys() == {*names[6:], *map(sha256, some(5, 2))}
    (local_corpus.folder(home, PARSE) / names[6]).unlink()
    command = ["corpus", "push", str(place), "--prune", "--home", str(home.root)]
    assert exit_status.run(fuzz, command) == 0
    assert pushed(home, place).there == 8


def test_packs_are_merged(home: Home, place: pathlib.Path) -> None:
    """Each push adds a pack, and reading a remote takes one request per pack."""
    for number in range(3 * MOST_SMALL):
        stock(home, PARSE, some(3, number), redis=NEEDED)
        pushed(home, place)
        assert len(packs(place)) <= MOST_SMALL + 1
        assert len(list(place.glob(f"*{TALLY}"))) == 1
    other = open_home(place.parent / "other")
    assert pulled(other, place).restored == 9 * MOST_SMALL
    assert everything(other) == everything(home)


@pytest.mark.nightly
def test_two_writers_at_once_lose_nothing(tmp_path: pathlib.Path, place: pathlib.Path) -> None:
    """Two processes push a hundred times each, and packs are merged while a third process reads."""
    race(str(place), tmp_path, ROUNDS)


def damage(path: pathlib.Path, way: str) -> None:
    data = path.read_bytes()
    match way:
        case "cut off":
            data = data[: len(data) * 2 // 3]
        case "altered":
            at = len(data) * 2 // 3
            data = data[:at] + bytes([data[at] ^ 0x55]) + data[at + 1 :]
        case "empty":
            data = b""
        case "of a later version":
            data = pack.HEAD.pack(pack.MARK, 2, 7) + data[pack.HEAD.size :]
    path.write_bytes(data)


@pytest.mark.parametrize("way", ["cut off", "altered", "empty", "of a later version"])
def test_a_damaged_pack_is_named_and_the_rest_restored(
    home: Home, place: pathlib.Path, capsys: pytest.CaptureFixture[str], way: str
) -> None:
    """The pull prints one line and exits with code 4. The next push repairs the remote."""
    stock(home, PARSE, some(100, 1), redis=NEEDED)
    pushed(home, place)
    (first,) = packs(place)
    stock(home, TOTAL, some(20, 2), redis=NEEDED)
    pushed(home, place)
    damage(first, way)
    damaged = first.read_bytes()
    new = open_home(place.parent / "new")
    code = exit_status.run(fuzz, ["corpus", "pull", str(place), "--home", str(new.root), "--json"])
    printed = capsys.readouterr()
    record = json.loads(printed.out)
    assert code == record["exit_code"] == exit_status.SHRUNK == 4
    assert [line for line in printed.err.splitlines() if first.name[:12] in line] == record[
        "problems"
    ]
    assert f"only {record['restored']} of {record['expected']} inputs were restored" in printed.err
    assert record["expected"] == 120
    assert 20 <= record["restored"] < 120
    assert record["restored"] + record["lost"] + record["shrunk"] == 120
    assert everything(new)[TOTAL] == everything(home)[TOTAL]
    assert everything(new).get(PARSE, {}).items() <= everything(home)[PARSE].items()
    pushed(new, place)
    assert pulled(open_home(place.parent / "later"), place).whole == (way != "of a later version")
    assert first.exists() == (way == "of a later version")
    (kept,) = place.glob(f"{first.name}*")
    assert kept.read_bytes() == damaged


def test_a_pack_that_is_whole_again_stays(home: Home, place: pathlib.Path) -> None:
    stock(home, PARSE, some(10, 1), redis=NEEDED)
    pushed(home, place)
    (only,) = packs(place)
    whole = only.read_bytes()
    only.write_bytes(whole[:40])
    night = open_home(place.parent / "night")
    assert not pulled(night, place).whole
    only.write_bytes(whole)
    assert pushed(night, place, prune=True) == Pushed(10, 0, 0, 0, ())
    assert pulled(night, place).new == 10
    assert imported_packs.read(night) == {only.stem: True}


def test_prune_does_not_pass_on_the_loss_of_the_local_corpus(
    home: Home, place: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    stock(home, PARSE, some(10, 1), redis=NEEDED)
    pushed(home, place)
    shutil.rmtree(local_corpus.folder(home, PARSE))
    options = [str(place), "--home", str(home.root)]
    assert exit_status.run(fuzz, ["corpus", "push", "--prune", *options]) == 2
    assert "would empty the remote" in capsys.readouterr().err
    assert pulled(home, place).new == 10


def test_an_emptied_remote_is_reported(home: Home, place: pathlib.Path) -> None:
    stock(home, PARSE, some(10, 1), redis=NEEDED)
    pushed(home, place)
    pushed(home, spare := place.with_name("spare"))
    shutil.rmtree(local_corpus.folder(home, PARSE))
    assert pushed(home, place, prune=True).there == 0
    command = ["corpus", "pull", "--home", str(home.root), str(place)]
    assert exit_status.run(fuzz, command) == 4
    assert exit_status.run(fuzz, [*command, "--first"]) == 0
    assert exit_status.run(fuzz, [*command, str(spare)]) == 0
    assert len(everything(home)[PARSE]) == 10


def hostile(**changes: object) -> bytes:
    """Return a pack of one input whose index has been tampered with."""
    record: dict[str, object] = {
        "target": "resp",
        "check": "parse",
        "names": [sha256(b"data")],
        "sizes": [4],
        "times": [0],
        "verdicts": {"redis": "+"},
    }
    index = zlib.compress(json.dumps({"corpora": [record | changes]}).encode())
    return pack.HEAD.pack(pack.MARK, 1, len(index)) + index + zlib.compress(b"data")


@pytest.mark.parametrize(
    "changes",
    [
        {"target": ".."},
        {"check": "../../x"},
        {"check": "/x"},
        {"names": ["../" + sha256(b"data")[3:]]},
        {"names": [sha256(b"other")]},
        {"sizes": [1 << 40]},
        {"sizes": [4, 4]},
        {"sizes": ["4"]},
        {"times": [-1]},
        {"verdicts": {"../x": "+"}},
        {"verdicts": {".x": "+"}},
        {"verdicts": {"redis": "++"}},
        {"verdicts": {"redis": "\n"}},
        {"names": None},
    ],
    ids=str,
)
def test_nothing_is_written_outside_of_the_corpus(
    home: Home, place: pathlib.Path, changes: dict[str, object]
) -> None:
    """A pack's names, sizes and corpus indexes are validated before they are used."""
    place.mkdir()
    data = hostile(**changes)
    (place / f"{sha256(data)}{PACK}").write_bytes(data)
    before = sorted(place.parent.rglob("*"))
    came = pulled(home, place)
    assert (came.new, came.whole, len(came.problems)) == (0, False, 1)
    new = set(place.parent.rglob("*")) - set(before)
    assert new == {home.root / "corpus", home.root / "corpus" / ".packs"}


def test_a_valid_handmade_pack_is_accepted(home: Home, place: pathlib.Path) -> None:
    """This is the control for the tampered packs. Unknown fields are allowed."""
    place.mkdir()
    data = hostile(later="field")
    (place / f"{sha256(data)}{PACK}").write_bytes(data)
    assert pulled(home, place).whole
    assert everything(home) == {PARSE: {sha256(b"data"): b"data"}}


@pytest.mark.integration
@pytest.mark.core
def test_a_pack_that_grows_when_unpacked_is_rejected(home: Home, place: pathlib.Path) -> None:
    """A small object can expand to gigabytes, so decompression stops at the index size limit."""
    place.mkdir()
    index = zlib.compress(b" " * (pack.INDEX_BYTES + 1))
    data = pack.HEAD.pack(pack.MARK, 1, len(index)) + index
    (place / f"{sha256(data)}{PACK}").write_bytes(data)
    assert "too large" in pulled(home, place).problems[0]


@pytest.mark.parametrize("loss", ["vanished", "emptied", "shrunk"])
def test_a_corpus_that_is_not_restored_is_reported(
    home: Home, place: pathlib.Path, capsys: pytest.CaptureFixture[str], loss: str
) -> None:
    """The pull exits with code 4 and prints the counts. A spare copy is used and named."""
    stock(home, PARSE, some(10, 1), redis=NEEDED)
    pushed(home, place)
    spare = place.parent / "spare"
    pushed(home, spare)
    for path in place.iterdir():
        if loss != "shrunk" or path.suffix != TALLY:
            path.unlink()
    if loss == "vanished":
        place.rmdir()
    options = ["--home", str(place.parent / "new")]
    assert exit_status.run(fuzz, ["corpus", "pull", str(place), *options]) == 4
    alarm = capsys.readouterr().err.splitlines()[-1]
    assert ("only 0 of 10 inputs were restored" in alarm) == (loss == "shrunk")
    assert exit_status.run(fuzz, ["corpus", "pull", str(place), *options, "--first"]) == (
        4 if loss == "shrunk" else 0
    )
    capsys.readouterr()
    assert exit_status.run(fuzz, ["corpus", "pull", str(place), str(spare), *options]) == 0
    assert capsys.readouterr().out == f"{spare}: restored 10 inputs, 10 of them new\n"


def test_a_damaged_input_is_not_pushed(home: Home, place: pathlib.Path) -> None:
    """The input is counted and left for the next run, which sets it aside."""
    name, *_ = stock(home, PARSE, some(10, 1), redis=NEEDED)
    (local_corpus.folder(home, PARSE) / name).write_bytes(b"other")
    done = pushed(home, place)
    assert (done.there, done.left_out) == (9, 1)


def test_a_pack_is_closed_before_it_is_too_large(
    home: Home, place: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Memory is bounded by a pack, however large the corpus is."""
    monkeypatch.setattr(pack, "PACK_BYTES", 1000)
    stock(home, PARSE, some(100, 1), redis=NEEDED)
    pushed(home, place)
    total = sum(map(len, some(100, 1)))
    assert total / 1200 < len(packs(place)) < total / 900
    assert imported_packs.read(home).keys() == {
        path.name.removesuffix(PACK) for path in packs(place)
    }


@pytest.mark.integration
@pytest.mark.core
def test_memory_does_not_grow_with_the_corpus(
    home: Home, place: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Both push and pull use a few packs' worth of memory for a corpus of forty packs."""
    monkeypatch.setattr(pack, "PACK_BYTES", 1 << 19)
    rng = random.Random(1)
    stock(home, PARSE, [rng.randbytes(100_000) for _ in range(200)])
    for work in (lambda: pushed(home, place), lambda: pulled(open_home(place / "new"), place)):
        tracemalloc.start()
        try:
            work()
            _, peak_bytes = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
        assert peak_bytes < 8 * pack.PACK_BYTES
    assert len(packs(place)) > 30


def test_a_missing_package_is_named(
    home: Home, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Only buckets need the package.

    One line explains how to install it, and the exit code is 3.
    """
    monkeypatch.setitem(sys.modules, "obstore", None)
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "any")
    assert exit_status.run(fuzz, ["corpus", "push", "s3://bucket", "--home", str(home.root)]) == 3
    (line,) = capsys.readouterr().err.splitlines()
    assert "pip install" in line
    assert "[s3]" in line


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["pull", "gs://bucket/x"], "a corpus remote must be a folder or s3://BUCKET/PREFIX"),
        (["pull", ""], "a corpus remote must be a folder"),
        (["pull", "s3://"], "has no bucket name"),
        (["push", "s3://bucket/x"], "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"),
        (["pull", "{home}"], "is a state directory, not a corpus remote: use `fuzz corpus merge"),
        (["push", "/proc/x"], "No such file or directory"),
    ],
    ids=str,
)
def test_an_invalid_remote_is_reported_in_one_line(
    home: Home,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    arguments: list[str],
    expected: str,
) -> None:
    """The exit code is 2, and no request is made."""
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.delenv(name, raising=False)
    stock(home, PARSE, some(1, 1))
    given = [word.replace("{home}", str(home.root)) for word in arguments]
    assert exit_status.run(fuzz, ["corpus", *given, "--home", str(home.root)]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert expected in line


def test_a_pull_reports_all_its_figures() -> None:
    """The GitHub action passes these figures on."""
    fields = {field.name for field in dataclasses.fields(pull.Pulled)}
    assert {"restored", "new", "lost", "shrunk"} <= fields
