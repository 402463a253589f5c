"""Describes a completed or planned filing action for one line of output."""

from __future__ import annotations

import dataclasses

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.triage.github import body
from fuzzfarm.triage.github.decisions import (
    Action,
    Adopt,
    Close,
    Create,
    Heal,
    Private,
    Reopen,
    Skip,
    Update,
)


@dataclasses.dataclass(frozen=True, slots=True)
class Done:
    """One line of output: the action `what` for `crash`, and the `number` of its issue.

    `what` is create, adopt, update, close, reopen, heal, private, skip, postpone or fail.
    """

    what: str
    crash: Crash
    number: int | None = None
    url: str = ""
    why: str = ""


def describe(action: Action) -> Done:
    """Return the description of an action, whether it was run or only planned."""
    crash = action.crash
    if isinstance(action, Create):
        return Done("create", crash, why=body.title(crash))
    if isinstance(action, Private):
        return Done("private", crash, why=action.reason)
    if isinstance(action, Skip):
        number, url = (action.thread.number, action.thread.url) if action.thread else (None, "")
        return Done("postpone" if action.tomorrow else "skip", crash, number, url, action.reason)
    number, url = action.thread.number, action.thread.url
    match action:
        case Adopt():
            return Done("adopt", crash, number, url, "the issue was filed under an older crash ID")
        case Update(total=total, comment=comment):
            how = "comment edited" if comment else "comment added"
            return Done("update", crash, number, url, f"seen {total.count:,} times, {how}")
        case Close(passed=passed):
            why = f"{passed.tries} passing replays of {passed.version or 'the current code'}"
            return Done("close", crash, number, url, why)
        case Reopen(failed=failed):
            why = f"failed again in {failed.version or 'the current code'}"
            return Done("reopen", crash, number, url, why)
        case Heal(keeper=keeper):
            return Done(
                "heal",
                crash,
                number,
                url,
                f"a duplicate of #{keeper}, which another machine filed at the same time",
            )
