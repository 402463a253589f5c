"""Issues that a person closed as duplicates in GitHub's interface, and names of repositories."""

import json

import pytest

from fuzzfarm.harness.support.home import open_home
from fuzzfarm.triage.tests.filing import Desk, noted_trial
from fuzzfarm.triage.tests.github_server import GitHub
from fuzzfarm.triage.tests.test_file import desk, hub

__all__ = ["desk", "hub"]


@pytest.mark.integration
@pytest.mark.parametrize("is_old", [False, True])
def test_a_link_of_the_interface_is_followed(desk: Desk, is_old: bool) -> None:
    """No comment names the original, so only GitHub's link does.

    No issue is opened, closed or filed, whatever happens to the crash.
    """
    desk.hub.is_old = is_old
    crash = desk.seen()
    desk.file()
    original = desk.hub.create("It hurts", "octo")
    desk.repeats(1, original)
    desk.seen(run="night-2")
    assert desk.file()[1].split()[:3] == ["update", crash.id, f"#{original}"]
    noted_trial(desk.home, crash, "5.0.2", 0)
    desk.file()
    noted_trial(desk.home, crash, "5.0.3", 3, time_s=4e9)
    desk.file()
    writes = len(desk.hub.writes)
    (action,) = json.loads(desk.file("--json")[1])["actions"]
    assert (action["action"], action["issue"]) == ("skip", original)
    assert action["why"] == "nothing new; #1 is a duplicate of this issue"
    assert len(desk.hub.writes) == writes
    assert desk.ours == [(1, "closed"), (original, "open")]
    assert [len(desk.hub.comments_of(number)) for number in (1, original)] == [0, 1]


@pytest.mark.integration
def test_the_link_counts_more_than_a_guess_in_a_comment(desk: Desk) -> None:
    """A bot suggested a different original before the user decided."""
    desk.seen()
    desk.file()
    guess, original = (desk.hub.create(title, "octo") for title in ("a", "b"))
    desk.hub.add_comment(1, f"Possible duplicate of #{guess}")
    desk.repeats(1, original)
    desk.seen(run="night-2")
    desk.file()
    assert [len(desk.hub.comments_of(number)) for number in (guess, original)] == [0, 1]


@pytest.mark.integration
def test_a_duplicate_is_named_in_the_issue_too(desk: Desk) -> None:
    """A user named the original in the body. Text from the crash itself does not count."""
    desk.seen()
    desk.file()
    original = desk.hub.create("It hurts", "octo")
    other = desk.hub.create("It is fine", "octo")
    text = desk.hub.issues[1]["body"]
    issue_body = (
        f"Duplicate of #{original}\n\n{text}\n\n```\nValueError: duplicate of #{other}\n```\n"
    )
    desk.hub.issues[1]["body"] = issue_body
    desk.close(1, "duplicate")
    desk.seen(run="night-2")
    desk.file()
    assert [len(desk.hub.comments_of(number)) for number in (original, other)] == [1, 0]


@pytest.mark.integration
def test_the_later_one_of_two_may_be_kept(desk: Desk) -> None:
    """Two machines filed the crash, and a user closed the first issue as a duplicate."""
    desk.seen()
    desk.file()
    second = desk.hub.create("late", "farm-bot")
    desk.label(second, "fuzz-crash")
    desk.hub.issues[second]["body"] = desk.hub.issues[1]["body"]
    desk.repeats(1, second)
    for night in range(2):
        desk.seen(run=f"night-{night}")
        assert desk.file()[0] == 0
    assert desk.ours == [(1, "closed"), (second, "open")]


@pytest.mark.integration
@pytest.mark.parametrize("where", ["elsewhere", "nowhere"])
def test_a_duplicate_that_cannot_be_followed_is_left_alone(desk: Desk, where: str) -> None:
    """The original is in another repository, or GitHub does not report one."""
    desk.seen()
    desk.file()
    other = desk.hub.create("It hurts", "octo")
    desk.close(1, "duplicate")
    if where == "elsewhere":
        desk.hub.issues[other]["html_url"] = f"{desk.hub.url}/other/repo/issues/{other}"
        desk.hub.originals[1] = other
    desk.seen(run="night-2")
    writes = len(desk.hub.writes)
    assert "#1 is marked as a duplicate" in desk.file()[1]
    assert len(desk.hub.writes) == writes


@pytest.mark.nightly_cases("octo/issues")
@pytest.mark.integration
@pytest.mark.parametrize(
    "repo",
    [
        "EMU_octo/hello",
        "octo/issues",
        "octo/.github",
        *(
            pytest.param(name, marks=pytest.mark.nightly)
            for name in ("octo/pull", "octo/octo.github", "a/_b.-c_")
        ),
    ],
)
def test_any_repository_name_that_github_allows_works(hub: GitHub, desk: Desk, repo: str) -> None:
    """The crash is filed once, found again and counted in one comment. Duplicates are followed."""
    hub.repo = repo
    desk.seen()
    for night in range(3):
        desk.seen(run=f"night-{night}")
        code, out, err = desk.file("--repo", repo)
        assert code == 0, (out, err)
    another = Desk(hub, open_home(desk.home.root.with_name("another")), desk.capsys)
    another.seen()
    another.file("--repo", repo)  # it is found by its label, not by the home's note
    assert (len(hub.issues), len(hub.comments)) == (1, 1)
    original = hub.create("It hurts", "octo")
    hub.add_comment(
        1, f"Duplicate of {hub.url}/{repo}/issues/{original}", repo.split("/", maxsplit=1)[0]
    )
    desk.close(1, "duplicate")
    desk.seen(run="night-9")
    assert desk.file("--repo", repo)[1].split()[2] == f"#{original}"
