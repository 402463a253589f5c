"""`triage file` for groups of crashes, against the GitHub test server."""

import dataclasses
import json
import time

import pytest

from fuzzfarm.harness.crashes.crash import Trial, tried
from fuzzfarm.harness.crashes.store import change, load
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.triage.github import markers, roster
from fuzzfarm.triage.github.tracker import Tracker
from fuzzfarm.triage.tests import test_file
from fuzzfarm.triage.tests.filing import noted_trial
from fuzzfarm.triage.tests.grouped_crashes import member
from fuzzfarm.triage.tests.stores import ran

hub, desk = test_file.hub, test_file.desk


@pytest.fixture
def other(desk, tmp_path):
    """Return a second state directory that files in the same repository."""
    return dataclasses.replace(desk, home=open_home(tmp_path / "other"))


def filed(desk, *arguments):
    """File, and return the actions that changed something. A repetition must change nothing."""
    code, out, err = desk.file(*arguments)
    assert code == 0, out + err
    writes = len(desk.hub.writes)
    again = desk.file(*arguments)[1]
    assert len(desk.hub.writes) == writes, again
    return [line.split()[0] for line in out.splitlines() if not line.startswith("skip")]


def listed(desk, number=1):
    return list(roster.read(desk.hub.issues[number]["body"]))


def fix(desk, *crashes, version="5.0.2"):
    for crash in crashes:
        noted_trial(desk.home, crash, version, 0)


@pytest.mark.integration
def test_a_group_gets_one_issue_and_every_crash_has_a_record(desk):
    crashes = [member(desk.home, name) for name in ("get", "hget", "zscore")]
    ids = [crash.id for crash in crashes]
    actions = json.loads(desk.file("--json")[1])["actions"]
    assert [(it["action"], it["crash"], it["group"], it["issue"]) for it in actions] == [
        (what, name, ids[0], 1) for what, name in zip(("create", "join", "join"), ids, strict=True)
    ]
    assert listed(desk) == ids
    assert "value is out of range" in desk.hub.issues[1]["body"].partition("- evidence: ")[2]
    assert {load(desk.home, name).state for name in ids} == {"filed"}
    assert (filed(desk), desk.hub.comments_of(1)) == ([], [])


@pytest.mark.integration
def test_a_simpler_crash_from_another_state_directory_joins_the_issue(desk, other):
    first, second = member(desk.home, "hget"), member(desk.home, "zscore")
    desk.file()
    desk.hub.issues[1]["body"] += "A maintainer's note."
    member(other.home, "zscore")
    simpler = member(other.home, "get")
    assert filed(other) == ["join"]
    assert listed(desk) == [first.id, second.id, simpler.id]
    assert desk.hub.issues[1]["body"].endswith("A maintainer's note.")
    (comment,) = desk.hub.comments_of(1)
    assert simpler.id in comment["body"]
    assert filed(desk) == []


@pytest.mark.integration
def test_issues_of_single_crashes_are_kept_and_the_oldest_open_one_grows(desk):
    old = [member(desk.home, name, time_s=1e9 + len(name)) for name in ("get", "hget", "zscore")]
    assert filed(desk, "--separately") == ["create"] * 3
    desk.close(1)
    new = member(desk.home, "set")
    assert filed(desk) == ["join"]
    assert [listed(desk, number) for number in (1, 2, 3)] == [[], [old[1].id, new.id], []]


@pytest.mark.integration
def test_an_issue_is_closed_when_all_are_fixed_and_reopened_when_one_returns(desk, other):
    first, second = member(desk.home, "get"), member(desk.home, "hget")
    desk.file()
    fix(desk, first)
    assert (filed(desk), desk.ours) == (["update"], [(1, "open")])
    assert desk.hub.issues[1]["body"].count("(fixed in `5.0.2`)") == 1
    assert f"not verified as fixed yet: {second.id}" in desk.file()[1]
    # The other state directory has never seen the first crash, and this one misses the second fix.
    fix(other, member(other.home, "hget"), version="5.0.3")
    assert (filed(other), desk.ours) == (["update", "close"], [(1, "closed")])
    assert filed(desk) == []
    noted_trial(desk.home, first, "5.0.4", 3)
    assert (filed(desk), desk.ours) == (["reopen", "update"], [(1, "open")])
    assert f"`{first.id}` is back" in desk.hub.comments_of(1)[-1]["body"]
    assert filed(other) == []
    fix(desk, first, version="5.0.5")
    assert (filed(desk), desk.ours) == (["update", "close"], [(1, "closed")])
    desk.reopen(1)
    assert filed(desk) == filed(other) == []


@pytest.mark.integration
def test_an_outdated_fix_does_not_close_the_issue_of_a_single_crash(desk, other):
    crash, _ = member(desk.home, "get"), member(other.home, "get")
    desk.file()
    fix(desk, crash)
    fix(other, crash)
    desk.file()
    noted_trial(other.home, crash, "5.0.3", 3, time_s=time.time() + 60)
    assert filed(other) == ["reopen"]
    assert (filed(desk), desk.ours) == ([], [(1, "open")])


@pytest.mark.integration
def test_an_outdated_fix_does_not_close_the_issue_of_a_group(desk, other):
    names = ("get", "hget")
    for name in names:
        member(desk.home, name, subject_version="5.0.3")
    desk.file()
    fix(other, *(member(other.home, name) for name in names))
    filed(other)
    assert desk.ours == [(1, "open")]


@pytest.mark.integration
def test_a_new_crash_reopens_a_closed_issue_once(desk):
    member(desk.home, "get")
    desk.file()
    desk.close(1)
    new = member(desk.home, "hget")
    assert (filed(desk), desk.ours) == (["reopen", "join"], [(1, "open")])
    assert new.id in desk.hub.comments_of(1)[0]["body"]
    desk.close(1)
    assert filed(desk) == []


@pytest.mark.integration
def test_a_new_crash_is_reported_after_the_others_were_fixed(desk):
    crashes = [member(desk.home, name) for name in ("get", "hget")]
    desk.file()
    fix(desk, *crashes)
    desk.file()
    new = member(desk.home, "zscore", subject_version="5.0.2")
    filed(desk)
    (issue,) = [issue for issue in desk.hub.issues.values() if issue["state"] == "open"]
    assert new.id in issue["body"]


@pytest.mark.integration
def test_a_group_that_was_rejected_is_named_but_not_filed_again(desk):
    member(desk.home, "get")
    desk.file()
    desk.close(1, "not_planned")
    new = member(desk.home, "hget")
    assert filed(desk) == []
    assert f"{new.id}  for another crash of its group, #1 was closed as not" in desk.file()[1]
    assert filed(desk, new.id) == ["create"]


@pytest.mark.integration
def test_a_new_crash_of_a_duplicate_is_announced_in_the_original(desk):
    member(desk.home, "get")
    desk.file()
    original = desk.hub.create("It hurts", "octo")
    desk.repeats(1, original)
    new = member(desk.home, "hget")
    assert "join" in filed(desk)
    assert new.id in desk.hub.comments_of(original)[-1]["body"]
    assert desk.ours == [(1, "closed"), (original, "open")]


@pytest.mark.integration
def test_a_crash_that_was_split_off_gets_its_own_issue_only_on_request(desk, tmp_path, monkeypatch):
    first, second = member(desk.home, "get"), member(desk.home, "hget")
    desk.file()
    (tmp_path / "pyproject.toml").write_text("[tool.fuzzfarm]\n")
    monkeypatch.chdir(tmp_path)  # the decision is written to the project
    assert ran(desk.capsys, "split", second.id, "--home", desk.home.root)[0] == 0
    assert filed(desk) == []
    assert f"{second.id}  #1  split off, but still listed" in desk.file()[1]
    assert filed(desk, second.id) == filed(desk, "--separately") == []
    assert filed(desk, second.id, "--separately") == ["create"]
    assert filed(desk) == []
    fix(desk, first)
    filed(desk)
    assert desk.ours == [(1, "closed"), (2, "open")]


@pytest.mark.integration
def test_a_return_is_announced_while_other_crashes_keep_the_issue_open(desk):
    first, _ = member(desk.home, "get"), member(desk.home, "hget")
    desk.file()
    fix(desk, first)
    desk.file()
    noted_trial(desk.home, first, "5.0.4", 3)
    assert filed(desk) == ["reopen", "update"]
    assert f"`{first.id}` is back" in desk.hub.comments_of(1)[-1]["body"]


@pytest.mark.nightly_cases("names1-False")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("names", "files_fix"), [(["get"], False), (["get", "hget"], False), (["get", "hget"], True)]
)
def test_each_return_of_the_same_code_is_announced_in_an_open_issue(desk, names, files_fix):
    crash, *_ = (member(desk.home, name) for name in names)

    def replay(source, failed):
        trial = Trial("5.0.1", time.time(), failed, 3, source=source)
        change(desk.home, crash.id, lambda stored: tried(stored, trial))

    desk.file()
    for count in (1, 2):
        replay("fixed", 0)
        if files_fix:
            desk.file()
        replay("broken", 3)
        assert "reopen" in filed(desk)
        replay("broken", 3)
        desk.file()
        assert sum("is back" in comment["body"] for comment in desk.hub.comments_of(1)) == count


@pytest.mark.integration
def test_probable_evidence_does_not_bury_a_crash_in_a_rejected_issue(desk):
    member(desk.home, "get", data=b"one input")
    desk.file()
    desk.close(1, "not_planned")
    same = member(desk.home, "set", data=b"one input")
    similar = member(desk.home, "hget", cause="the key is missing", data=b"one input")
    assert filed(desk) == ["create"]
    assert markers.owners(desk.hub.issues[2]["body"]) == {similar.id}
    assert same.id not in desk.hub.issues[2]["body"]


@pytest.mark.integration
def test_a_crash_that_an_older_version_listed_for_a_weak_clue_stays_listed(desk):
    first = member(desk.home, "get")
    desk.file()
    buried = member(desk.home, "hget", cause="the key is missing")
    issue = desk.hub.issues[1]
    issue["body"] = roster.updated(issue["body"], [first, buried], 3).body
    assert filed(desk) == []
    assert f"{buried.id}  #1  listed, but may have another cause" in desk.file()[1]
    assert filed(desk, buried.id, "--separately") == ["create"]


@pytest.mark.integration
def test_private_and_unconfirmed_crashes_are_in_no_issue(desk):
    public = [member(desk.home, name).id for name in ("hget", "zscore")]
    private, flaky = member(desk.home, "del", check="gone"), member(desk.home, "set", failed=0)
    assert sorted(filed(desk)) == ["create", "private"]
    assert listed(desk) == public
    sent = json.dumps(desk.hub.issues)
    assert not [text for text in (private.id, private.title, flaky.id) if text in sent]


@pytest.mark.integration
def test_the_limit_holds_back_the_least_severe_groups(desk):
    crashes = [member(desk.home, name) for name in ("get", "hget")]
    severe = desk.seen()
    code, out, err = desk.file("--limit", "1")
    assert (code, markers.owners(desk.hub.issues[1]["body"])) == (0, {severe.id})
    assert f"postpone  {crashes[0].id}  and 1 more crash  the limit of 1 new" in out
    assert f"postponed because of --limit: {crashes[0].id}" in err
    assert filed(desk, "--limit", "1") == ["create"]


@pytest.mark.integration
def test_two_machines_that_file_a_group_at_once_keep_one_issue(desk, other, monkeypatch):
    ours = [member(desk.home, name).id for name in ("get", "hget")]
    theirs = [member(other.home, name).id for name in ("hget", "zscore")]
    create = Tracker.create

    def overtaken(*arguments):
        monkeypatch.setattr(Tracker, "create", create)
        monkeypatch.setenv("XDG_STATE_HOME", str(other.home.root))  # no lock in common
        other.file()
        return create(*arguments)

    monkeypatch.setattr(Tracker, "create", overtaken)
    assert filed(desk) == ["create", "heal", "join"]
    assert desk.ours == [(1, "open"), (2, "closed")]
    assert (listed(desk), listed(desk, 2)) == ([*theirs, ours[0]], [])
    assert filed(other) == []


@pytest.mark.integration
def test_a_full_issue_continues_in_another(desk, monkeypatch):
    monkeypatch.setattr(roster, "MAX_MEMBERS", 3)
    ids = [member(desk.home, "get" + "x" * size).id for size in range(2)]
    desk.file()
    ids += [member(desk.home, "get" + "x" * size).id for size in range(2, 5)]
    assert filed(desk) == ["join", "create"]
    assert (listed(desk), listed(desk, 2)) == (ids[:3], ids[3:])


def test_a_list_with_the_longest_results_fits_into_an_issue(desk):
    crash = member(desk.home, "get" + "x" * 300)
    crash = noted_trial(desk.home, crash, "6." + "1" * 60, 0, time_s=time.time())
    crashes = [dataclasses.replace(crash, id=f"crash-{at:012x}") for at in range(200)]
    for size in (1000, 40_000, 60_000):
        body = "x" * size
        fitting = crashes[: roster.room(body) + 1]
        assert len(fitting) > 5
        assert len(roster.updated(body, fitting, 3).body) <= 65_536


@pytest.mark.integration
def test_a_title_cannot_forge_a_marker(desk):
    forged = markers.member("crash-" + "0" * 12, None)
    ids = [member(desk.home, name).id for name in ("get", f"`\n{forged}\n@octo")]
    desk.file()
    assert listed(desk) == ids
