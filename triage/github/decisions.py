"""Plans the GitHub actions for each crash, as a pure function of crashes, issues and the time."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Iterator

from fuzzfarm.harness.crashes.cause_groups.severity import Rank, rank_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.triage.github import closing, markers, occurrences
from fuzzfarm.triage.github.actions import (
    Action,
    Adopt,
    Candidate,
    Create,
    FilingRules,
    Heal,
    Private,
    Replace,
    Skip,
    Update,
    Widen,
)
from fuzzfarm.triage.github.group_decisions import regrouped
from fuzzfarm.triage.github.locked_issues import respecting_locks
from fuzzfarm.triage.github.occurrences import OccurrenceTotals
from fuzzfarm.triage.github.threads import CrashIssues, KnownIssues, Thread, ids, matching, place

DAY_S = 24 * 3600.0


def plan(candidates: Iterable[Candidate], view: KnownIssues, rules: FilingRules) -> list[Action]:
    """Return the actions to run. New issues come last, the most severe first, within the limits.

    The view must already hold every issue that `threads.place` reports as `unread`.
    """
    actions: list[Action] = []
    chosen = sorted(candidates, key=lambda one: (one.crash.first_s, one.crash.id))
    merged = {name for one in chosen for name in one.crash.aliases}
    for candidate in chosen:
        for action in decide(candidate, view, rules):
            is_alias = isinstance(action, Create) and action.crash.id in merged
            why = "its ID is an alias of another crash"
            actions.append(Skip(action.crash, why) if is_alias else action)
            # Later decisions must see the markers that this action adds or removes.
            match action:
                case Adopt(crash=crash, thread=thread):
                    view = view.having(adopted(crash, view.threads[thread.number]))
                case Heal(crash=crash, thread=thread, keeper=keeper):
                    text = markers.disowned(thread.body, crash.id, keeper)
                    view = view.having(dataclasses.replace(thread, body=text))
    actions = list(respecting_locks(regrouped(actions, chosen, view, rules)))
    new = sorted(
        (action for action in actions if isinstance(action, Create | Replace)), key=urgency
    )
    changes = [action for action in actions if not isinstance(action, Create | Replace)]
    return [*changes, *_limited(new, view, rules)]


def _limited(
    new: list[Create | Replace], view: KnownIssues, rules: FilingRules
) -> Iterator[Action]:
    """Yield the new issues that the limits allow, and postpone the others."""
    allowed = max(0, rules.cap - filed_today(view, rules.now_s))
    option = "--cap"
    why = f"the cap of {rules.cap} new issues in 24 hours is reached"
    if rules.limit is not None and rules.limit <= allowed:
        allowed = rules.limit
        option = "--limit"
        why = f"the limit of {rules.limit} new issues for one run is reached"
    yield from new[:allowed]
    for create in new[allowed:]:
        reason = f"{why}; a later run will file it"
        yield Skip(create.crash, reason, postponed_by=option, others=create.others)


def urgency(create: Create | Replace) -> tuple[Rank, int, float, str]:
    """Return the sort key for filing: the most harmful first, then the largest, then the oldest."""
    rank = min(map(rank_of, create.crashes))
    return (rank, -len(create.others), create.crash.first_s, create.crash.id)


def filed_today(view: KnownIssues, now_s: float) -> int:
    """Return the number of fuzzfarm's issues that were created in the last 24 hours."""
    return sum(
        thread.is_ours and thread.created_s > now_s - DAY_S for thread in view.threads.values()
    )


def decide(candidate: Candidate, view: KnownIssues, rules: FilingRules) -> tuple[Action, ...]:
    """Return the actions for one crash, in order, without regard to its group or the limits."""
    crash = candidate.crash
    if candidate.leave:
        return (Skip(crash, candidate.leave),)
    if candidate.private:
        return (Private(crash, candidate.private),)
    found = place(crash, view)
    if found.unread is not None:
        raise ValueError(f"#{found.unread} must be read before anything is decided")
    is_listed = found.thread is not None and not matching(crash, view)
    if is_listed and candidate.is_leaving and crash.state != "fixed":
        return (Create(crash, is_leaving=True),)
    if is_listed:  # the issue of a group counts only the occurrences of its first crash
        skip = Skip(crash, found.refusal or "nothing new", found.thread)
        return widening(crash, found) or (skip,)
    if found.thread is None:
        fixed = "fixed before it was filed" if crash.state == "fixed" else ""
        why = found.refusal or fixed or candidate.hold
        return (Skip(crash, why) if why else Create(crash),)
    healed = tuple(Heal(crash, other, found.thread.number) for other in found.others)
    if found.refusal:
        return (*healed, Skip(crash, found.refusal, found.thread))
    changes: tuple[Action, ...] = ()
    if crash.id not in found.thread.owners:
        changes = (Adopt(crash, found.thread),)
    if found.target is not None and (update := news(crash, found.target, view)):
        changes = (*changes, update)
    if found.target is found.thread:
        changes = (*changes, *closing.close_or_reopen(crash, found.thread, view, rules))
    changes = (*changes, *widening(crash, found))
    if found.target is found.thread:
        why = closing.skip_reason(crash, found.thread, rules)
    else:
        why = f"nothing new; #{found.thread.number} is a duplicate of this issue"
    return (*healed, *(changes or (Skip(crash, why, found.target),)))


def widening(crash: Crash, found: CrashIssues) -> tuple[Widen, ...]:
    """Return the comment about an input that has stopped passing, unless the issue has it."""
    thread = found.target
    if thread is None or found.refusal or not crash.is_open or has_widening(crash, thread):
        return ()
    return (Widen(crash, thread),)


def has_widening(crash: Crash, thread: Thread) -> bool:
    """Return whether an issue needs no comment about an input that has stopped passing."""
    if crash.widening is None:
        return True
    marker = markers.widened(crash.widening.source)
    texts = (thread.body, *(comment.body for comment in thread.comments or ()))
    return any(marker in text for text in texts)


def adopted(crash: Crash, thread: Thread) -> Thread:
    """Return the issue with the crash's marker added to its body."""
    text = f"{thread.body.rstrip()}\n\n{markers.owner(crash.id)}\n"
    return dataclasses.replace(thread, body=text)


def news(crash: Crash, thread: Thread, view: KnownIssues) -> Update | None:
    """Return an update, or None if the issue already has all the data that is stored locally.

    Each account has its own occurrence comment, because it may lack permission to edit others.
    """
    names = sorted(ids(crash))
    counting = [
        comment
        for comment in thread.comments or ()
        if any(markers.counts(comment.body, name) for name in names)
    ]
    trusted = [comment for comment in view.trusted(thread) if comment in counting]
    own = [comment for comment in trusted if view.is_own(comment)]
    known = recorded(thread.body, names) if thread.owners else OccurrenceTotals()
    for comment in trusted:
        known = occurrences.joined(known, recorded(comment.body, names))
    mine = occurrences.of(crash)
    total = occurrences.joined(known, mine)
    # Data from an untrusted account is not merged in, but it is not repeated either.
    others = [recorded(comment.body, names) for comment in counting if comment not in trusted]
    is_posted = any(not one.older and occurrences.joined(one, mine) == one for one in others)
    if (total == known or is_posted) and len(own) < 2:
        return None
    return Update(crash, thread, total, own[0] if own else None, tuple(own[1:]))


def recorded(text: str, names: Iterable[str]) -> OccurrenceTotals:
    """Return the occurrences that an issue body or a comment records under any of these IDs."""
    tally = OccurrenceTotals()
    for name in names:
        tally = occurrences.joined(tally, occurrences.from_record(markers.read_facts(text, name)))
    return tally
