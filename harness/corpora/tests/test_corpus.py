"""The corpus of one check: nothing is lost, nothing damaged is used."""

from __future__ import annotations

import hashlib
import os
import socket
import threading
from pathlib import Path

import pytest

from fuzzfarm.harness.corpora import corpus as module
from fuzzfarm.harness.corpora import corpus_claims as claims_module
from fuzzfarm.harness.corpora.corpus import Adopted, Corpus
from fuzzfarm.harness.corpora.corpus_claims import Claims
from fuzzfarm.harness.corpora.inbox import Inbox
from fuzzfarm.harness.tests.farm import PATIENCE_S
from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, IDLE, NEEDED, SPENT

GB = 1 << 30


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def sha1(data: bytes) -> str:
    return hashlib.sha1(data).hexdigest()


def corpus_at(root: Path, run: str = "run") -> Corpus:
    """Return one run's view of a corpus whose inputs have at most 100 bytes."""
    folder = root / "c" / "check"
    claims, inbox = Claims(root / "c" / ".claims"), Inbox(root / "c" / ".new", run)
    return Corpus(folder, claims, inbox, root / "aside", 100)


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Corpus:
    """Return an empty corpus with no limits on listing its folder or reading its files."""
    monkeypatch.setattr(module, "LISTING_SHARE", 1e9)
    monkeypatch.setattr(module, "FOREIGN_S", 60.0)
    made = corpus_at(tmp_path)
    made.prepare()
    return made


def fill(store: Corpus, inputs: list[bytes], *subjects: str) -> list[str]:
    """Add inputs as finds of the first subject while all the subjects run. Return their names."""
    for data in inputs:
        (store.inbox.box("worker", subjects[0]) / sha1(data)).write_bytes(data)
    store.adopt(subjects)
    return [sha256(data) for data in inputs]


def names(store: Corpus) -> set[str]:
    return {path.name for path in store.folder.iterdir()}


def aside(store: Corpus) -> Path:
    """Return the folder for damaged files."""
    return store.folder.parents[1] / "aside"


def everything(store: Corpus) -> list[bytes]:
    """Return the contents of all regular files, in the corpus or set aside."""
    found = [*store.folder.iterdir()]
    if aside(store).exists():
        found += aside(store).iterdir()
    return sorted(path.read_bytes() for path in found if path.is_file() and not path.is_symlink())


def test_new_files_get_their_sha256_names(store: Corpus) -> None:
    """This applies to libFuzzer's SHA-1 names and to a user's own names.

    Hidden files are ignored.
    """
    (store.folder / sha1(b"fuzzer")).write_bytes(b"fuzzer")
    (store.folder / "from a user.bin").write_bytes(b"user")
    (store.folder / "empty").write_bytes(b"")
    (store.folder / ".gitkeep").write_bytes(b"")
    adopted = store.adopt(["one", "two"])
    wanted = {(sha256(data), len(data)) for data in (b"fuzzer", b"user", b"")}
    assert set(adopted.kept) == wanted
    assert adopted.problems == ()
    assert names(store) == {name for name, _ in wanted} | {".gitkeep"}
    assert store.size() == 3
    for subject in ("one", "two"):
        assert store.claims.verdicts(subject) == {name: CLAIMED for name, _ in wanted}
    assert store.adopt(["one"]) == Adopted()


def test_the_same_content_twice_is_one_input(store: Corpus) -> None:
    for name in ("a", "b", sha1(b"same")):
        (store.folder / name).write_bytes(b"same")
    store.adopt(["one"])
    assert names(store) == {sha256(b"same")}


def test_a_damaged_input_is_set_aside_and_named(store: Corpus) -> None:
    """The content does not match its SHA-256 name. The message gives the old and the new path."""
    (store.folder / sha256(b"good")).write_bytes(b"good")
    (store.folder / sha256(b"was")).write_bytes(b"is")
    store.judge("mine", {}, damaged=[sha256(b"was")])
    (problem,) = store.adopt(["mine"], settled=True).problems
    assert str(store.folder / sha256(b"was")) in problem
    assert str(aside(store) / sha256(b"was")) in problem
    assert names(store) == {sha256(b"good")}
    assert (aside(store) / sha256(b"was")).read_bytes() == b"is"


def test_a_file_that_a_worker_read_too_early_is_no_damage(store: Corpus) -> None:
    """A user was still copying the file into the folder, under its SHA-256 name."""
    path = store.folder / sha256(b"whole")
    path.write_bytes(b"who")
    store.judge("mine", {}, damaged=[path.name])
    assert store.adopt(["mine"]).problems == ()
    path.write_bytes(b"whole")
    assert store.adopt(["mine"], settled=True).problems == ()
    assert path.read_bytes() == b"whole"


def test_a_file_that_is_set_aside_overwrites_no_other(store: Corpus) -> None:
    """Two damaged files of one name are both kept."""
    for content in (b"1", b"2", b"3"):
        (store.folder / sha256(b"was")).write_bytes(content)
        store.judge("mine", {}, damaged=[sha256(b"was")])
        assert len(store.adopt(["mine"], settled=True).problems) == 1
    assert everything(store) == [b"1", b"2", b"3"]


def test_a_file_being_written_is_waited_for(store: Corpus) -> None:
    """A file that does not match its SHA-1 name stays until it is old or has no writer."""
    path = store.folder / sha1(b"whole")
    path.write_bytes(b"who")
    assert store.adopt(["one"]) == Adopted()
    assert path.read_bytes() == b"who"
    path.write_bytes(b"whole")
    assert store.adopt(["one"]).kept == ((sha256(b"whole"), 5),)


@pytest.mark.parametrize("way", ["old", "settled", "prepare"])
def test_a_truncated_file_is_set_aside_once_settled(store: Corpus, way: str) -> None:
    """A worker that was killed while it wrote leaves no half input in the corpus."""
    path = store.folder / sha1(b"whole")
    path.write_bytes(b"who")
    if way == "old":
        then = path.stat().st_mtime - module.SETTLED_S - 1
        os.utime(path, (then, then))
    if way == "prepare":
        adopted = corpus_at(store.folder.parents[1], "later").prepare()
    else:
        adopted = store.adopt(["a"], settled=way == "settled")
    assert adopted.kept == ()
    assert "does not match the hash in its name" in adopted.problems[0]
    assert names(store) == set()
    assert everything(store) == [b"who"]


def test_an_unusable_file_is_set_aside_and_named(store: Corpus) -> None:
    """The cases are folders, broken links, pipes, sockets, and unreadable or huge files."""
    folder = store.folder
    (folder / "folder").mkdir()
    (folder / "folder" / "inside").write_bytes(b"kept")
    (folder / "dangling").symlink_to("nothing-there")
    (folder / "circle").symlink_to("circle")
    (folder / "unreadable").symlink_to("/proc/self/mem")
    os.mkfifo(folder / "pipe")
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(os.path.relpath(folder / "socket"))
    (folder / "huge").touch()
    os.truncate(folder / "huge", GB)
    (folder / "fine").write_bytes(b"fine")
    odd = {"folder", "dangling", "circle", "unreadable", "pipe", "socket", "huge"}
    adopted = store.prepare()
    assert adopted.kept == ((sha256(b"fine"), 4),)
    assert len(adopted.problems) == len(odd)
    for name in odd:
        assert sum(f"{folder / name}: " in problem for problem in adopted.problems) == 1
    assert names(store) == {sha256(b"fine")}
    assert {path.name for path in aside(store).iterdir()} == odd
    assert (aside(store) / "folder" / "inside").read_bytes() == b"kept"


def test_a_file_that_cannot_be_set_aside_is_still_reported(store: Corpus) -> None:
    """A failure to move the file does not end the run."""
    aside(store).mkdir()
    (store.folder / "folder").mkdir()
    (store.folder / ("x" * 255)).mkdir()
    (aside(store) / ("x" * 255)).mkdir()  # the next name would exceed the length limit
    problems = store.adopt(["one"]).problems
    assert len(problems) == 2
    assert sum("could not be moved aside" in problem for problem in problems) == 1


def test_a_workers_find_is_needed_by_its_subject_and_claimed_for_others(
    store: Corpus,
) -> None:
    """Finding an input counts as measuring it. The worker's own folder is emptied."""
    (name,) = fill(store, [b"found"], "finder", "other")
    assert store.claims.verdicts("finder") == {name: NEEDED}
    assert store.claims.verdicts("other") == {name: CLAIMED}
    assert names(store) == {name}
    assert [*store.inbox.found()] == []


def test_only_what_no_subject_wants_is_removed(store: Corpus) -> None:
    """An input stays while another subject needs it or has claimed it but not yet measured it."""
    alone, shared = fill(store, [b"alone"], "mine") + fill(store, [b"shared"], "mine", "other")
    store.judge("mine", {alone: IDLE, shared: IDLE})
    assert names(store) == {shared}
    store.judge("other", {shared: NEEDED})
    store.judge("mine", {shared: IDLE})
    assert names(store) == {shared}
    store.judge("other", {shared: IDLE})
    assert names(store) == set()
    assert (store.removed, store.size()) == (2, 0)


def test_an_input_stays_until_each_running_subject_has_measured_it(tmp_path: Path) -> None:
    """The subject has no claim yet, but it may need the input."""
    store = corpus_at(tmp_path)
    store.folder.mkdir(parents=True)
    name = sha256(b"early")
    (store.folder / name).write_bytes(b"early")
    store.prepare(["mine", "other"])
    store.judge("mine", {name: IDLE})
    assert names(store) == {name}
    store.judge("other", {name: IDLE})
    assert names(store) == set()


@pytest.mark.parametrize("earlier", [NEEDED, SPENT])
def test_one_verdict_does_not_remove_what_an_earlier_run_needed(
    store: Corpus, tmp_path: Path, earlier: str
) -> None:
    (name,) = fill(store, [b"old"], "mine")
    store.judge("mine", {name: earlier})
    later = corpus_at(tmp_path, "later")
    later.prepare(["mine"])
    fill(later, [b"old"], "mine")  # finding it again does not make it this run's
    later.judge("mine", {name: NEEDED})
    later.judge("mine", {name: IDLE})
    assert (names(later), later.claims.verdicts("mine")) == ({name}, {name: NEEDED})
    later.judge("mine", {name: IDLE}, may_leave=lambda _: True)
    assert names(later) == set()


def test_a_needed_input_outlasts_a_lower_size_limit(store: Corpus) -> None:
    name = sha256(bytes(101))
    (store.folder / name).write_bytes(bytes(101))
    store.claims.write("mine", {name: NEEDED})
    store.prepare(["mine"])
    store.judge("mine", {}, damaged=[name])
    assert store.adopt(["mine"], settled=True).problems == ()
    assert names(store) == {name}


def test_a_failing_input_stays(store: Corpus) -> None:
    """The input is not run again, and subjects that gain no coverage from it do not remove it."""
    (name,) = fill(store, [b"fails"], "mine")
    store.judge("mine", {name: SPENT})
    store.judge("other", {name: IDLE})
    assert names(store) == {name}


def test_verdicts_on_missing_or_invalid_names_are_harmless(store: Corpus) -> None:
    """The names belong to deleted inputs, or are not hashes."""
    (name,) = fill(store, [b"one"], "mine")
    outside = store.folder.parent / "outside"
    outside.write_bytes(b"")
    store.judge("mine", dict.fromkeys([name, sha256(b"gone"), "../outside", sha1(b"x")], IDLE))
    assert names(store) == set()
    assert outside.exists()


def test_claims_in_the_old_format_protect_inputs(tmp_path: Path) -> None:
    """Old claims are names without a verdict, and their count is stored separately."""
    claims = tmp_path / "c" / ".claims"
    claims.mkdir(parents=True)
    (tmp_path / "c" / "check").mkdir()
    for data in (b"theirs", b"mine"):
        (tmp_path / "c" / "check" / sha256(data)).write_bytes(data)
    (claims / "other").write_text(sha256(b"theirs") + "\n")
    (claims / "other.needed").write_text("1")
    store = corpus_at(tmp_path)
    assert store.prepare(["mine"]) == Adopted()
    assert store.size() == 2
    store.judge("mine", {sha256(b"theirs"): IDLE, sha256(b"mine"): IDLE})
    assert names(store) == {sha256(b"theirs")}
    assert [path.name for path in claims.iterdir() if path.name != "mine"] == ["other"]


def test_inputs_that_a_killed_run_left_are_adopted(store: Corpus, tmp_path: Path) -> None:
    """Truncated inputs are set aside.

    Copies staged for libFuzzer are removed with their folders.
    """
    box = store.inbox.box("worker", "mine")
    (box / sha1(b"left")).write_bytes(b"left")
    (box / sha1(b"whole")).write_bytes(b"who")
    (box / sha256(b"copy")).write_bytes(b"copy")
    later = corpus_at(tmp_path, "later")
    assert later.prepare(["mine"]) == Adopted(), "the first run goes on"
    assert (box / sha1(b"left")).exists()
    os.close(store.inbox._lock)  # as the kernel does when a process ends
    last = corpus_at(tmp_path, "last")
    adopted = last.prepare(["mine"])
    assert adopted.kept == ((sha256(b"left"), 4),)
    assert "does not match the hash in its name" in adopted.problems[0]
    assert everything(last) == [b"left", b"who"]
    assert not box.exists()


def test_inputs_that_are_added_from_outside_are_claimed(store: Corpus) -> None:
    """Another run or a user added correctly named inputs. The workers are notified of them."""
    (store.folder / sha256(b"new")).write_bytes(b"new")
    assert store.adopt(["mine"]) == Adopted()
    assert store.claims.verdicts("mine") == {sha256(b"new"): CLAIMED}
    assert store.size() == 1


def test_a_folder_that_did_not_change_is_not_listed(
    store: Corpus, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A folder that is slow to list is listed rarely, so that its size does not slow the run."""
    fill(store, [b"one"], "mine")
    listed = 0

    listdir = os.listdir

    def counted(folder: Path) -> list[str]:
        nonlocal listed
        listed += 1
        return listdir(folder)

    monkeypatch.setattr(os, "listdir", counted)
    os.utime(store.folder, (1, 1))
    for _ in range(3):
        store.adopt(["mine"])
    assert listed == 1
    monkeypatch.setattr(module, "LISTING_SHARE", 1e-9)
    for number in range(3):
        (store.folder / sha256(b"%d" % number)).write_bytes(b"%d" % number)
        store.adopt(["mine"])
    assert listed == 2


def test_an_index_with_outdated_lines_is_rewritten(
    store: Corpus, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The last verdict on each existing input is kept, and other runs can keep reading."""
    monkeypatch.setattr(claims_module, "FEW_LINES", 10)
    kept, gone = fill(store, [b"kept", b"gone"], "mine")
    for _ in range(10):
        store.judge("mine", {kept: NEEDED, gone: IDLE})
    later = corpus_at(tmp_path, "later")
    later.prepare(["mine"])
    assert store.claims.path("mine").read_text() == f"{kept} {NEEDED}\n"
    assert store.claims.verdicts("mine") == {kept: NEEDED}


@pytest.mark.integration
def test_two_runs_may_adopt_at_once(store: Corpus, tmp_path: Path) -> None:
    """Each new input goes to one of the runs. Nothing is lost, and no problem is reported."""
    inputs = [str(number).encode() for number in range(600)]
    for data in inputs:
        (store.folder / sha1(data)).write_bytes(data)
    start = threading.Barrier(2)
    adopted: list[Adopted] = []

    def adopt(run: str) -> None:
        corpus = corpus_at(tmp_path, run)
        start.wait(PATIENCE_S)
        adopted.append(corpus.prepare([run]))

    threads = [threading.Thread(target=adopt, args=(run,)) for run in ("one", "two")]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(PATIENCE_S)
    assert len(adopted) == 2
    kept = [name for one in adopted for name, _ in one.kept]
    assert sorted(kept) == sorted(map(sha256, inputs))
    assert [one.problems for one in adopted] == [(), ()]
    assert everything(store) == sorted(inputs)
