"""The crash store."""

import dataclasses
import json
import multiprocessing
import os
from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes import store_lock
from fuzzfarm.harness.crashes.crash import Bisection, Crash, Issue, Occurrence, merge, of
from fuzzfarm.harness.crashes.store import DamagedCrash, Trial, absorb, change, load, record, tried
from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure, Frame
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.targets.support.errors import FarmError


def seen(data: bytes = b"abc", function: str = "parse", **changes: object) -> Occurrence:
    """Return an occurrence of a ValueError in a function of the subject."""
    failure = Failure(
        "exception",
        "ValueError",
        f"bad {data!r} \udc80",
        frames=(Frame("subject", function, 3),),
        text=f"Traceback …\nValueError: bad {data!r}\n",
    )
    occurrence = Occurrence(
        target="resp",
        check="parse",
        subject="redis-py",
        package="redis",
        subject_version="8.1.0",
        failure=failure,
        own=("subject",),
        data=data,
        run="run-1",
        time_s=100.0,
    )
    return dataclasses.replace(occurrence, **changes)  # type: ignore[arg-type]


@pytest.fixture
def home(tmp_path: Path) -> Home:
    """Return an empty state directory."""
    return open_home(tmp_path)


def test_an_occurrence_is_stored_and_read_back(home: Home) -> None:
    """The crash is read back byte for byte, with its replay command."""
    crash, is_new = record(home, seen(b"\x00\xff"))
    assert is_new
    assert crash == load(home, crash.id) == of(seen(b"\x00\xff"))
    folder = home.crash(crash.id)
    assert (folder / "input").read_bytes() == b"\x00\xff"
    assert "Traceback" in (folder / "trace.txt").read_text()
    assert crash.example.selection == "resp:parse@redis-py==8.1.0"
    assert crash.replay == f"fuzz replay {crash.id}"
    assert {"crash.json", "input", "trace.txt"} == {path.name for path in folder.iterdir()}


def test_the_farms_own_subjects_have_no_version() -> None:
    """A reference is selected by its name alone."""
    own = of(seen(subject="reference", package="reference", subject_version=None))
    assert own.example.selection == "resp:parse@reference"
    assert own.runs["run-1"].versions == ()


def test_the_smallest_input_is_kept(home: Home) -> None:
    """Inputs are ordered by length, then by content. Counts add up within and across runs."""
    first, _ = record(home, seen(b"bbbb", count=5))
    record(home, seen(b"aaaaaa", check="stream", time_s=200.0))
    record(home, seen(b"bb", run="run-2", time_s=50.0))
    crash, is_new = record(home, seen(b"ab"))
    assert not is_new
    assert crash == load(home, first.id)
    assert crash.data == b"ab"
    assert "b'ab'" in crash.title
    assert (crash.count, crash.first_s, crash.last_s) == (8, 50.0, 200.0)
    assert {run: one.count for run, one in crash.runs.items()} == {"run-1": 7, "run-2": 1}
    assert crash.checks == ("parse", "stream")


def test_a_reproduction_attempt_is_recorded(home: Home) -> None:
    """A confirmed input is kept until a smaller one has been replayed too."""
    crash, _ = record(home, seen(b"long"))
    trial = Trial("8.1.0", 101.0, 3, 3)
    confirmed = change(home, crash.id, lambda known: tried(known, trial))
    assert (confirmed.state, confirmed.reproduced) == ("confirmed", "3/3")
    untried, _ = record(home, seen(b"s"))
    assert (untried.data, untried.state, untried.reproduced) == (b"long", "confirmed", "3/3")
    smaller, _ = record(home, seen(b"s", failed=2, tries=2, time_s=102.0))
    assert (smaller.data, smaller.state) == (b"s", "confirmed")
    unsure = change(home, crash.id, lambda known: tried(known, Trial("8.1.0", 103.0, 1, 3)))
    assert (unsure.state, unsure.reproduced) == ("flaky", "1/3")
    assert unsure == load(home, crash.id)
    with pytest.raises(FarmError, match="not stored"):
        change(home, "crash-000000000000", lambda known: known)


def test_a_crash_from_another_state_directory_is_imported(home: Home) -> None:
    """The result is the same as if all occurrences were local, even when the import is repeated."""
    mine, _ = record(home, seen(b"long", failed=1, tries=1))
    theirs = of(seen(b"s", run="run-2", failed=1, tries=1))
    for new in (False, False):
        assert absorb(home, theirs) == (merge(mine, theirs), new)
    assert absorb(home, of(seen(function="other")))[1]
    assert len(list(crashes.crashes(home))) == 2


def test_a_renamed_crash_merges_with_the_known_one(home: Home) -> None:
    """One folder remains, with the facts of both crashes. The old ID still works."""
    a, _ = record(home, seen(b"a"))
    b, _ = record(home, seen(b"b", function="other", run="run-2"))
    into_a = change(home, b.id, lambda known: dataclasses.replace(known, id=a.id, aliases=(b.id,)))
    assert into_a == load(home, a.id) == load(home, b.id)
    assert (into_a.count, set(into_a.runs)) == (2, {"run-1", "run-2"})
    assert [into_a] == list(crashes.crashes(home))
    moved = change(
        home, a.id, lambda known: dataclasses.replace(known, id=b.id, aliases=(a.id, b.id))
    )
    assert moved == load(home, a.id)
    assert not home.crash(a.id).exists()


def test_different_bugs_are_different_crashes(home: Home) -> None:
    """The ID depends on target, package and fingerprint, but not on subject, check or input."""
    same = {seen().crash, seen(b"x").crash, seen(check="c").crash, seen(subject="s").crash}
    other = {seen(target="sql").crash, seen(package="p").crash, seen(function="f").crash}
    assert len(same) == 1
    assert len(other | same) == 4


@pytest.mark.integration
@pytest.mark.core
def test_any_unique_prefix_names_a_crash(home: Home) -> None:
    """As in git, an ambiguous or unknown prefix gets a list of candidates."""
    known = [record(home, seen(function=f"f{number}"))[0] for number in range(20)]
    for crash in known:
        assert crash == load(home, crash.id.removeprefix("crash-"))
        assert crash == load(home, crash.id[:-4].upper())
    doubled = next(
        digit
        for digit in "0123456789abcdef"
        if sum(crash.id.startswith(f"crash-{digit}") for crash in known) > 1
    )
    with pytest.raises(FarmError, match=f"matches several crashes: crash-{doubled}"):
        load(home, doubled)
    for nonsense in ("crash-zzz", "", "crash-", "../..", "*"):
        with pytest.raises(FarmError, match=r"the closest IDs are crash-"):
            load(home, nonsense)


def test_an_empty_store_is_reported_as_empty(home: Home) -> None:
    """The message suggests the next step."""
    assert list(crashes.crashes(home)) == []
    assert list(crashes.crashes(Home(home.root / "none"))) == []
    with pytest.raises(FarmError, match="find some with `fuzz run`"):
        load(home, "1")


BREAKS: dict[str, Callable[[Path], object]] = {
    "not JSON": lambda folder: (folder / "crash.json").write_bytes(b"{"),
    "not UTF-8": lambda folder: (folder / "crash.json").write_bytes(b'"\xff"'),
    "empty": lambda folder: (folder / "crash.json").write_bytes(b""),
    "a list": lambda folder: (folder / "crash.json").write_bytes(b"[]"),
    "deep": lambda folder: (folder / "crash.json").write_bytes(b"[" * 100_000),
    "gone": lambda folder: (folder / "crash.json").unlink(),
    "another format": lambda folder: edit(folder, format=99),
    "of a newer farm": lambda folder: edit(folder, fingerprint_version=99),
    "odd trials": lambda folder: edit(folder, trials={"8.1.0 failed": {"tries": "many"}}),
    "odd issues": lambda folder: edit(folder, issues=[1]),
    "another id": lambda folder: edit(folder, id="crash-000000000000"),
    "no runs": lambda folder: edit(folder, runs={}),
    "odd runs": lambda folder: edit(folder, runs={"r": {"count": None}}),
    "input changed": lambda folder: (folder / "input").write_bytes(b"other"),
    "input huge": lambda folder: os.truncate(folder / "input", 1 << 40),
    "JSON huge": lambda folder: os.truncate(folder / "crash.json", 1 << 40),
    "input gone": lambda folder: (folder / "input").unlink(),
}


def edit(folder: Path, **changes: object) -> None:
    """Change fields of a stored crash directly on disk."""
    path = folder / "crash.json"
    path.write_text(json.dumps({**json.loads(path.read_text()), **changes}))


def contents(folder: Path) -> dict[str, tuple[int, bytes]]:
    """Return the size and the first bytes of each file."""
    found = {}
    for path in folder.iterdir():
        with path.open("rb") as stream:
            found[path.name] = (path.stat().st_size, stream.read(10_000))
    return found


def test_only_the_beginning_of_a_huge_trace_is_read(home: Home) -> None:
    """A trace of half a gigabyte must not exhaust memory."""
    crash, _ = record(home, seen())
    os.truncate(home.crash(crash.id) / "trace.txt", 500 << 20)
    text = load(home, crash.id).example.failure.text
    assert text.startswith(crash.example.failure.text)
    assert len(text) == MAX_TEXT


@pytest.mark.parametrize("how", BREAKS)
def test_a_damaged_crash_is_named_and_kept(home: Home, how: str) -> None:
    """Other crashes are still listed, and a new occurrence is set aside.

    A state directory from a newer version is rejected.
    """
    good, _ = record(home, seen(function="other"))
    bad, _ = record(home, seen())
    folder = home.crash(bad.id)
    BREAKS[how](folder)
    left = contents(folder)
    if how in ("another format", "of a newer farm"):
        with pytest.raises(FarmError, match="a newer fuzzfarm"):
            record(home, seen(b"x"))
        assert left == contents(folder)
        return

    problems = [found for found in crashes.crashes(home) if isinstance(found, DamagedCrash)]
    assert [bad.id] == [problem.id for problem in problems]
    assert [good] == [found for found in crashes.crashes(home) if isinstance(found, Crash)]
    assert left == contents(folder)
    with pytest.raises(FarmError, match="cannot be read"):
        load(home, bad.id)

    again, is_new = record(home, seen(b"x"))
    assert not is_new
    assert again == load(Home(home.set_aside), bad.id)
    assert left == contents(folder)


def test_an_update_that_was_cut_short_loses_nothing(home: Home) -> None:
    """The crash stays readable between the writes of `crash.json` and `input`."""
    old, _ = record(home, seen(b"long"))
    folder = home.crash(old.id)
    (folder / "input.next").write_bytes(b"s")
    assert old == load(home, old.id)
    new, _ = record(home, seen(b"s"))
    (folder / "input").rename(folder / "input.next")
    (folder / "input").write_bytes(b"long")
    assert new == load(home, old.id)


def test_a_home_that_cannot_be_written_can_be_read(home: Home) -> None:
    """A copied store has no lock file, and is read without one."""
    crash, _ = record(home, seen())
    (home.crashes / ".lock").unlink()
    assert crash == load(home, crash.id)
    assert not (home.crashes / ".lock").exists()


def record_many(root: Path, letter: int) -> None:
    """Record many occurrences of one crash. This runs in another process."""
    for size in range(30, 0, -1):
        record(Home(root), seen(bytes([letter]) * size, subject_version=str(letter)))


@pytest.mark.integration
@pytest.mark.core
def test_two_processes_record_at_once(home: Home) -> None:
    """No occurrence is lost, and the smallest input is kept."""
    context = multiprocessing.get_context("spawn")
    writers = [context.Process(target=record_many, args=(home.root, 65 + at)) for at in range(2)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join(60)
        assert writer.exitcode == 0
    crash = load(home, seen().crash)
    assert (crash.count, crash.data) == (60, b"A")
    assert crash.runs["run-1"].versions == ("65", "66")


def test_a_locked_store_is_reported(home: Home, monkeypatch: pytest.MonkeyPatch) -> None:
    """Every wait has a deadline."""
    monkeypatch.setattr(store_lock, "TIMEOUT_S", 0.02)
    with store_lock.writing(home), pytest.raises(FarmError, match="held by another process"):
        crashes.bring_up_to_date(home)


occurrences = st.builds(
    seen,
    data=st.binary(max_size=2),
    check=st.sampled_from(["parse", "stream"]),
    subject=st.sampled_from(["redis-py", "redis-py-resp3"]),
    subject_version=st.sampled_from(["8.1.0", "7.0.0", None]),
    run=st.sampled_from(["run-1", "run-2"]),
    time_s=st.sampled_from([1.0, 2.0, 3.0]),
    count=st.integers(1, 3),
    requirements=st.sampled_from([(), ("x<2",)]),
    failed=st.sampled_from([0, 2]),
    tries=st.sampled_from([0, 2, 3]),
)
facts = st.fixed_dictionaries(
    {
        "aliases": st.sampled_from([(), ("crash-000000000000",), ("crash-000000000001",)]),
        "issues": st.dictionaries(
            st.sampled_from(["a/b", "c/d"]),
            st.builds(Issue, st.integers(1, 2), st.just("u"), st.sampled_from([1.0, 2.0])),
        ),
        "bisections": st.dictionaries(
            st.just("package redis"),
            st.builds(Bisection, st.sampled_from([1.0, 2.0]), st.sampled_from([None, "1", "2"])),
        ),
    }
)
known_once = st.builds(
    lambda crash, more, original_bytes: dataclasses.replace(
        crash,
        example=dataclasses.replace(crash.example, original_bytes=original_bytes),
        **more,
    ),
    occurrences.map(of),
    facts,
    st.sampled_from([None, 5]),
)
known = st.lists(known_once, min_size=1, max_size=3).map(
    lambda several: several[0] if len(several) == 1 else merge(several[0], several[-1])
)


@pytest.mark.integration
@pytest.mark.core
@given(known, known, known)
def test_merging_is_a_union(a: Crash, b: Crash, c: Crash) -> None:
    """Merging is commutative, associative and idempotent."""
    assert merge(a, a) == a
    assert merge(a, b) == merge(b, a)
    assert merge(merge(a, b), c) == merge(a, merge(b, c))
    assert merge(merge(a, b), b) == merge(a, b)


@pytest.mark.integration
@pytest.mark.core
@given(known, known)
def test_merging_forgets_nothing(a: Crash, b: Crash) -> None:
    """The result has the runs, subjects and checks of both, and the smallest confirmed input."""
    both = merge(a, b)
    assert set(both.runs) == {*a.runs, *b.runs}
    assert set(both.subjects) == {*a.subjects, *b.subjects}
    assert both.count >= max(a.count, b.count)
    assert (both.first_s, both.last_s) == (min(a.first_s, b.first_s), max(a.last_s, b.last_s))
    assert {*both.trials} == {*a.trials, *b.trials}
    assert {*both.issues} == {*a.issues, *b.issues}
    assert {*both.aliases} == {*a.aliases, *b.aliases}
    reliable = [crash for crash in (a, b) if crash.example.failed and not _is_partial(crash)]
    failing = reliable or [crash for crash in (a, b) if crash.example.failed]
    if failing:
        sizes = [(len(it.data), it.example.original_bytes is None, it.data) for it in failing]
        assert both.data == min(sizes)[2], "of inputs with one size, a minimized one is kept"


def _is_partial(crash: Crash) -> bool:
    return crash.example.failed < crash.example.tries


def test_different_crashes_do_not_merge() -> None:
    """Merging them would be a bug in fuzzfarm."""
    with pytest.raises(ValueError, match="different crashes"):
        merge(of(seen()), of(seen(function="other")))
