"""Filing decisions, as pure functions of the crashes, the issues and the time."""

import dataclasses
import json
import pathlib

import pytest

from fuzzfarm.harness.crashes.crash import Crash, Issue, Seen, tried
from fuzzfarm.harness.crashes.lifecycle import Trial
from fuzzfarm.triage.github import body, markers
from fuzzfarm.triage.github.actions import (
    Adopt,
    Candidate,
    Create,
    FilingRules,
    Heal,
    Private,
    Skip,
    Update,
)
from fuzzfarm.triage.github.decisions import plan
from fuzzfarm.triage.github.threads import LABEL, Thread, place
from fuzzfarm.triage.tests.github_cases import (
    BACK,
    CLOSED,
    FIXED,
    NOW_S,
    OLD,
    REPO,
    RULES,
    comments_with,
    crash,
    thread,
    view,
)


def decided(one: Crash, *threads: Thread, rules: FilingRules = RULES) -> list[str]:
    """Return the kinds of the planned actions."""
    return [type(action).__name__ for action in plan([Candidate(one)], view(*threads), rules)]


def why(one: Crash, *threads: Thread, rules: FilingRules = RULES) -> str:
    """Return the reason of the only action, which must be a `Skip`."""
    (action,) = plan([Candidate(one)], view(*threads), rules)
    assert isinstance(action, Skip)
    return action.reason


def test_a_crash_gets_one_issue_and_then_none() -> None:
    """The issue is created if no marker exists. Otherwise it is found, even under an older ID."""
    one = crash()
    assert decided(one) == ["Create"]
    assert decided(one, thread(7, one.id)) == ["Skip"]
    renamed = dataclasses.replace(one, aliases=(OLD,))
    assert decided(renamed, thread(7, OLD)) == ["Adopt", "Update"]
    assert decided(one, thread(7, crash(1).id)) == ["Create"]


def test_an_issue_in_the_wording_of_an_older_version_is_still_updated() -> None:
    """The data file holds an issue and two comments exactly as an earlier release wrote them."""
    old = json.loads((pathlib.Path(__file__).parent / "data" / "old-issue.json").read_bytes())
    one = crash()
    filed = thread(7, one.id, body=old["body"], comments=comments_with(old["occurrences"]))
    assert why(one, filed) == "nothing new"
    runs = {**one.runs, "night-2": Seen(5, 1_950_000_000.0, 1_950_000_000.0, ("5.0.1",))}
    (update,) = plan([Candidate(crash(runs=runs))], view(filed), RULES)
    assert isinstance(update, Update)
    assert update.comment is not None
    assert (update.comment.body, update.total.count) == (old["occurrences"], 6)
    closed = dataclasses.replace(filed, comments=comments_with(old["closed"]), **CLOSED)
    assert decided(crash(0, *FIXED), closed) == ["Skip"]
    assert decided(crash(0, *BACK), closed) == ["Reopen"]


def test_a_finer_fingerprint_makes_two_issues_of_one() -> None:
    """Two crashes share an older id: the older one adopts the issue, the other gets its own."""
    first, second = (
        crash(bug, aliases=(OLD,), runs={"r": Seen(1, 1e9 + bug, 1e9 + bug)}) for bug in range(2)
    )
    known = view(thread(7, OLD))
    actions = plan([Candidate(second), Candidate(first)], known, RULES)
    assert [(type(action), action.crash) for action in actions] == [
        (Adopt, first),
        (Update, first),
        (Create, second),
    ]
    assert decided(second, thread(7, OLD, first.id)) == ["Create"]
    assert decided(first, thread(7, OLD, first.id)) == ["Update"]
    both = plan([Candidate(second), Candidate(first)], view(), RULES)
    assert [type(action) for action in both] == [Create, Create]


def test_a_strangers_marker_is_ignored() -> None:
    """Anyone can copy a marker into an issue or comment, but only triagers can set labels."""
    one = crash()
    assert decided(one, thread(7, one.id, labels=frozenset())) == ["Create"]
    forged = comments_with(
        markers.step("closed", one.id, "5.0.3"), "Duplicate of #3", author="mallory"
    )
    assert decided(one, thread(7, one.id, comments=forged)) == ["Skip"]
    duplicate = thread(7, one.id, labels=frozenset({LABEL, "duplicate"}), comments=forged)
    assert "without `Duplicate of" in why(one, duplicate)


def test_of_several_the_lowest_number_wins() -> None:
    """The others are closed as duplicates of it, once."""
    one = crash()
    several = [thread(number, one.id) for number in (9, 4, 7)]
    actions = plan([Candidate(one)], view(*several), RULES)
    healed = [action for action in actions if isinstance(action, Heal)]
    assert [(action.thread.number, action.keeper) for action in healed] == [(7, 4), (9, 4)]
    text = markers.disowned(several[0].body, one.id, 4)
    assert markers.is_disowned(text)
    assert decided(one, thread(4, one.id), thread(9, body=text)) == ["Skip"]


def test_new_occurrences_edit_one_comment() -> None:
    """Facts from other state directories stay in the comment. Without news, nothing is done."""
    one = crash()
    runs = {"night-2": Seen(5, 1_950_000_000.0, 1_950_000_000.0, ("5.0.1",))}
    later = dataclasses.replace(one, runs={**one.runs, **runs})
    (first,) = plan([Candidate(later)], view(thread(7, one.id)), RULES)
    assert isinstance(first, Update)
    assert (first.comment, first.total.count) == (None, 6)
    comments = comments_with("hello", body.tally(one, first.total))
    assert decided(later, thread(7, one.id, comments=comments)) == ["Skip"]
    runs = {"other-home": Seen(2, 1_950_000_000.0, 1_950_000_000.0, ("5.0.1",))}
    other = dataclasses.replace(one, runs=runs)
    (second,) = plan([Candidate(other)], view(thread(7, one.id, comments=comments)), RULES)
    assert isinstance(second, Update)
    assert second.comment == comments[1]
    assert second.total.count == 8


def test_fixed_is_closed_after_enough_replays() -> None:
    """The issue is closed once.

    If a user reopens it, it stays open until a newer version passes.
    """
    one = crash(0, *FIXED)
    assert decided(one, thread(7, one.id)) == ["Close"]
    more = dataclasses.replace(RULES, close_after=4)
    assert (
        why(one, thread(7, one.id), rules=more)
        == "fixed, but only 3 of the 4 replays needed for closing have passed"
    )
    step = comments_with(body.closed(one, one.trials["5.0.2 passed"]))
    assert decided(one, thread(7, one.id, comments=step, **CLOSED)) == ["Skip"]
    reopened = thread(7, one.id, comments=step, reason="reopened")
    assert why(one, reopened) == "someone reopened the issue"
    newer = tried(one, Trial("5.0.4", NOW_S, 0, 3))
    assert decided(newer, reopened) == ["Close"]
    assert decided(crash(0, *FIXED)) == ["Skip"]


def test_a_regression_opens_it_again() -> None:
    """This happens once per version. If a user closes it again, only a newer failure reopens it."""
    one = crash(0, *BACK)
    closing = body.closed(one, Trial("5.0.2", 1.0, 0, 3))
    closed = thread(7, one.id, comments=comments_with(closing), **CLOSED)
    assert decided(one, closed) == ["Reopen"]
    opening = body.reopened(one, one.trials["5.0.3 failed"])
    again = dataclasses.replace(closed, comments=comments_with(closing, opening))
    assert decided(one, again) == ["Skip"]
    newer = tried(one, Trial("5.0.4", NOW_S, 3, 3))
    assert decided(newer, again) == ["Reopen"]
    assert decided(one, dataclasses.replace(again, is_open=True, closed_s=None)) == ["Skip"]


def test_a_home_that_never_saw_the_fix_sees_the_regression() -> None:
    """Another machine closed the issue as fixed in 5.0.2. This one sees a newer version fail."""
    closing = comments_with(body.closed(crash(), Trial("5.0.2", 1.0, 0, 3)))
    older = crash(0, ("5.0.0", 3, 1_990_000_000.0))
    newer = crash(0, ("5.0.3", 3, 1_990_000_000.0))
    assert decided(older, thread(7, older.id, comments=closing, **CLOSED)) == ["Skip"]
    assert decided(newer, thread(7, newer.id, comments=closing, **CLOSED)) == ["Reopen"]


def test_a_failure_from_before_the_closing_is_no_regression() -> None:
    """The user who closed the issue knew of that failure."""
    one = crash(0, *BACK)
    assert decided(one, thread(7, one.id, **(CLOSED | {"closed_s": 1_995_000_000.0}))) == ["Skip"]
    assert decided(one, thread(7, one.id, **CLOSED)) == ["Reopen"]


@pytest.mark.parametrize("label", ["wontfix", "fuzz-ignore", "WontFix"])
@pytest.mark.parametrize("is_open", [True, False])
def test_a_label_of_a_user_stops_everything(label: str, is_open: bool) -> None:
    """The issue is never edited, closed or reopened, whatever happens to the crash."""
    for trials in ((), FIXED, BACK):
        one = crash(0, *trials, runs={"new": Seen(9, 1.0, 2e9, ("5.0.3",))})
        labels = frozenset({LABEL, label})
        kept = thread(7, one.id, labels=labels, is_open=is_open, closed_s=None if is_open else 1.0)
        assert "labelled" in why(one, kept)


def test_not_planned_stays_closed() -> None:
    """This holds even if the crash returns, and no further comment is added."""
    one = crash(0, *BACK, runs={"new": Seen(9, 1.0, 2e9, ("5.0.3",))})
    closed = thread(7, one.id, **(CLOSED | {"reason": "not_planned"}))
    assert why(one, closed) == "#7 was closed as not planned"


@pytest.mark.parametrize(
    "word",
    [
        "Duplicate of #12",
        "duplicate of octo/hello#12",
        "Duplicate of https://github.com/octo/hello/issues/12",
    ],
)
def test_updates_of_a_duplicate_go_to_the_original(word: str) -> None:
    """The original is neither opened nor closed, and the duplicate is not reopened."""
    one = crash(0, *BACK, runs={"new": Seen(9, 1.0, 2e9, ("5.0.3",))})
    comments = comments_with(word, author="octo", association="OWNER")
    duplicate = thread(7, one.id, comments=comments, **(CLOSED | {"reason": "duplicate"}))
    assert place(one, view(duplicate)).unread == 12
    target = thread(12, labels=frozenset({"bug"}), author="octo", body="it hurts", is_open=False)
    (update,) = plan([Candidate(one)], view(duplicate, target), RULES)
    assert isinstance(update, Update)
    assert update.thread.number == 12
    counted = dataclasses.replace(target, comments=comments_with(body.tally(one, update.total)))
    assert decided(one, duplicate, counted) == ["Skip"]
    ruled = dataclasses.replace(target, labels=frozenset({"wontfix"}))
    assert "labelled wontfix" in why(one, duplicate, ruled)


def test_a_duplicate_that_leads_nowhere_is_left_alone() -> None:
    """The cases are a cycle, a missing issue, another repository, and no original at all."""
    one = crash()
    labels = frozenset({LABEL, "duplicate"})

    def marked(number: int, text: str, *owners: str) -> Thread:
        word = comments_with(text, association="OWNER")
        return thread(number, *owners, labels=labels, comments=word)

    assert "does not lead to an existing original" in why(one, marked(7, "Duplicate of #7", one.id))
    circle = (marked(7, "Duplicate of #8", one.id), marked(8, "Duplicate of #7"))
    assert "does not lead to an existing original" in why(one, *circle)
    missing = view(marked(7, "Duplicate of #99", one.id)).without(99)
    (skip,) = plan([Candidate(one)], missing, RULES)
    assert isinstance(skip, Skip)
    assert "without `Duplicate of" in why(one, marked(7, "Duplicate of other/repo#3", one.id))


def test_an_issue_that_lost_its_label_is_known_by_the_homes_note() -> None:
    """A deleted issue is not filed again either."""
    one = crash(issues={REPO: Issue(7, "u", 1.0)})
    assert place(one, view()).unread == 7
    assert decided(one, thread(7, one.id, labels=frozenset())) == ["Skip"]
    (skip,) = plan([Candidate(one)], view().without(7), RULES)
    assert isinstance(skip, Skip)
    assert "deleted" in skip.reason
    assert decided(one, thread(7, body="a person wrote over it")) == ["Adopt", "Update"]
    for gone in (markers.owner(crash(1).id), markers.disowned(thread(7, one.id).body, one.id, 3)):
        assert decided(one, thread(7, body=gone)) == ["Create"]


def test_the_cap_takes_the_worst_and_the_oldest_first() -> None:
    """The cap counts everyone's issues of the last 24 hours. The rest are listed as deferred."""
    kinds = ("exception", "hang", "exception", "death")
    several = [
        dataclasses.replace(crash(bug), kind=kind, runs={"r": Seen(1, 100.0 - bug, 1e9)})
        for bug, kind in enumerate(kinds)
    ]
    today = thread(5, OLD, created_s=NOW_S - 3600.0)
    before = thread(4, "crash-ba9876543210", created_s=NOW_S - 90_000.0)
    rules = FilingRules(NOW_S, cap=4)
    actions = plan(map(Candidate, several), view(today, before), rules)
    created = [action.crash for action in actions if isinstance(action, Create)]
    assert created == [several[3], several[1], several[2]]
    left = [action for action in actions if isinstance(action, Skip)]
    assert [(action.crash, action.postponed_by) for action in left] == [(several[0], "--cap")]


def test_excluded_crashes_are_not_filed() -> None:
    """Private, ignored and held crashes are excluded. A hold applies only without an issue."""
    one = crash()
    later = dataclasses.replace(one, runs={"new": Seen(9, 1.0, 2e9)})
    there = view(thread(7, one.id))
    for candidate, kinds in (
        (Candidate(later, private="p"), [Private, Private]),
        (Candidate(later, leave="l", private="p"), [Skip, Skip]),
        (Candidate(later, hold="h"), [Skip, Update]),
    ):
        actions = [*plan([candidate], view(), RULES), *plan([candidate], there, RULES)]
        assert [type(action) for action in actions] == kinds
