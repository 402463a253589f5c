"""Describes a completed or planned filing action for one line of output."""

from __future__ import annotations

import dataclasses

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.triage.github import body
from fuzzfarm.triage.github.actions import (
    Action,
    Adopt,
    Close,
    Create,
    Heal,
    Private,
    Relist,
    Reopen,
    Replace,
    Skip,
    Update,
    Widen,
)
from fuzzfarm.triage.github.drafts import IssueDraft


@dataclasses.dataclass(frozen=True, slots=True)
class Listed:
    """A crash that is known only from its issue."""

    id: str
    title: str


@dataclasses.dataclass(frozen=True, slots=True)
class Done:
    """One line of output: the action `what` for `crash`, and the `number` of its issue.

    `what` is create, join, adopt, update, close, reopen, heal, comment, private, skip, postpone
    or fail.
    """

    what: str
    crash: Crash | Listed
    number: int | None = None
    url: str = ""
    why: str = ""
    others: tuple[Crash, ...] = ()
    """The other crashes of the group that the action applies to."""
    postponed_by: str = ""
    draft: IssueDraft | None = None
    """The content that a dry run would send, if it is to be shown."""


def describe(action: Action) -> Done:
    """Return the description of an action, whether it was run or only planned."""
    if isinstance(action, Create):
        return Done("create", action.crash, why=body.title(action.crash), others=action.others)
    if isinstance(action, Replace):
        why = f"the bug is back, and its issue #{action.thread.number} is locked"
        return Done("create", action.crash, why=why, others=action.others)
    if isinstance(action, Private):
        return Done("private", action.crash, why=action.reason)
    number, url = (action.thread.number, action.thread.url) if action.thread else (None, "")
    if isinstance(action, Skip):
        what = "postpone" if action.postponed_by else "skip"
        return Done(
            what, action.crash, number, url, action.reason, action.others, action.postponed_by
        )
    what, why = _change(action)
    return Done(what, action.crash, number, url, why, action.others)


def _change(action: Adopt | Relist | Update | Widen | Close | Reopen | Heal) -> tuple[str, str]:
    """Return the name and the reason of an action on an existing issue."""
    match action:
        case Adopt():
            return "adopt", "the issue was filed under an older crash ID"
        case Relist(is_joining=True):
            return "join", "added to the issue of its group"
        case Relist():
            return "update", "the list of crashes has new replay results"
        case Update(total=total, comment=comment):
            return (
                "update",
                f"seen {total.count:,} times, comment {'edited' if comment else 'added'}",
            )
        case Widen():
            return "comment", "an input that passed before fails now"
        case Close(passed=passed, count=count):
            each = f"all {count:,} crashes are fixed: " if count > 1 else ""
            version = passed.version or "the current code"
            return "close", f"{each}{passed.tries} passing replays of {version}"
        case Reopen(failed=failed, is_new=is_new):
            how = "a new crash of the group failed" if is_new else "failed again"
            return "reopen", f"{how} in {failed.version or 'the current code'}"
        case Heal(keeper=keeper):
            return "heal", f"a duplicate of #{keeper}, which another machine filed at the same time"
