"""Adapts a plan to locked issues, which a workflow's token can edit but cannot comment on.

A maintainer's token could comment, but all machines must come to the same decision.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.triage.github.actions import (
    Action,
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
from fuzzfarm.triage.github.threads import Thread

NO_COMMENT: Final = "the issue is locked, so it gets no comment"


def respecting_locks(actions: Sequence[Action]) -> Iterator[Action]:
    """Yield the actions without comments on locked issues, and replace those that would reopen."""
    returns = {
        action.thread.number: action
        for action in actions
        if isinstance(action, Reopen) and action.thread.is_locked and not action.thread.is_open
    }
    moved: dict[int, list[Action]] = {number: [] for number in returns}
    for action in actions:
        thread = _thread_of(action)
        if thread and thread.number in moved:
            moved[thread.number].append(action)
        elif thread and thread.is_locked and _only_comments(action, thread):
            yield Skip(action.crash, NO_COMMENT, thread, others=action.others)
        else:
            yield action
    for number, reopen in returns.items():
        others = {crash.id: crash for action in moved[number] for crash in action.crashes}
        del others[reopen.crash.id]
        steps = tuple(action for action in moved[number] if isinstance(action, Reopen | Relist))
        yield Replace(reopen.crash, reopen.thread, steps, others=tuple(others.values()))


def _thread_of(action: Action) -> Thread | None:
    if isinstance(action, Create | Private | Heal):
        return None
    return action.thread


def _only_comments(action: Action, thread: Thread) -> bool:
    if isinstance(action, Close):
        return not thread.is_open
    return isinstance(action, Update | Widen | Reopen)
