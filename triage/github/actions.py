"""The inputs of a filing plan, and the actions that it consists of."""

from __future__ import annotations

import dataclasses

from fuzzfarm.harness.crashes.cause_groups.groups import Group
from fuzzfarm.harness.crashes.crash import Crash, Trial
from fuzzfarm.triage.github.occurrences import OccurrenceTotals
from fuzzfarm.triage.github.threads import Comment, Thread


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
    group: Group | None = None
    """The group whose issue the crash shares, or None if the crash is filed alone."""
    is_split: bool = False
    """Whether a user has taken the crash out of all groups."""
    is_leaving: bool = False
    """Whether the crash gets its own issue even if the issue of a group lists it."""
    is_dismissed: bool = False
    """Whether the repository dismisses the crash, which the next run of its job will remove."""


@dataclasses.dataclass(frozen=True, slots=True)
class FilingRules:
    """The current time, the limits on new issues, and the passing replays needed to close."""

    now_s: float
    cap: int = 10
    """The most new issues in 24 hours."""
    close_after: int = 3
    limit: int | None = None
    """The most new issues of one command, or None if only `cap` applies."""


@dataclasses.dataclass(frozen=True, slots=True)
class _ForCrashes:
    """An action for `crash`. It also applies to `others`, which share the crash's issue."""

    crash: Crash
    others: tuple[Crash, ...] = dataclasses.field(default=(), kw_only=True)

    @property
    def crashes(self) -> tuple[Crash, ...]:
        """All crashes that the action applies to."""
        return (self.crash, *self.others)


@dataclasses.dataclass(frozen=True, slots=True)
class Create(_ForCrashes):
    """File a new issue. `group` and `is_leaving` are those of the candidate."""

    group: Group | None = None
    is_leaving: bool = False


@dataclasses.dataclass(frozen=True, slots=True)
class Relist(_ForCrashes):
    """Update the list of crashes in an issue with what is stored about `listed`.

    With `is_joining`, the crashes of the action are new, which a comment on `target` announces.
    """

    thread: Thread
    target: Thread
    listed: tuple[Crash, ...]
    is_joining: bool


@dataclasses.dataclass(frozen=True, slots=True)
class Adopt(_ForCrashes):
    """Add the crash's marker to an issue that was filed under an older crash ID."""

    thread: Thread


@dataclasses.dataclass(frozen=True, slots=True)
class Update(_ForCrashes):
    """Write `total` into the occurrence comment: edit `comment`, or post one if it is None.

    `extra` holds redundant occurrence comments from a race, whose text is replaced.
    """

    thread: Thread
    total: OccurrenceTotals
    comment: Comment | None
    extra: tuple[Comment, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Widen(_ForCrashes):
    """Comment that the crash now also fails for an input that passed before."""

    thread: Thread


@dataclasses.dataclass(frozen=True, slots=True)
class Close(_ForCrashes):
    """Close the issue as fixed and comment on it. An already closed issue only gets the comment."""

    thread: Thread
    passed: Trial
    count: int = 1
    """The number of crashes of the issue. `passed` then has the newest version that one needed."""


@dataclasses.dataclass(frozen=True, slots=True)
class Reopen(_ForCrashes):
    """Reopen the issue and comment with the failing version.

    An open issue only gets the comment.
    """

    thread: Thread
    failed: Trial
    is_new: bool = False
    """Whether the crash was not part of the issue when the issue was closed."""
    fixed_s: float = 0.0
    """The time of the fix that the crash has returned from, if the issue has stayed open."""


@dataclasses.dataclass(frozen=True, slots=True)
class Replace(_ForCrashes):
    """File a copy of a closed and locked issue instead of reopening it.

    `steps` were planned for the locked issue, and are applied to the new one.
    """

    thread: Thread
    steps: tuple[Reopen | Relist, ...]


@dataclasses.dataclass(frozen=True, slots=True)
class Heal(_ForCrashes):
    """Close an issue that was filed twice as a duplicate of issue `keeper`, and unmark it."""

    thread: Thread
    keeper: int


@dataclasses.dataclass(frozen=True, slots=True)
class Private(_ForCrashes):
    """Write a report into the state directory instead of filing an issue."""

    reason: str


@dataclasses.dataclass(frozen=True, slots=True)
class Skip(_ForCrashes):
    """Do nothing. `thread` is the crash's issue, if any."""

    reason: str
    thread: Thread | None = None
    postponed_by: str = ""
    """The option whose limit holds a new issue back until a later run, or empty."""


Action = Create | Relist | Adopt | Update | Widen | Close | Reopen | Replace | Heal | Private | Skip
