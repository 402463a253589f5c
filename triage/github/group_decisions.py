"""Turns the actions for single crashes into the actions for their groups.

Groups change as evidence arrives, but an issue keeps the crashes that it lists. A group therefore
only decides where a crash without an issue goes. The list in an issue decides when it is closed.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterator, Mapping, Sequence

from fuzzfarm.harness.crashes.cause_groups.causes import shares_strong_evidence
from fuzzfarm.harness.crashes.cause_groups.groups import Group
from fuzzfarm.harness.crashes.crash import Crash, Trial
from fuzzfarm.triage.github import closing, roster
from fuzzfarm.triage.github.actions import (
    Action,
    Candidate,
    Close,
    Create,
    FilingRules,
    Relist,
    Reopen,
    Skip,
)
from fuzzfarm.triage.github.threads import (
    CrashIssues,
    KnownIssues,
    Thread,
    ids,
    is_duplicate,
    place,
)

MAX_NAMED = 3
"""The number of crash IDs that a reason names."""


def regrouped(
    actions: Sequence[Action],
    candidates: Sequence[Candidate],
    view: KnownIssues,
    rules: FilingRules,
) -> list[Action]:
    """Return the actions with one new issue for each group, and with the issues of groups updated.

    `actions` are the decisions about each candidate alone.
    """
    unfiled = {action.crash.id for action in actions if isinstance(action, Create)}
    places = {it.crash.id: place(it.crash, view) for it in candidates if not it.private}
    groups = {it.group.simplest.id: it.group for it in candidates if it.group is not None}
    joining = collections.defaultdict[int, list[Crash]](list)
    of_groups = [
        action for group in groups.values() for action in _placed(group, unfiled, places, joining)
    ]
    replaced = {crash.id for group in groups.values() for crash in group.members} & unfiled
    kept = [action for action in actions if action.crash.id not in replaced]
    for number, own in _by_issue(candidates, places, unfiled).items():
        found = min((places[it.crash.id] for it in own), key=lambda it: bool(it.refusal))
        thread = view.threads[number]
        is_wanted = any(not it.leave for it in own) and roster.read(thread.body)
        if found.refusal or not (joining[number] or is_wanted):
            continue
        handled = {it.crash.id for it in own if not it.leave}
        kept = [
            action
            for action in kept
            if action.crash.id not in handled or not isinstance(action, Close | Reopen | Skip)
        ]
        changes = list(
            _maintained(found, _known(thread, own, candidates), joining[number], view, rules)
        )
        shown = {crash.id for it in (*kept, *changes) for crash in it.crashes}
        rest = [it for it in own if not it.leave and it.crash.id not in shown]
        kept += [*changes, *_skipped(rest, thread, view, rules)]
    return [*kept, *of_groups]


def _by_issue(
    candidates: Sequence[Candidate], places: Mapping[str, CrashIssues], unfiled: set[str]
) -> dict[int, list[Candidate]]:
    """Return the candidates that belong to each issue, by its number."""
    found = collections.defaultdict[int, list[Candidate]](list)
    for candidate in candidates:
        own = places.get(candidate.crash.id, CrashIssues())
        if own.thread is not None and own.unread is None and candidate.crash.id not in unfiled:
            found[own.thread.number].append(candidate)
    return found


def _known(
    thread: Thread, own: Sequence[Candidate], candidates: Sequence[Candidate]
) -> list[Crash]:
    """Return an issue's crashes, and those that it lists although they belong to another issue."""
    listed = roster.read(thread.body).keys()
    others = (it for it in candidates if not it.private and not listed.isdisjoint(ids(it.crash)))
    return list({it.crash.id: it.crash for it in (*own, *others)}.values())


def _placed(
    group: Group,
    unfiled: set[str],
    places: Mapping[str, CrashIssues],
    joining: dict[int, list[Crash]],
) -> Iterator[Action]:
    """Add a group's crashes without an issue to `joining`, or else yield the actions for them."""
    new = [crash for crash in group.members if crash.id in unfiled]
    filed = [(it, places.get(it.id, CrashIssues())) for it in group.members if it.id not in unfiled]
    usable = {
        crash.id: found
        for crash, found in filed
        if found.thread and found.target and not (found.refusal or found.unread)
    }
    tracked = [crash for crash in group.members if crash.id in usable]
    for member, found in filed:
        if found.unread and not usable:
            barred = new
        elif found.refusal:  # a decision about one bug must not hide a merely similar one
            same = (crash for crash in new if shares_strong_evidence(crash, [member]))
            barred = [crash for crash in same if not shares_strong_evidence(crash, tracked)]
        else:
            continue
        if barred:
            why = found.refusal or f"#{found.unread} was filed"
            reason = f"for another crash of its group, {why}; give the crash ID to file it alone"
            yield Skip(barred[0], reason, others=tuple(barred[1:]))
            new = [crash for crash in new if crash not in barred]
    for found in sorted(usable.values(), key=_preference):
        assert found.thread is not None, "it was checked above"
        others = joining[found.thread.number]
        free = max(roster.room(found.thread.body) - len(others), 0)
        others += new[:free]
        new = new[free:]
    for at in range(0, len(new), roster.MAX_MEMBERS):
        first, *rest = new[at : at + roster.MAX_MEMBERS]
        yield Create(first, group=group, others=tuple(rest))


def _preference(found: CrashIssues) -> tuple[bool, bool, int]:
    """Return the sort key that puts the best issue for new members first: the oldest open one."""
    assert found.thread is not None, "only issues are compared"
    return is_duplicate(found.thread), not found.thread.is_open, found.thread.number


def _maintained(
    found: CrashIssues,
    known: Sequence[Crash],
    joining: Sequence[Crash],
    view: KnownIssues,
    rules: FilingRules,
) -> Iterator[Action]:
    """Yield the actions that update an issue's list of crashes, and close or reopen the issue.

    Reopening comes before the list and closing after it. An interrupted command then never leaves
    a closed issue that lists a failing crash.
    """
    assert found.thread is not None, "the crashes have an issue"
    target = found.target or found.thread
    thread = view.threads[found.thread.number]
    crashes = (*known, *joining)
    change = roster.updated(thread.body, crashes, rules.close_after)
    failing = _failing(change.body, thread, view)
    last = closing.last_step(known[0], thread, view.trusted(thread))
    is_own = target.number == thread.number  # the original of a duplicate is left as it is
    if is_own and (last.what == "closed" if last and thread.is_open else not thread.is_open):
        back = [
            crash
            for crash in known
            if not failing.isdisjoint(ids(crash))
            and (crash in change.returned or closing.regression(crash, thread, last))
        ]
        # A crash may have been added while another machine closed the issue.
        missed = [it for it in known if last and last.what == "closed" and it.id in failing]
        for crash in (*back, *joining, *missed)[:1]:
            trial = roster.failed(crash) or Trial(None, crash.last_s, 0, 0)
            yield Reopen(crash, thread, trial, is_new=not back)
    elif is_own:
        # Other crashes have kept the issue open, and an edit of its list notifies nobody.
        unfixed = [crash for crash in known if not failing.isdisjoint(ids(crash))]
        if returns := list(_returns(unfixed, change, thread)):
            yield max(returns, key=lambda action: action.failed.time_s)
    if change.body != thread.body:
        first, *others = joining or known[:1]
        yield Relist(first, thread, target, crashes, bool(joining), others=tuple(others))
    results = [it for it in roster.read(change.body).values() if it and it.is_fixed]
    if is_own and results and not failing:
        newest = max(results, key=roster.order)
        trial = Trial(newest.version or None, newest.time_s, 0, rules.close_after)
        for crash in known:  # the list does not record commits
            passed = roster.passed(crash, rules.close_after)
            if passed and round(passed.time_s, 3) == newest.time_s:
                trial = dataclasses.replace(trial, provenance=passed.provenance)
        if closing.is_due(known[0], thread, view, trial):
            yield Close(known[0], thread, trial, count=len(results))


def _returns(
    crashes: Sequence[Crash], change: roster.RosterUpdate, thread: Thread
) -> Iterator[Reopen]:
    """Yield a comment for each crash that fails after a listed or a locally stored fix."""
    for crash in crashes:
        if crash in change.returned and (failed := roster.failed(crash)):
            results = map(roster.read(thread.body).get, ids(crash))
            fixed_s = max(result.time_s for result in results if result)
            yield Reopen(crash, thread, failed, fixed_s=fixed_s)
        else:
            yield from closing.unannounced_return(crash, thread)


def _failing(body: str, thread: Thread, view: KnownIssues) -> set[str]:
    """Return the listed crashes that are not known to be fixed, and have no issue of their own."""
    moved = {
        name
        for other in view.threads.values()
        if other.number != thread.number and other.is_ours and not is_duplicate(other)
        for name in other.owners - thread.owners
    }
    listed = roster.read(body).items()
    return {name for name, result in listed if not (result and result.is_fixed)} - moved


def _skipped(
    candidates: Sequence[Candidate], thread: Thread, view: KnownIssues, rules: FilingRules
) -> Iterator[Skip]:
    """Yield one action for the crashes that need none, and one for each that has left the group.

    Older versions grouped by weak clues too. Filing all those crashes again would flood a tracker.
    """
    crashes = []
    first = next((each for each in candidates if each.crash.id in thread.owners), None)
    for candidate in candidates:
        crash = candidate.crash
        if candidate.is_split and crash.id not in thread.owners and crash.state != "fixed":
            why = "split off, but still listed; give its ID and --separately to file it alone"
            yield Skip(crash, why, thread)
        elif first and first.crash.is_open and crash.is_open and candidate.group != first.group:
            why = "listed, but may have another cause; give its ID and --separately to file it"
            yield Skip(crash, why, thread)
        else:
            crashes.append(crash)
    if crashes:
        why = _skip_reason(crashes, thread, view, rules)
        yield Skip(crashes[0], why, thread, others=tuple(crashes[1:]))


def _skip_reason(
    crashes: Sequence[Crash], thread: Thread, view: KnownIssues, rules: FilingRules
) -> str:
    """Return the reason why the issue of a group needs no action for these crashes."""
    body = roster.updated(thread.body, crashes, rules.close_after).body
    failing = sorted(_failing(body, thread, view))
    if thread.is_open and failing and any(crash.state == "fixed" for crash in crashes):
        more = f" and {len(failing) - MAX_NAMED:,} more" if len(failing) > MAX_NAMED else ""
        return f"not verified as fixed yet: {', '.join(failing[:MAX_NAMED])}{more}"
    return "nothing new"
