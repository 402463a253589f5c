"""Several accounts file the same crashes. Each edits its own comment and posts only news."""

from collections import Counter
from pathlib import Path

import pytest

from fuzzfarm.triage.github import markers
from fuzzfarm.triage.tests.filing import Desk, homes, noted_trial, occurrence
from fuzzfarm.triage.tests.github_server import TOKEN, GitHub
from fuzzfarm.triage.tests.test_file import hub

__all__ = ["hub"]

OTHER = TOKEN[::-1]
"""The token of a second account."""
NIGHTS, MACHINES, BUGS, OCCURRENCES = 3, 8, 17, 1000


class Farm:
    """Machines with separate state directories, which take turns using the accounts."""

    def __init__(
        self,
        hub: GitHub,
        folder: Path,
        number: int,
        monkeypatch: pytest.MonkeyPatch,
        capsys: object,
    ) -> None:
        hub.tokens[OTHER] = "other-bot"
        self.hub, self._monkeypatch = hub, monkeypatch
        self.desks = [Desk(hub, home, capsys) for home in homes(folder, number)]

    def file(self, machine: int) -> Counter[str]:
        """Run `triage file` on one machine, and count its lines by their first word."""
        self._monkeypatch.setenv("GITHUB_TOKEN", (TOKEN, OTHER)[machine % 2])
        code, out, err = self.desks[machine].file("--cap", "100")
        assert code == 0, (out, err)
        return Counter(line.split()[0] for line in out.splitlines())

    def comments(self) -> Counter[tuple[int, str]]:
        """Return how many comments each account has in each issue."""
        return Counter(
            (int(comment["issue_url"].rpartition("/")[2]), comment["user"]["login"])
            for comment in self.hub.comments.values()
        )


@pytest.mark.nightly
def test_two_accounts_and_eight_machines_file_each_bug_once(
    hub: GitHub, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Over three nights, each bug has one issue with one comment per account.

    Nothing is written unless there is news.
    """
    hub.associations = {"other-bot": "COLLABORATOR"}
    farm = Farm(hub, tmp_path, MACHINES, monkeypatch, capsys)
    seen = Counter(at % (NIGHTS * MACHINES * BUGS) for at in range(OCCURRENCES))
    figures = []
    for night in range(NIGHTS):
        done: Counter[str] = Counter()
        for machine, desk in enumerate(farm.desks):
            for bug in range(BUGS):
                count = seen[(night * MACHINES + machine) * BUGS + bug]
                desk.seen(bug, run=f"night-{night}-{machine}", count=count)
            done += farm.file(machine)
        figures.append((dict(done), len(hub.issues), len(hub.comments)))
    writes = len(hub.writes)
    for machine in range(2):  # one of each account, with nothing new
        assert farm.file(machine) == {"skip": BUGS}
    assert len(hub.writes) == writes
    with capsys.disabled():
        print(f"\n{OCCURRENCES} sightings; by night: done, issues, comments: {figures}")
    assert [issues for _, issues, _ in figures] == [BUGS] * NIGHTS
    assert farm.comments() == {
        (number, login): 1 for number in hub.issues for login in hub.tokens.values()
    }
    bodies = [[comment["body"] for comment in hub.comments_of(number)] for number in hub.issues]
    counts = [max(int(text.split("**Seen ")[1].split()[0]) for text in texts) for texts in bodies]
    assert sum(counts) == OCCURRENCES


@pytest.mark.nightly_cases("CONTRIBUTOR", "COLLABORATOR")
@pytest.mark.integration
@pytest.mark.parametrize("role", ["NONE", "CONTRIBUTOR", "COLLABORATOR", "OWNER"])
def test_the_role_of_another_account_makes_nothing_ours(
    hub: GitHub,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    role: str,
) -> None:
    """Nothing is repeated either: the crash is counted, closed and reopened once each."""
    hub.associations = {"other-bot": role, "farm-bot": role}
    hub.apps = frozenset({"other-bot"})  # its token may not read /user
    farm = Farm(hub, tmp_path, 2, monkeypatch, capsys)
    for night in range(3):
        for machine, desk in enumerate(farm.desks):
            crash = desk.seen(run=f"night-{night}-{machine}")
            farm.file(machine)
        assert len(hub.comments) <= 2
    for version, failed, what in (("5.0.2", 0, "closed"), ("5.0.3", 3, "reopened")):
        for machine, desk in enumerate(farm.desks):
            noted_trial(desk.home, crash, version, failed, time_s=4e9 if failed else 1e9)
            farm.file(machine)
        steps = [markers.read_step(comment["body"]) for comment in hub.comments.values()]
        assert [step for step in steps if step and step.what == what] == [
            markers.StateMarker(what, crash.id, version)
        ]
    writes = len(hub.writes)
    for machine in range(2):
        assert farm.file(machine) == {"skip": 1}
    assert (len(hub.writes), len(hub.issues)) == (writes, 1)


@pytest.mark.integration
def test_a_comment_of_another_account_is_not_repeated(
    hub: GitHub, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Two accounts share one state directory, so the second has nothing to add."""
    farm = Farm(hub, tmp_path, 2, monkeypatch, capsys)
    farm.desks[1] = farm.desks[0]
    farm.desks[0].seen()
    farm.file(0)
    farm.desks[0].seen(run="night-2")
    assert [farm.file(machine) for machine in (1, 0, 1)] == [
        {"update": 1},
        {"skip": 1},
        {"skip": 1},
    ]
    assert len(hub.comments) == 1


@pytest.mark.integration
def test_a_comment_of_a_stranger_is_neither_believed_nor_edited(
    hub: GitHub, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """A stranger copies our comment with its markers, and ours is still updated as before."""
    farm = Farm(hub, tmp_path, 1, monkeypatch, capsys)
    (desk,) = farm.desks
    assert occurrence().run == "night-1"
    for night in range(3):
        desk.seen(run=f"night-{night}")
        farm.file(0)
        if night == 1:
            hub.add_comment(1, hub.comments_of(1)[0]["body"], "mallory")
    ours, copied = hub.comments_of(1)
    assert "**Seen 3 times**" in ours["body"]
    assert "**Seen 2 times**" in copied["body"]
