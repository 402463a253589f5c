"""The texts that filing sends to GitHub, which a dry run can show."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage.github import body, markers, roster
from fuzzfarm.triage.github.actions import (
    Action,
    Adopt,
    Close,
    Create,
    Heal,
    Relist,
    Reopen,
    Replace,
    Update,
    Widen,
)
from fuzzfarm.triage.github.body import TargetContent
from fuzzfarm.triage.github.decisions import adopted
from fuzzfarm.triage.github.threads import Thread


@dataclasses.dataclass(frozen=True, slots=True)
class IssueDraft:
    """The content of one action. Each part that the action does not send is empty."""

    title: str = ""
    labels: tuple[str, ...] = ()
    body: str = ""
    """The body of a new issue, or the text that replaces the body of an existing one."""
    comment: str = ""

    def as_text(self) -> str:
        """Return the parts for a terminal, each under its name."""
        lines = [f"title: {self.title}", f"labels: {', '.join(self.labels)}"] if self.title else []
        for name, text in (("body", self.body), ("comment", self.comment)):
            lines += [f"{name}:", text.rstrip("\n")] if text else []
        return "\n".join(lines)


@dataclasses.dataclass(frozen=True, slots=True)
class Drafter:
    """The writer of drafts.

    `told` returns a crash's check summaries and test, and `hide` removes the token from a text.
    """

    content_of: Callable[[Crash], TargetContent]
    hide: Callable[[str], str]
    close_after: int

    def draft(self, action: Action, thread: Thread | None = None) -> IssueDraft:
        """Return what an action sends. `thread` is its issue, if that has changed since the plan.

        The draft of a private crash is empty, because its report is never sent.
        """
        draft = self._unhidden(action, thread)
        texts = (draft.title, draft.body, draft.comment)
        title, text, comment = (published(self.hide(part)) for part in texts)
        return IssueDraft(title, draft.labels, text, comment)

    def _unhidden(self, action: Action, thread: Thread | None) -> IssueDraft:
        crash = action.crash
        text = ""
        comment = ""
        match action:
            case Create():
                text = body.issue(crash, self.content_of(crash), action.others, action.group)
                return IssueDraft(body.title(crash), body.labels(crash), text)
            case Replace(thread=locked):
                # The labels of people and bots, such as "outdated", describe the old issue.
                text = markers.replacing(locked.body, locked.number)
                return IssueDraft(locked.title, body.labels(crash), text)
            case Adopt():
                text = adopted(crash, thread or action.thread).body
            case Heal():
                text = markers.disowned((thread or action.thread).body, crash.id, action.keeper)
            case Update():
                comment = body.tally(crash, action.total)
            case Widen():
                comment = body.widened(crash)
            case Close() if not action.thread.is_locked:
                comment = body.closed(crash, action.passed, action.count)
            case Reopen():
                is_listed = bool(roster.read((thread or action.thread).body))
                comment = body.reopened(
                    crash, action.failed, is_new=action.is_new, is_listed=is_listed
                )
            case Relist():
                return self._relisted(action, thread or action.thread)
        return IssueDraft(body=text, comment=comment)

    def _relisted(self, action: Relist, thread: Thread) -> IssueDraft:
        change = roster.updated(thread.body, action.listed, self.close_after)
        new = [crash for crash in action.crashes if action.is_joining and crash in change.added]
        is_announced = new and not action.target.is_locked
        return IssueDraft(
            body="" if change.body == thread.body else change.body,
            comment=body.joined(new, thread.number) if is_announced else "",
        )
