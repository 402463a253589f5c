"""State directories of any age can be merged in any order, any number of times."""

from __future__ import annotations

import contextlib
import dataclasses
import io
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.harness.crashes.crash import Bisection, Crash, Issue, Occurrence, Trial, tried
from fuzzfarm.harness.crashes.store import change, crashes, load, record
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests.older import make_older
from fuzzfarm.triage.cli import triage
from fuzzfarm.triage.tests.stores import content, seen

EXAMPLES = 15
"""The number of generated examples, each of which writes dozens of files."""


@dataclasses.dataclass(frozen=True, slots=True)
class Machine:
    """The history of one state directory, and whether an older version wrote it."""

    occurrences: tuple[Occurrence, ...]
    trials: tuple[Trial, ...]
    issues: tuple[Issue, ...]
    bisections: tuple[Bisection, ...]
    older: bool


def _of_kind(occurrence: Occurrence, hangs: bool) -> Occurrence:
    """Return the occurrence, or a hang at its location, which had another ID in older versions."""
    failure = occurrence.failure
    if hangs:
        failure = dataclasses.replace(failure, kind="hang", type="Hang")
    return dataclasses.replace(occurrence, failure=failure)


times_s = st.sampled_from([1.0, 2.0, 3.0])
versions = st.sampled_from(["8.1.0", "7.0.0", None])
occurrences = st.builds(
    lambda data, function, run, hangs, **changes: dataclasses.replace(
        _of_kind(seen(data, function, run), hangs), **changes
    ),
    data=st.binary(max_size=1),
    function=st.sampled_from(["first", "second"]),
    run=st.sampled_from(["run-1", "run-2"]),
    hangs=st.booleans(),
    check=st.sampled_from(["parse", "stream"]),
    subject_version=versions,
    time_s=times_s,
    count=st.integers(1, 2),
    failed=st.sampled_from([0, 1]),
    tries=st.just(1),
)
machines = st.builds(
    Machine,
    occurrences=st.lists(occurrences, min_size=1, max_size=2).map(tuple),
    trials=st.lists(
        st.builds(Trial, versions, times_s, st.integers(0, 2), st.just(2)), max_size=1
    ).map(tuple),
    issues=st.lists(
        st.builds(Issue, st.integers(1, 2), st.just("url"), times_s, st.booleans()), max_size=1
    ).map(tuple),
    bisections=st.lists(st.builds(Bisection, times_s, versions, versions), max_size=1).map(tuple),
    older=st.booleans(),
)


def make(root: Path, machine: Machine) -> Home:
    """Create the state directory of a machine."""
    home = open_home(root)
    for occurrence in machine.occurrences:
        crash, _ = record(home, occurrence)
        change(home, crash.id, lambda known: _with_facts(known, machine))
    if machine.older:
        for crash in known_crashes(home):
            make_older(home, crash)
    return home


def _with_facts(crash: Crash, machine: Machine) -> Crash:
    for trial in machine.trials:
        crash = tried(crash, trial)
    return dataclasses.replace(
        crash,
        issues=dict(zip(["owner/name"], machine.issues, strict=False)),
        bisections=dict(zip(["package redis"], machine.bisections, strict=False)),
    )


def known_crashes(home: Home) -> list[Crash]:
    """Return all stored crashes, and check that none is unreadable."""
    found = list(crashes(home))
    readable = [crash for crash in found if isinstance(crash, Crash)]
    assert readable == found
    return readable


def imported(root: Path, sources: Iterable[Home]) -> Home:
    """Return a state directory into which the sources were imported in this order."""
    home, output = open_home(root), io.StringIO()
    args = ["import", *(str(source.root) for source in sources), "--home", str(home.root)]
    with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
        assert exit_status.run(triage, args) == 0, output.getvalue()
    return home


@contextlib.contextmanager
def made(several: Sequence[Machine]) -> Iterator[tuple[Path, list[Home]]]:
    """Yield a folder for further state directories, and those of these machines."""
    memory = "/dev/shm"  # otherwise the disk takes most of the time
    with tempfile.TemporaryDirectory(dir=memory if Path(memory).is_dir() else None) as name:
        folder = Path(name)
        yield folder, [make(folder / f"{at}", machine) for at, machine in enumerate(several)]


@pytest.mark.integration
@settings(max_examples=EXAMPLES, deadline=None)
@given(
    st.lists(machines, min_size=3, max_size=3),
    st.permutations(range(3)),
    st.lists(st.integers(0, 2), max_size=2),
)
def test_any_order_any_number_of_times(
    several: list[Machine], order: list[int], again: list[int]
) -> None:
    """The resulting files are identical byte for byte."""
    with made(several) as (folder, homes):
        straight = imported(folder / "straight", homes)
        for at in (*again, *order):
            other = imported(folder / "other", [homes[at]])
        assert content(straight) == content(other)
        assert content(imported(folder / "straight", homes)) == content(other)


@pytest.mark.integration
@settings(max_examples=EXAMPLES, deadline=None)
@given(st.lists(machines, min_size=3, max_size=3))
def test_importing_is_associative(several: list[Machine]) -> None:
    """Importing from machine to machine gives the same result as importing all into one."""
    with made(several) as (folder, homes):
        straight = imported(folder / "straight", homes)
        first = imported(folder / "first", homes[:2])
        second = imported(folder / "second", homes[1:])
        assert content(imported(folder / "joined", [second, first])) == content(straight)


@pytest.mark.integration
@pytest.mark.core
@settings(max_examples=EXAMPLES, deadline=None)
@given(st.lists(machines, min_size=2, max_size=2))
def test_nothing_is_forgotten(several: list[Machine]) -> None:
    """The result has every run, subject, fact and ID, and the sources are unchanged."""
    with made(several) as (folder, homes):
        before = [content(home) for home in homes]
        result = imported(folder / "result", homes)
        assert [content(home) for home in homes] == before
        for home in homes:
            for crash in known_crashes(home):
                now = load(result, crash.id)
                assert {crash.id, *crash.aliases} <= {now.id, *now.aliases}
                assert crash.runs.keys() <= now.runs.keys()
                assert crash.trials.keys() <= now.trials.keys()
                assert crash.issues.keys() <= now.issues.keys()
                assert crash.bisections.keys() <= now.bisections.keys()
                assert {*crash.checks} <= {*now.checks}
                assert now.count >= crash.count


def test_an_older_and_a_current_state_directory_are_merged(tmp_path: Path) -> None:
    """A crash stored under its old and its current ID becomes one crash with both IDs."""
    todays = make(
        tmp_path / "today", Machine((_of_kind(seen(b"b", run="run-2"), True),), (), (), (), False)
    )
    (crash,) = known_crashes(todays)
    older = make(tmp_path / "older", Machine((_of_kind(seen(b"a"), True),), (), (), (), True))
    (then,) = (path.name for path in older.crashes.glob("crash-*"))
    assert then != crash.id
    for number, sources in enumerate(([todays, older], [older, todays])):
        result = imported(tmp_path / f"result-{number}", sources)
        (only,) = known_crashes(result)
        assert (only.id, only.count, only.data) == (crash.id, 2, b"a")
        assert load(result, then) == only
