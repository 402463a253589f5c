"""Models a repository's issues and comments, and finds the issue that belongs to a crash."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Mapping

from fuzzfarm.harness.crashes import attribution
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.triage.github import markers, roster

LABEL = "fuzz-crash"
"""The label by which fuzzfarm finds its issues.

Only users with triage permission can set labels, so a stranger's issue with a copied marker is
ignored.
"""
LEAVE_ALONE = ("wontfix", "fuzz-ignore")
"""The labels with which a maintainer stops fuzzfarm from changing an issue."""
DUPLICATE = "duplicate"
NOT_PLANNED = "not_planned"
MAX_DUPLICATES = 5
"""The longest chain of duplicates that is followed."""

_SUBJECT = re.compile(
    r"(?m)^Found by fuzzfarm as `crash-\w+` with "
    r"`(?P<target>\w+):[\w-]+@(?P<code>[\w.]{1,200}(?<!\.py):[\w.]{1,200})"
)
_CLOSING_S = 3600.0
"""The most time between our clock at a closing and GitHub's, which includes retries."""
_MAY_TRIAGE = ("OWNER", "MEMBER", "COLLABORATOR")
_CODE = re.compile(r"(`+|~~~+).*?\1", re.DOTALL)
"""The pattern of inline code and code blocks in Markdown."""


@dataclasses.dataclass(frozen=True, slots=True)
class Comment:
    """One comment. `association` is GitHub's name for the author's role in the repository."""

    id: int
    body: str
    author: str
    association: str
    created_s: float


@dataclasses.dataclass(frozen=True, slots=True)
class Thread:
    """One issue, with times in Unix seconds. `comments` is None until the comments are read."""

    number: int
    url: str
    title: str
    body: str
    author: str
    labels: frozenset[str]
    is_open: bool
    reason: str
    """The state reason: `completed`, `not_planned`, `duplicate`, `reopened` or empty."""
    created_s: float
    closed_s: float | None = None
    comments: tuple[Comment, ...] | None = None
    original: int | None = 0
    """The number of the issue that this one duplicates, according to GitHub.

    It is 0 if GitHub links no issue of this repository, and None if GitHub has not been asked yet.
    """
    is_locked: bool = False

    @property
    def is_ours(self) -> bool:
        """Whether the issue has fuzzfarm's label."""
        return self.has(LABEL)

    @property
    def owners(self) -> frozenset[str]:
        """The IDs of the crashes that the issue is marked with."""
        return markers.owners(self.body)

    @property
    def is_dismissed(self) -> bool:
        """Whether fuzzfarm has closed the issue because of a dismissal, and nobody has since."""
        if self.is_open or self.closed_s is None:
            return False
        return abs(self.closed_s - markers.read_dismissal(self.body)) < _CLOSING_S

    def has(self, label: str) -> bool:
        """Return whether the issue has the label, ignoring case as GitHub does."""
        return any(label.casefold() == name.casefold() for name in self.labels)


@dataclasses.dataclass(frozen=True, slots=True)
class KnownIssues:
    """The known issues of a repository, by number. `gone` lists numbers that do not exist.

    `login` is the account of the token, or empty if GitHub does not reveal it.
    """

    repo: str
    threads: Mapping[int, Thread] = dataclasses.field(default_factory=dict)
    gone: frozenset[int] = frozenset()
    login: str = ""

    @property
    def authors(self) -> frozenset[str]:
        """The accounts that filed fuzzfarm's issues. Other machines may use other accounts."""
        return frozenset(
            thread.author for thread in self.threads.values() if thread.is_ours and thread.owners
        )

    def trusted(self, thread: Thread) -> tuple[Comment, ...]:
        """Return the comments that may affect decisions, oldest first.

        Their authors are this account, other accounts that filed fuzzfarm's issues, and users with
        triage permission.
        """
        known = self.authors | {self.login} - {""}
        return tuple(
            comment
            for comment in sorted(thread.comments or (), key=lambda comment: comment.id)
            if comment.association in _MAY_TRIAGE or comment.author in known
        )

    def is_own(self, comment: Comment) -> bool:
        """Return whether this account wrote the comment, and may therefore edit it.

        If the account is unknown, every comment passed here counts as its own.
        """
        return not self.login or comment.author == self.login

    def replacement(self, number: int) -> Thread | None:
        """Return the issue that was filed because issue `number` was locked, or None."""
        found = (
            thread
            for thread in self.threads.values()
            if thread.number > number
            and thread.is_ours
            and markers.read_replaced(thread.body) == number
        )
        return min(found, key=lambda thread: thread.number, default=None)

    def having(self, *threads: Thread) -> KnownIssues:
        """Return the view with these issues added or replaced."""
        return dataclasses.replace(
            self, threads={**self.threads, **{thread.number: thread for thread in threads}}
        )

    def without(self, number: int) -> KnownIssues:
        """Return the view with this issue recorded as nonexistent."""
        return dataclasses.replace(self, gone=self.gone | {number})


@dataclasses.dataclass(frozen=True, slots=True)
class CrashIssues:
    """The issues that belong to a crash. If `unread` is set, that issue must be read first.

    `thread` is the crash's issue. `target` receives updates: the same issue, or the original that
    it was marked as a duplicate of. `others` are redundant issues that were filed in a race.
    `refusal` is the reason why nothing may be changed, if there is one.
    """

    thread: Thread | None = None
    target: Thread | None = None
    others: tuple[Thread, ...] = ()
    refusal: str = ""
    unread: int | None = None


def ids(crash: Crash) -> frozenset[str]:
    """Return the crash's ID and its aliases."""
    return frozenset({crash.id, *crash.aliases})


def place(crash: Crash, view: KnownIssues) -> CrashIssues:
    """Find a crash's issue. Of several, choose the one a maintainer kept, or else the oldest.

    A crash without an issue of its own belongs to the first issue that lists it.
    """
    noted = _noted(crash, view)
    if noted is not None and noted not in view.threads and noted not in view.gone:
        return CrashIssues(unread=noted)
    found = matching(crash, view) or listing(crash, view)[:1]
    if not found:
        gone = noted in view.gone
        return CrashIssues(refusal=f"its issue #{noted} was deleted or moved" if gone else "")
    thread, *rest = found
    free = tuple(other for other in rest if not is_decided(other))
    refusal = next((_ruled(one) for one in found if _ruled(one)), "")
    if refusal:
        return CrashIssues(thread, thread, free, refusal)
    if thread.comments is None:
        return CrashIssues(thread, thread, free, unread=thread.number)
    followed = _followed(CrashIssues(thread, thread, free), view)
    if followed.target in free:  # a maintainer kept a later issue
        others = tuple(other for other in free if other != followed.target)
        return dataclasses.replace(followed, thread=followed.target, others=others)
    return followed


def matching(crash: Crash, view: KnownIssues) -> list[Thread]:
    """Return all issues of the crash, the lowest number first.

    A finer fingerprint can split one crash into several, which then share an older ID. An issue
    that is marked only with that older ID belongs to the first crash that adopts it.
    """
    noted = _noted(crash, view)

    def is_its(thread: Thread) -> bool:
        if not thread.is_ours and thread.number != noted:
            return False
        if crash.id in thread.owners:
            return True
        if thread.owners:
            return thread.owners <= _ids_in(thread, crash)
        return thread.number == noted and not markers.is_disowned(thread.body)

    found = [thread for _, thread in sorted(view.threads.items()) if is_its(thread)]
    found = _without_replaced(found)
    if any(crash.id in thread.owners for thread in found):
        # A maintainer's decision on an issue with only an older ID applies to that issue alone.
        return [thread for thread in found if crash.id in thread.owners or not is_decided(thread)]
    return found


def _ids_in(thread: Thread, crash: Crash) -> frozenset[str]:
    """Return the IDs under which an issue may have a crash, given the subject that it names."""
    found = _SUBJECT.search(thread.body) if crash.example.owner else None
    if found is None or found["target"] != crash.target:
        return ids(crash)
    return attribution.ids_on(crash, found["code"])


def listing(crash: Crash, view: KnownIssues) -> list[Thread]:
    """Return the issues of groups that list the crash, the lowest number first."""
    names = ids(crash)
    noted = _noted(crash, view)
    found = [
        thread
        for _, thread in sorted(view.threads.items())
        if (thread.is_ours or thread.number == noted)
        and not roster.read(thread.body).keys().isdisjoint(names)
    ]
    return _without_replaced(found)


def _without_replaced(threads: list[Thread]) -> list[Thread]:
    replaced = {markers.read_replaced(thread.body) for thread in threads}
    return [thread for thread in threads if thread.number not in replaced]


def _noted(crash: Crash, view: KnownIssues) -> int | None:
    """Return the issue number that is stored with the crash for this repository, or None."""
    return crash.issues[view.repo].number if view.repo in crash.issues else None


def _followed(found: CrashIssues, view: KnownIssues) -> CrashIssues:
    """Follow the chain of issues marked as duplicates, and make its end the `target`."""
    target = found.target
    passed = {0}
    while target is not None and is_duplicate(target):
        passed.add(target.number)
        if target.original is None:
            return dataclasses.replace(found, unread=target.number)
        number = target.original or _duplicate_of(target, view)
        first = found.thread.number if found.thread else 0
        if number is None:
            why = f"#{target.number} is marked as a duplicate, without `Duplicate of #NUMBER`"
            return dataclasses.replace(found, refusal=why)
        if number in view.gone or number in passed or len(passed) > MAX_DUPLICATES:
            why = (
                f"#{first} is marked as a duplicate of #{number}, which does not lead to an "
                "existing original issue"
            )
            return dataclasses.replace(found, refusal=why)
        while (later := view.replacement(number)) and later.number not in passed:
            number = later.number
        target = view.threads.get(number)
        if target is None or target.comments is None:
            return dataclasses.replace(found, unread=number)
        if _ruled(target):
            return dataclasses.replace(found, refusal=_ruled(target))
    return dataclasses.replace(found, target=target)


def _ruled(thread: Thread) -> str:
    """Describe a maintainer's decision to ignore the issue; empty if there is none."""
    for label in LEAVE_ALONE:
        if thread.has(label):
            return f"#{thread.number} is labelled {label}"
    not_planned = not thread.is_open and thread.reason == NOT_PLANNED and not thread.is_dismissed
    return f"#{thread.number} was closed as not planned" if not_planned else ""


def is_decided(thread: Thread) -> bool:
    """Return whether the issue was marked to be ignored or as a duplicate."""
    return bool(_ruled(thread)) or is_duplicate(thread)


def is_duplicate(thread: Thread) -> bool:
    """Return whether the issue was marked as a duplicate."""
    return thread.has(DUPLICATE) or (not thread.is_open and thread.reason == DUPLICATE)


def _duplicate_of(thread: Thread, view: KnownIssues) -> int | None:
    """Return the last issue of this repository that is named by "Duplicate of", or None.

    Code is ignored, because it may quote the message of a crash.
    """
    pattern = re.compile(
        rf"duplicate of (?:(?:https?://[^\s/]+/)?{re.escape(view.repo)}(?:#|/issues/)|#)(\d+)\b",
        re.IGNORECASE,
    )
    texts = [thread.body, *(comment.body for comment in view.trusted(thread))]
    numbers = [int(number) for text in texts for number in pattern.findall(_CODE.sub("", text))]
    return numbers[-1] if numbers else None
