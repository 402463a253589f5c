"""`triage file` against a GitHub stand-in that stores and validates every request."""

import dataclasses
import json
import stat
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.facts import Widening
from fuzzfarm.harness.crashes.store import load
from fuzzfarm.harness.failures.demonstration import Demonstration, RegressionTest
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.triage.github import markers, retries
from fuzzfarm.triage.tests.filing import Desk, no_token_in, noted_trial, occurrence
from fuzzfarm.triage.tests.github_server import TOKEN, GitHub, serving


@pytest.fixture
def hub(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[GitHub]:
    """Yield a server, with the token in the environment and a private lock folder."""
    monkeypatch.setenv("GITHUB_TOKEN", TOKEN)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("NO_PROXY", "*")
    monkeypatch.setattr(retries, "FIRST_PAUSE_S", 0.01)
    with no_token_in(tmp_path), serving() as hub:
        yield hub


@pytest.fixture
def desk(hub: GitHub, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Desk:
    """Return an empty state directory with the server."""
    return Desk(hub, open_home(tmp_path / "home"), capsys)


@pytest.mark.integration
def test_a_crash_becomes_a_complete_issue(desk: Desk) -> None:
    """The issue has a title, labels, invariant, input in three forms, and replay command.

    It also has the stack, versions, figures and a test.
    """
    test = RegressionTest(("import redis",), (), (), "assert redis.Redis()")
    shown = Demonstration(input_class=InputClass.MALFORMED, test=test)
    crash = desk.seen(failure=dataclasses.replace(occurrence().failure, demonstration=shown))
    code, out, err = desk.file()
    assert (code, desk.ours, err) == (0, [(1, "open")], "1 create\n")
    issue = desk.hub.issues[1]
    assert out == f"create    {crash.id}  #1  {issue['title']}  {issue['html_url']}\n"
    assert issue["title"] == crash.title
    assert {label["name"] for label in issue["labels"]} == {
        "fuzz-crash",
        "fuzz: resp",
        "fuzz: exception",
    }
    for expected in (
        f"<!-- fuzzfarm {crash.id} -->",
        "only documented errors are raised",
        "00000000  24 2d 30 0d 0a",
        "b'$-0\\r\\n'",
        "JC0wDQo=",
        f"fuzz replay {crash.id}",
        "Traceback (most recent call last)",
        "failed in: `5.0.1`",
        "failed 3 of 3 times",
        "seen: once in 1 run",
        f"def test_{crash.id.replace('-', '_')}(",
    ):
        assert expected in issue["body"]
    noted = load(desk.home, crash.id)
    assert (noted.state, noted.issues["octo/hello"].number) == ("filed", 1)


@pytest.mark.integration
def test_an_issue_with_the_internal_name_as_its_label_is_still_recognized(desk: Desk) -> None:
    own = {"target": "pyfunction", "check": "package", "subject": "name://shop"}
    desk.seen(**own)
    desk.file()
    labels = desk.hub.issues[1]["labels"]
    (label,) = (label for label in labels if label["name"] == "fuzz: shop")
    label["name"] = "fuzz: pyfunction"
    desk.seen(**own, run="later")
    code, _, err = desk.file()
    assert (code, desk.ours, err) == (0, [(1, "open")], "1 update\n")


@pytest.mark.integration
def test_a_dry_run_changes_nothing_anywhere(desk: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    """A dry run lists what --yes would do. Without a token, it does not even read."""
    one, two = desk.seen(1), desk.seen(2)
    desk.file(one.id)
    desk.seen(1, run="night-2")
    before = sorted((path, path.read_bytes()) for path in _files(desk))
    writes = list(desk.hub.writes)
    code, out, err = desk.file(yes=False)
    assert code == 0
    assert [line.split()[:2] for line in out.splitlines()] == [
        ["update", one.id],
        ["create", two.id],
    ]
    assert "dry run, nothing was changed" in err
    monkeypatch.delenv("GITHUB_TOKEN")
    request_count = len(desk.hub.requests)
    code, out, err = desk.file(yes=False)
    assert (code, len(desk.hub.requests)) == (0, request_count)
    assert "filed as http" in out
    assert "existing issues were not checked" in err
    assert (desk.hub.writes, sorted((path, path.read_bytes()) for path in _files(desk))) == (
        writes,
        before,
    )


@pytest.mark.nightly
def test_a_dry_run_shows_the_issue_and_the_comment_that_are_then_sent(
    desk: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    desk.seen(1)
    assert "add --show" in desk.file(yes=False)[2]
    (planned,) = json.loads(desk.file("--json", yes=False)[1])["actions"]
    with monkeypatch.context() as offline:
        offline.delenv("GITHUB_TOKEN")
        request_count = len(desk.hub.requests)
        shown = desk.file("--show", yes=False)[1]
        assert len(desk.hub.requests) == request_count
    assert (desk.file("--show")[0], desk.ours) == (2, [])
    desk.file()
    issue = desk.hub.issues[1]
    labels = [label["name"] for label in issue["labels"]]
    sent = {"title": issue["title"], "labels": labels, "body": issue["body"], "comment": ""}
    assert planned["content"] == sent
    assert f"title: {issue['title']}\nlabels: {', '.join(labels)}\nbody:\n{issue['body']}" in shown
    desk.seen(1, run="night-2")
    shown = desk.file("--show", yes=False)[1]
    desk.file()
    assert f"comment:\n{desk.hub.comments_of(1)[0]['body']}" in shown


def _files(desk: Desk) -> list[Path]:
    return [path for path in desk.home.root.rglob("*") if path.is_file()]


@pytest.mark.integration
def test_the_life_of_an_issue(desk: Desk) -> None:
    """A repeat edits one comment. A fix closes the issue once, and a regression reopens it once."""
    crash = desk.seen()
    desk.file()
    for night in ("2", "3"):
        desk.seen(run=f"night-{night}", count=10)
        assert desk.file()[1].startswith("update")
    (comment,) = desk.hub.comments_of(1)
    assert "**Seen 21 times** in 3 runs" in comment["body"]

    noted_trial(desk.home, crash, "5.0.2", 0, tries=2)
    assert "2 of the 3 replays needed" in desk.file()[1]
    noted_trial(desk.home, crash, "5.0.2", 0, tries=3)
    assert desk.file()[1].startswith("close")
    issue = desk.hub.issues[1]
    assert (issue["state"], issue["state_reason"]) == ("closed", "completed")
    assert "3 fresh-process replays of `redis` `5.0.2`" in desk.hub.comments_of(1)[1]["body"]
    assert load(desk.home, crash.id).issues["octo/hello"].closed

    desk.hub.issues[1]["closed_at"] = "2025-01-01T00:00:00Z"
    noted_trial(desk.home, crash, "5.0.3", 3)
    assert desk.file()[1].startswith("reopen")
    assert desk.ours == [(1, "open")]
    assert "`redis` `5.0.3`" in desk.hub.comments_of(1)[2]["body"]
    writes = len(desk.hub.writes)
    assert desk.file()[1].startswith("skip")
    assert (len(desk.hub.writes), len(desk.hub.comments)) == (writes, 3)


@pytest.mark.integration
def test_an_interrupted_close_is_finished_by_the_next_run(desk: Desk) -> None:
    """The issue was closed without its comment. The next run adds that comment, once."""
    crash = desk.seen()
    desk.file()
    noted_trial(desk.home, crash, "5.0.2", 0)
    desk.close(1)
    assert desk.file()[1].startswith("close")
    assert [markers.read_step(comment["body"]) for comment in desk.hub.comments_of(1)] == [
        markers.StateMarker("closed", crash.id, "5.0.2")
    ]
    assert desk.file()[1].startswith("skip")


@pytest.mark.integration
def test_close_after_sets_the_number_of_passing_replays(desk: Desk) -> None:
    crash = desk.seen()
    desk.file()
    noted_trial(desk.home, crash, "5.0.2", 0, tries=4)
    for replays, state in (("5", "open"), ("4", "closed")):
        desk.file("--close-after", replays)
        assert desk.ours == [(1, state)]


@pytest.mark.integration
@pytest.mark.parametrize("label", ["wontfix", "fuzz-ignore"])
def test_an_issue_that_a_user_labelled_is_never_touched(desk: Desk, label: str) -> None:
    """This holds even if the issue is closed and the crash returns."""
    crash = desk.seen()
    desk.file()
    desk.label(1, label)
    desk.close(1)
    noted_trial(desk.home, crash, "5.0.2", 0)
    noted_trial(desk.home, crash, "5.0.3", 3, time_s=time.time() + 60.0)
    writes = len(desk.hub.writes)
    code, out, _ = desk.file()
    assert (code, len(desk.hub.writes)) == (0, writes)
    assert f"#1 is labelled {label}" in out


@pytest.mark.integration
def test_updates_of_a_duplicate_go_to_the_original(desk: Desk) -> None:
    """The original may be a user's issue. The duplicate stays closed."""
    desk.seen(1)
    desk.file()
    target = desk.hub.create("It hurts", "octo")
    desk.hub.add_comment(1, f"Duplicate of #{target}")
    desk.close(1, "duplicate")
    desk.seen(1, run="night-2")
    for _ in range(2):
        code, out, _ = desk.file()
        assert code == 0, out
    (comment,) = desk.hub.comments_of(target)
    assert "**Seen 2 times**" in comment["body"]
    assert desk.ours == [(1, "closed"), (target, "open")]


@pytest.mark.nightly
def test_the_cap_leaves_the_rest_for_another_day(desk: Desk) -> None:
    """The deferred crashes are listed and filed the next day, and none is filed twice."""
    for bug in range(5):
        desk.seen(bug, time_s=1e9 - bug)
    code, out, err = desk.file("--cap", "2")
    assert (code, len(desk.ours)) == (0, 2)
    left = [line.split()[1] for line in out.splitlines() if line.startswith("postpone")]
    assert len(left) == 3
    assert f"postponed because of --cap: {', '.join(left)}" in err
    assert "the cap of 2 new issues in 24 hours is reached" in out
    assert len(desk.ours) == 2
    desk.file("--cap", "2")
    assert len(desk.ours) == 2
    for issue in desk.hub.issues.values():
        issue["created_at"] = "2025-01-01T00:00:00Z"
    desk.file("--cap", "2")
    assert len(desk.ours) == 4


@pytest.mark.nightly
def test_an_uncertain_crash_is_not_filed_unless_it_is_named(desk: Desk) -> None:
    """This covers new and flaky crashes, and targets that fail on purpose."""
    new = desk.seen(1, tries=0, failed=0)
    flaky = desk.seen(2, tries=3, failed=0)
    canary = desk.seen(3, target="canary", check="sing")
    code, out, _ = desk.file()
    assert (code, desk.ours) == (0, [])
    assert f"{new.id}  new: confirm it with `triage verify {new.id}`" in out
    assert f"{flaky.id}  flaky: " in out
    assert f"{canary.id}  canary fails on purpose" in out
    desk.file(new.id, flaky.id[:12], canary.id)
    assert len(desk.ours) == 3
    bodies = [issue["body"] for issue in desk.hub.issues.values()]
    assert any("not replayed yet" in text for text in bodies)


def test_a_crash_that_only_some_replays_show_is_filed(desk: Desk) -> None:
    desk.seen(2, tries=3, failed=1)
    assert desk.file()[0] == 0
    (issue,) = desk.hub.issues.values()
    assert "failed 1 of 3 times" in issue["body"]


DEATH = Failure("death", "SIGSEGV", frames=(Frame("redis.native", "read", 3),))
ESCAPE = Failure(
    "oracle", "fuzzfarm.targets.toolkit.oracles.Violation", about="root: a path escapes the root"
)
BORDERS = [
    pytest.param({"failure": DEATH}, "crashed with SIGSEGV", id="native death"),
    pytest.param({"failure": ESCAPE}, "concerns a security boundary", id="path escape"),
    pytest.param({"target": "nowhere"}, "was not found", id="unknown target"),
    pytest.param({"check": "gone"}, "was not found", id="unknown check"),
]


@pytest.mark.nightly_cases("native death")
@pytest.mark.integration
@pytest.mark.core_cases("path escape", "unknown target", "unknown check")
@pytest.mark.parametrize(("changes", "why"), BORDERS)
def test_a_security_bug_is_written_to_a_file_only(
    desk: Desk, changes: dict[str, Any], why: str
) -> None:
    """Only the user can read the file. A private repository gets an issue on request."""
    crash = desk.seen(**changes)
    code, out, _ = desk.file("--private-ok")
    assert (code, desk.ours) == (0, [])
    assert out.startswith(f"private   {crash.id}")
    assert why in out
    report = desk.home.root / "private" / f"{crash.id}.md"
    assert str(report) in out
    assert stat.S_IMODE(report.stat().st_mode) == 0o600
    assert stat.S_IMODE(report.parent.stat().st_mode) == 0o700
    assert "report unchanged in" in desk.file()[1]
    report.write_text("an outdated report", encoding="utf-8")
    assert "report written to" in desk.file()[1]
    assert "Not filed in public" in report.read_text(encoding="utf-8")
    assert not [request for request in desk.hub.requests if crash.id in request]
    desk.hub.private = True
    assert desk.file()[1].startswith("private")
    assert desk.ours == []
    assert desk.file("--private-ok")[1].startswith("create")


@pytest.mark.nightly
def test_a_harmless_end_of_the_process_is_no_secret(desk: Desk) -> None:
    """The process was killed from outside, or exited with its own code."""
    for bug, cause in enumerate(("SIGKILL", "exit 3")):
        failure = Failure("death", cause, frames=(Frame("redis.native", f"read_{bug}", 3),))
        desk.seen(bug, failure=failure)
    desk.file()
    assert len(desk.ours) == 2


@pytest.mark.integration
def test_a_token_in_a_trace_is_not_repeated(desk: Desk) -> None:
    """A subject that prints its environment must not make us publish it."""
    failure = occurrence().failure
    leaky = Failure("exception", "E", f"m {TOKEN}", "", failure.frames, (), f"env: {TOKEN}")
    desk.seen(failure=leaky, data=b"x", run="r")
    for path in desk.home.root.rglob("*"):  # the stored crash has the subject's own output
        if path.is_file() and TOKEN.encode() in path.read_bytes():
            path.write_bytes(path.read_bytes().replace(TOKEN.encode(), b"replaced"))
    desk.file()
    assert TOKEN not in json.dumps(desk.hub.issues)


@pytest.mark.integration
def test_json_has_the_same_information(desk: Desk) -> None:
    """One JSON object has the repository, whether changes were made, and each action."""
    crash = desk.seen()
    code, out, _ = desk.file("--json")
    record = json.loads(out)
    assert code == 0
    assert (record["repo"], record["done"]) == ("octo/hello", True)
    (action,) = record["actions"]
    assert (action["action"], action["crash"], action["issue"]) == ("create", crash.id, 1)


@pytest.mark.integration
def test_many_issues_are_read_page_by_page(desk: Desk) -> None:
    """Our issue is found after hundreds of others."""
    crash = desk.seen()
    desk.file()
    issue = desk.hub.issues.pop(1)
    for number in range(2, 260):
        other = markers.owner(f"crash-{number:012x}")
        desk.hub.issues[number] = {**issue, "number": number, "body": other}
    desk.hub.issues[1300] = {**issue, "number": 1300, "url": f"{issue['url']}300"}
    code, out, _ = desk.file()
    assert (code, out.split()[:3]) == (0, ["skip", crash.id, "#1300"])


def test_an_error_in_the_attached_test_does_not_stop_the_filing(desk: Desk, monkeypatch) -> None:
    monkeypatch.setattr("fuzzfarm.triage.export.standalone.pytest_file", lambda *_: 1 / 0)
    desk.seen()
    code, _, error = desk.file()
    assert (code, "ZeroDivisionError" in error) == (0, True)
    assert "No regression test" in desk.hub.issues[1]["body"]


def widen(desk, crash, source):
    widening = Widening(time.time(), f"parse({source!r})", source)
    store.add(desk.home, crash.id, lambda known: dataclasses.replace(known, widening=widening))


@pytest.mark.integration
def test_the_issue_learns_of_each_further_input_once(desk):
    crash = desk.seen()
    widen(desk, crash, "first")
    assert desk.file()[2] == "1 create\n"
    assert "parse('first')" in desk.hub.issues[1]["body"]
    assert "passed before" not in desk.file()[1]
    widen(desk, crash, "second")
    assert desk.file()[2] == "1 comment\n"
    assert any("parse('second')" in comment["body"] for comment in desk.hub.comments.values())
    assert "passed before" not in desk.file()[1]
