"""`triage file` with locked issues, on which its token cannot comment."""

import pytest

from fuzzfarm.harness.crashes.store import load
from fuzzfarm.triage.github.tracker import Tracker
from fuzzfarm.triage.tests import test_file_groups
from fuzzfarm.triage.tests.filing import noted_trial
from fuzzfarm.triage.tests.github_state import REPO, planned
from fuzzfarm.triage.tests.grouped_crashes import member
from fuzzfarm.triage.tests.test_file_groups import filed, fix, listed

hub, desk, other = test_file_groups.hub, test_file_groups.desk, test_file_groups.other
pytestmark = pytest.mark.integration
REPLACED = [(1, "closed"), (2, "open")]


def closed_and_locked(desk, *names):
    crashes = [member(desk.home, name) for name in names]
    desk.file()
    fix(desk, *crashes)
    desk.file()
    desk.lock(1)
    return crashes


@pytest.mark.parametrize("names", [["get"], ["get", "hget"]])
def test_a_bug_that_returns_gets_a_new_issue_each_time(desk, other, names):
    crash = closed_and_locked(desk, *names)[-1]
    fix(other, *(member(other.home, name) for name in names))
    assert filed(other) == []
    noted_trial(desk.home, crash, "5.0.3", 3)
    assert "#1 is locked" in desk.file(yes=False)[1]
    assert filed(desk)[0] == "create"
    assert "from #1, which is locked" in desk.hub.issues[2]["body"]
    assert "is back" in desk.hub.comments_of(2)[0]["body"]
    filed(other)  # its fix is outdated
    assert desk.ours == REPLACED
    assert {load(each.home, crash.id).issues[REPO].number for each in (desk, other)} == {2}
    desk.lock(2)
    fix(desk, crash, version="5.0.4")
    assert "close" in filed(desk)
    noted_trial(desk.home, crash, "5.0.5", 3)
    filed(desk)
    assert desk.ours == [(1, "closed"), (2, "closed"), (3, "open")]


def test_a_new_crash_of_a_locked_group_gets_a_new_issue_within_the_cap(desk):
    first, _ = closed_and_locked(desk, "get", "hget")
    noted_trial(desk.home, first, "5.0.3", 3)
    new = member(desk.home, "zscore")
    assert filed(desk, "--cap", "1") == ["postpone"]
    filed(desk)
    assert desk.ours == REPLACED
    assert listed(desk, 2) == [*listed(desk, 1), new.id]


@pytest.mark.core
def test_an_open_locked_issue_is_maintained_without_comments(desk):
    first = member(desk.home, "get")
    desk.file()
    desk.lock(1)
    member(desk.home, "get", run="night-2")
    assert filed(desk) == []
    second = member(desk.home, "hget")
    assert filed(desk) == ["join"]
    fix(desk, first, second)
    assert (filed(desk), desk.ours) == (["update", "close"], [(1, "closed")])
    desk.reopen(1)
    assert filed(desk) == []
    assert not [request for request in desk.hub.writes if "comments" in request]


def test_a_lost_answer_leads_to_no_duplicate(desk):
    noted_trial(desk.home, *closed_and_locked(desk, "get"), "5.0.3", 3)
    desk.hub.faults = planned(("POST issues", "502 after"))
    filed(desk)
    assert desk.ours == REPLACED


def test_the_later_of_two_simultaneous_replacements_is_closed(desk, monkeypatch):
    noted_trial(desk.home, *closed_and_locked(desk, "get"), "5.0.3", 3)
    create = Tracker.create
    monkeypatch.setattr(Tracker, "create", lambda *given: create(*given) and create(*given))
    filed(desk)
    assert desk.ours == [*REPLACED, (3, "closed")]


def test_a_duplicate_follows_the_replacement_of_its_original(desk):
    (crash,) = closed_and_locked(desk, "get")
    duplicate = desk.seen(7)
    desk.file("--separately")
    desk.repeats(2, 1)
    assert filed(desk) == []
    noted_trial(desk.home, crash, "5.0.3", 3)
    filed(desk)
    assert any(duplicate.id in comment["body"] for comment in desk.hub.comments_of(3))
