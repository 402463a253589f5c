"""Plans the GitHub actions for each crash, as a pure function of crashes, issues and the time."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable

from packaging.version import Version

from fuzzfarm.harness.crashes.crash import Crash, Trial
from fuzzfarm.harness.crashes.lifecycle import version_key
from fuzzfarm.triage.github import markers, occurrences
from fuzzfarm.triage.github.occurrences import Tally
from fuzzfarm.triage.github.threads import Comment, Thread, View, ids, place

DAY_S = 24 * 3600.0
SEVERITY = ("death", "memory", "leak", "hang", "oracle", "exception")
"""The kinds of crashes in the order of filing, the most severe first."""


@dataclasses.dataclass(frozen=True, slots=True)
class Candidate:
    """A crash that may be filed. Each nonempty text field is the reason for a restriction.

    With `leave`, the crash is skipped entirely. With `hold`, it gets no new issue, but an existing
    issue is updated. With `private`, nothing about it may be published.
    """

    crash: Crash
    leave: str = ""
    hold: str = ""
    private: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class Rules:
    """The current time, the most new issues in 24 hours, and the passing replays needed to
    close."""

    now_s: float
    cap: int = 10
    close_after: int = 3


@dataclasses.dataclass(frozen=True, slots=True)
class Create:
    """File a new issue."""

    crash: Crash


@dataclasses.dataclass(frozen=True, slots=True)
class Adopt:
    """Add the crash's marker to an issue that was filed under an older crash ID."""

    crash: Crash
    thread: Thread


@dataclasses.dataclass(frozen=True, slots=True)
class Update:
    """Write `total` into the occurrence comment: edit `comment`, or post one if it is None.

    `extra` holds redundant occurrence comments from a race, whose text is replaced.
    """

    crash: Crash
    thread: Thread
    total: Tally
    comment: Comment | None
    extra: tuple[Comment, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Close:
    """Close the issue as fixed and comment on it. An already closed issue only gets the comment."""

    crash: Crash
    thread: Thread
    passed: Trial


@dataclasses.dataclass(frozen=True, slots=True)
class Reopen:
    """Reopen the issue and comment with the failing version.

    An open issue only gets the comment.
    """

    crash: Crash
    thread: Thread
    failed: Trial


@dataclasses.dataclass(frozen=True, slots=True)
class Heal:
    """Close an issue that was filed twice as a duplicate of issue `keeper`, and unmark it."""

    crash: Crash
    thread: Thread
    keeper: int


@dataclasses.dataclass(frozen=True, slots=True)
class Private:
    """Write a report into the state directory instead of filing an issue."""

    crash: Crash
    reason: str


@dataclasses.dataclass(frozen=True, slots=True)
class Skip:
    """Do nothing. `thread` is the crash's issue, if any; `tomorrow` means only postponed."""

    crash: Crash
    reason: str
    thread: Thread | None = None
    tomorrow: bool = False


Action = Create | Adopt | Update | Close | Reopen | Heal | Private | Skip


def plan(candidates: Iterable[Candidate], view: View, rules: Rules) -> list[Action]:
    """Return the actions to run. New issues come last, at most `rules.cap` in 24 hours.

    The view must already hold every issue that `threads.place` reports as `unread`.
    """
    changes: list[Action] = []
    new: list[Create] = []
    chosen = sorted(candidates, key=lambda one: (one.crash.first_s, one.crash.id))
    merged = {name for one in chosen for name in one.crash.aliases}
    for candidate in chosen:
        for action in decide(candidate, view, rules):
            if isinstance(action, Create):
                new.append(action)
                continue
            changes.append(action)
            # Later decisions must see the markers that this action adds or removes.
            match action:
                case Adopt(crash=crash, thread=thread):
                    view = view.having(adopted(crash, view.threads[thread.number]))
                case Heal(crash=crash, thread=thread, keeper=keeper):
                    text = markers.disowned(thread.body, crash.id, keeper)
                    view = view.having(dataclasses.replace(thread, body=text))
    remaining = max(0, rules.cap - filed_today(view, rules.now_s))
    for create in sorted(new, key=lambda create: urgency(create.crash)):
        if create.crash.id in merged:
            changes.append(Skip(create.crash, "its ID is an alias of another crash"))
        elif remaining:
            remaining -= 1
            changes.append(create)
        else:
            why = (
                f"the cap of {rules.cap} new issues in 24 hours is reached; a later run "
                "will file it"
            )
            changes.append(Skip(create.crash, why, tomorrow=True))
    return changes


def urgency(crash: Crash) -> tuple[int, float, str]:
    """Return the sort key for filing: the most severe kind first, then the oldest crash."""
    kind = SEVERITY.index(crash.kind) if crash.kind in SEVERITY else len(SEVERITY)
    return (kind, crash.first_s, crash.id)


def filed_today(view: View, now_s: float) -> int:
    """Return the number of fuzzfarm's issues that were created in the last 24 hours."""
    return sum(
        thread.is_ours and thread.created_s > now_s - DAY_S for thread in view.threads.values()
    )


def decide(candidate: Candidate, view: View, rules: Rules) -> tuple[Action, ...]:
    """Return the actions for one crash, in order, without regard to the daily cap."""
    crash = candidate.crash
    if candidate.leave:
        return (Skip(crash, candidate.leave),)
    if candidate.private:
        return (Private(crash, candidate.private),)
    found = place(crash, view)
    if found.unread is not None:
        raise ValueError(f"#{found.unread} must be read before anything is decided")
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
        changes = (*changes, *_close_or_reopen(crash, found.thread, view, rules))
    if found.target is found.thread:
        why = _skip_reason(crash, found.thread, rules)
    else:
        why = f"nothing new; #{found.thread.number} is a duplicate of this issue"
    return (*healed, *(changes or (Skip(crash, why, found.target),)))


def adopted(crash: Crash, thread: Thread) -> Thread:
    """Return the issue with the crash's marker added to its body."""
    text = f"{thread.body.rstrip()}\n\n{markers.owner(crash.id)}\n"
    return dataclasses.replace(thread, body=text)


def news(crash: Crash, thread: Thread, view: View) -> Update | None:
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
    known = _recorded(thread.body, names) if thread.owners else Tally()
    for comment in trusted:
        known = occurrences.joined(known, _recorded(comment.body, names))
    mine = occurrences.of(crash)
    total = occurrences.joined(known, mine)
    # Data from an untrusted account is not merged in, but it is not repeated either.
    others = [_recorded(comment.body, names) for comment in counting if comment not in trusted]
    is_posted = any(not one.older and occurrences.joined(one, mine) == one for one in others)
    if (total == known or is_posted) and len(own) < 2:
        return None
    return Update(crash, thread, total, own[0] if own else None, tuple(own[1:]))


def _recorded(text: str, names: Iterable[str]) -> Tally:
    """Return the occurrences that an issue body or a comment records under any of these IDs."""
    tally = Tally()
    for name in names:
        tally = occurrences.joined(tally, occurrences.from_record(markers.read_facts(text, name)))
    return tally


def _close_or_reopen(crash: Crash, thread: Thread, view: View, rules: Rules) -> tuple[Action, ...]:
    """Return the action that closes a fixed crash's issue or reopens a regressed one, if any."""
    last = last_step(crash, view.trusted(thread))
    passed, failed = _passed(crash, rules), _failed(crash, thread, last)
    # An untrusted account may already have posted the comment, which is then not repeated.
    posted = last_step(crash, thread.comments or ())
    is_posted = posted is not None and posted.what == ("reopened" if thread.is_open else "closed")
    if passed and (last is None or last.what != "closed"):
        return () if is_posted and not thread.is_open else (Close(crash, thread, passed),)
    if passed and last and thread.is_open and last.version != (passed.version or ""):
        return (Close(crash, thread, passed),)  # someone reopened it; a newer version closes it
    came_back = last is not None and last.what == "closed"
    if failed and (came_back or not thread.is_open or thread.reason == "reopened"):
        return () if is_posted and thread.is_open else (Reopen(crash, thread, failed),)
    return ()


def last_step(crash: Crash, comments: Iterable[Comment]) -> markers.Step | None:
    """Return the last closing or reopening of the crash's issue that the comments record."""
    names = ids(crash)
    steps = [markers.read_step(comment.body) for comment in comments]
    ours = [step for step in steps if step is not None and step.crash in names]
    return ours[-1] if ours else None


def _passed(crash: Crash, rules: Rules) -> Trial | None:
    """Return the verification that shows the fix, or None if it has too few replays."""
    if crash.state != "fixed":
        return None
    passed = max((one for one in crash.trials.values() if not one.failed), key=_order)
    return passed if passed.tries >= rules.close_after else None


def _failed(crash: Crash, thread: Thread, last: markers.Step | None) -> Trial | None:
    """Return the verification that shows a regression after the issue was closed, or None.

    Either the local state directory saw the crash fixed and then failing, or another machine closed
    the issue and the crash fails in a newer version than the fixed one.
    """
    failing = [one for one in crash.trials.values() if one.failed]
    if not failing:
        return None
    failed = max(failing, key=_order)
    if thread.closed_s is not None and failed.time_s <= thread.closed_s:
        return None
    if last is not None and last.what == "reopened":
        # Someone closed it by hand after the reopening, knowing that this version fails.
        return failed if crash.state == "regressed" and failed.version != last.version else None
    if crash.state == "regressed":
        return failed
    if last is None or crash.state in ("fixed", "flaky"):
        return None
    after = version_key(failed.version) > version_key(last.version)
    return failed if after or (not failed.version and not last.version) else None


def _skip_reason(crash: Crash, thread: Thread, rules: Rules) -> str:
    """Return the reason why an existing issue needs no action."""
    if crash.state == "fixed" and thread.is_open:
        passed = [one for one in crash.trials.values() if not one.failed]
        tries = max(passed, key=_order).tries
        if tries < rules.close_after:
            return (
                f"fixed, but only {tries} of the {rules.close_after} replays needed for closing "
                "have passed"
            )
        return "someone reopened the issue"
    return "nothing new"


def _order(trial: Trial) -> tuple[Version, float]:
    return (version_key(trial.version), trial.time_s)
