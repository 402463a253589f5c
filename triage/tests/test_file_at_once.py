"""Many processes file the same bugs at once, while the server fails in every way it can."""

import contextlib
import dataclasses
import pathlib
import time
from collections import Counter
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.store import crashes, record
from fuzzfarm.harness.support.home import Home
from fuzzfarm.triage.github import markers, occurrences
from fuzzfarm.triage.tests.filing import (
    LIMIT_S,
    ended,
    homes,
    no_token_in,
    noted_trial,
    occurrence,
    start,
)
from fuzzfarm.triage.tests.github_server import GitHub, planned, serving, sometimes

pytestmark = pytest.mark.integration

FAULTS = ("502", "502 after", "503", "reset", "reset after", "silence", "primary", "secondary")
TIMEOUT = ("--timeout", "10")
"""The option that ends each wait for a silent server."""


@dataclasses.dataclass(frozen=True, slots=True)
class Case:
    """A scenario. With `apart`, each process is a separate machine without a shared lock."""

    bugs: int
    occurrences: int
    processes: int
    homes: int
    apart: bool
    rate: float = 0.02


class Night:
    """State directories, a server, and processes that all file at once."""

    def __init__(self, case: Case, hub: GitHub, folder: pathlib.Path) -> None:
        self.case, self.hub, self.folder = case, hub, folder
        self.homes = homes(folder, case.homes)
        self.recorded = 0

    def seen(self, number: int, run: str) -> None:
        """Record `number` occurrences, spread over the bugs and state directories."""
        for at in range(number):
            bug, place = at % self.case.bugs, at // self.case.bugs % len(self.homes)
            name = f"{run}-{place}"
            record(self.homes[place], occurrence(bug, run=name, time_s=time.time() - 100.0))
        self.recorded += number

    def tried(self, version: str, failed: int) -> None:
        """Record a trial of this version for every crash in every state directory."""
        for home in self.homes:
            for crash in known(home):
                noted_trial(home, crash, version, failed)

    def filed(self, processes: int) -> Counter[str]:
        """Return the actions of all processes, each of which must succeed."""
        count = range(processes)
        locks = [self.folder / f"locks-{at if self.case.apart else 0}" for at in count]
        started = [
            start(self.hub, self.homes[at % len(self.homes)], locks[at], "--cap", "100", *TIMEOUT)
            for at in count
        ]
        results = ended(started)
        assert [code for code, _, _ in results] == [0] * processes, results
        return Counter(line.split()[0] for _, out, _ in results for line in out.splitlines())

    def file_again(self) -> None:
        """Let the machines that raced file again, one after another."""
        if self.case.apart:
            for home in self.homes:
                results = ended([start(self.hub, home, self.folder / "locks", *TIMEOUT)])
                assert [code for code, _, _ in results] == [0], results

    def owned(self) -> dict[str, list[dict[str, object]]]:
        """Return the issues of each crash, by its marker."""
        found: dict[str, list[dict[str, object]]] = {}
        for issue in self.hub.issues.values():
            for crash in markers.owners(issue["body"]):
                found.setdefault(crash, []).append(issue)
        return found

    def states(self) -> Counter[str]:
        """Count the open and closed issues that own a crash. Each crash must have one."""
        owned = self.owned()
        assert {len(issues) for issues in owned.values()} == {1}
        assert len(owned) == self.case.bugs
        return Counter(str(issues[0]["state"]) for issues in owned.values())

    def counted(self) -> int:
        """Return the occurrences that the issues report. Each has at most one counting comment."""
        total = 0
        for crash, (issue,) in self.owned().items():
            number = issue["number"]
            assert isinstance(number, int)
            texts = [comment["body"] for comment in self.hub.comments_of(number)]
            counting = [text for text in texts if markers.counts(text, crash)]
            assert len(counting) <= 1
            tally = occurrences.OccurrenceTotals()
            for text in (str(issue["body"]), *counting):
                tally = occurrences.joined(
                    tally, occurrences.from_record(markers.read_facts(text, crash))
                )
            total += tally.count
        return total

    def steps(self) -> Counter[str]:
        """Count the comments that announce closing and reopening."""
        bodies = (comment["body"] for comment in self.hub.comments.values())
        steps = (markers.read_step(body) for body in bodies)
        return Counter(step.what for step in steps if step is not None)


def known(home: Home) -> list[Crash]:
    """Return the crashes of a state directory."""
    return [crash for crash in crashes(home) if isinstance(crash, Crash)]


def first_night(night: Night) -> Counter[str]:
    """File concurrently, and check that each crash has one open issue with all occurrences."""
    case, hub = night.case, night.hub
    night.seen(case.occurrences, "night-1")
    done = night.filed(case.processes)
    assert night.states() == {"open": case.bugs}
    healed = [issue for issue in hub.issues.values() if markers.is_disowned(issue["body"])]
    assert {issue["state"] for issue in healed} <= {"closed"}
    assert len(hub.issues) == case.bugs + len(healed)
    assert case.apart or not healed
    assert night.counted() <= night.recorded  # in a race, the later edit overwrites the earlier
    night.file_again()
    assert night.counted() == night.recorded
    return done


def second_night(night: Night) -> Counter[str]:
    """File the same bugs again, and check that only the counts are updated."""
    bugs = night.case.bugs
    night.seen(bugs * len(night.homes), "night-2")
    done = night.filed(night.case.processes)
    assert (done["create"], night.states()) == (0, {"open": bugs})
    assert done["update"] >= bugs
    night.file_again()
    assert night.counted() == night.recorded
    return done


def fixed_and_back(night: Night) -> None:
    """Check that all issues are closed and then reopened, with one comment each time."""
    bugs, processes, hub = night.case.bugs, night.case.processes, night.hub
    night.tried("5.0.2", 0)
    night.filed(processes)
    assert (night.states(), night.steps()) == ({"closed": bugs}, {"closed": bugs})
    night.tried("5.0.3", 3)
    night.filed(processes)
    assert night.states() == {"open": bugs}
    assert night.steps() == {"closed": bugs, "reopened": bugs}
    writes = len(hub.writes)
    assert set(night.filed(1)) == {"skip"}
    assert len(hub.writes) == writes


@contextlib.contextmanager
def nights(case: Case, folder: pathlib.Path) -> Iterator[Night]:
    """Yield a server that injects faults, with the state directories."""
    with no_token_in(folder), serving(faults=sometimes(1, case.rate, FAULTS)) as hub:
        yield Night(case, hub, folder)


@pytest.mark.nightly
def test_processes_of_one_machine_file_each_bug_once(tmp_path: pathlib.Path) -> None:
    """With one state directory and one lock, no server fault causes a duplicate issue."""
    with nights(Case(3, 30, processes=3, homes=1, apart=False), tmp_path) as night:
        first_night(night)


@pytest.mark.nightly
def test_machines_that_race_leave_one_issue_a_bug(tmp_path: pathlib.Path) -> None:
    """Without a shared lock, the lowest number wins and the others are closed as duplicates."""
    with nights(Case(3, 30, processes=3, homes=2, apart=True), tmp_path) as night:
        first_night(night)


def test_a_killed_process_leaves_nothing_half_filed(tmp_path: pathlib.Path) -> None:
    """The process dies before GitHub confirms the new issue.

    The next run finds it and gets the lock.
    """
    case = Case(2, 4, processes=1, homes=1, apart=False)
    with nights(case, tmp_path) as night:
        night.hub.faults = planned(("POST issues", "silence"))
        night.seen(case.occurrences, "night-1")
        killed = start(night.hub, night.homes[0], tmp_path / "locks-0", "--timeout", "60")
        deadline = time.monotonic() + LIMIT_S
        while not night.hub.issues and time.monotonic() < deadline:
            night.hub.closing.wait(0.01)
        killed.kill()
        killed.communicate()
        assert len(night.hub.issues) == 1
        assert set(night.filed(1)) == {"create", "skip"}
        assert (night.states(), len(night.hub.issues)) == ({"open": 2}, 2)


@pytest.mark.nightly
@pytest.mark.parametrize("apart", [False, True])
@pytest.mark.parametrize("number", [1, 8])
def test_a_thousand_occurrences_of_seventeen_bugs(
    tmp_path: pathlib.Path, number: int, apart: bool
) -> None:
    """Eight processes file 1,000 occurrences of 17 bugs, from one state directory or eight.

    The 17 issues are updated the second night, closed after a fix, and reopened after a regression.
    """
    began = time.monotonic()
    case = Case(17, 1000, processes=8, homes=number, apart=apart, rate=0.06)
    with nights(case, tmp_path) as night:
        first = first_night(night)
        healed = len(night.hub.issues) - case.bugs
        second = second_night(night)
        fixed_and_back(night)
        faults, requests = dict(Counter(night.hub.shown)), len(night.hub.requests)
    print(f"{number} homes, apart: {apart}: first {dict(first)}, {healed} healed;", end=" ")
    print(f"second {dict(second)}; {requests} requests, faults {faults};", end=" ")
    print(f"{time.monotonic() - began:.0f} s")
