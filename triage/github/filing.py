"""Runs the planned actions on GitHub, one at a time.

Issues are looked up again before and after one is created. After a rate limit, a timeout or a kill,
the next run finds what exists and adds what is missing.
"""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable, Iterable, Iterator

from fuzzfarm.harness.crashes.crash import Crash, Issue
from fuzzfarm.harness.crashes.store import change
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.github import body, markers, sensitive
from fuzzfarm.triage.github.actions import (
    Action,
    Adopt,
    Candidate,
    Close,
    Create,
    FilingRules,
    Heal,
    Private,
    Relist,
    Reopen,
    Replace,
    Skip,
    Update,
    Widen,
)
from fuzzfarm.triage.github.body import TargetContent
from fuzzfarm.triage.github.closing import is_outdated, last_step
from fuzzfarm.triage.github.decisions import has_widening, news, plan
from fuzzfarm.triage.github.drafts import Drafter, IssueDraft
from fuzzfarm.triage.github.lines import Done, describe
from fuzzfarm.triage.github.retries import RejectedRequest
from fuzzfarm.triage.github.threads import (
    LABEL,
    NOT_PLANNED,
    KnownIssues,
    Thread,
    listing,
    matching,
    place,
)
from fuzzfarm.triage.github.tracker import Tracker
from fuzzfarm.triage.github.unattended.evidence import LocalEvidence
from fuzzfarm.triage.github.unattended.notices import Notice
from fuzzfarm.triage.github.unattended.review import IssueReview, is_watched

MAX_ROUNDS = 3
"""The most attempts to write a comment that another machine keeps overwriting."""


@dataclasses.dataclass(slots=True)
class Filing:
    """The filing of one state directory's crashes in one repository.

    `content_of` returns a crash's check summaries and test. `hide` removes the token from a text.
    """

    tracker: Tracker
    home: Home
    rules: FilingRules
    content_of: Callable[[Crash], TargetContent]
    hide: Callable[[str], str]
    view: KnownIssues
    listed: int = 0
    """The issue number up to which the view is complete."""

    def planned(self, candidates: Iterable[Candidate]) -> list[Action]:
        """Read all relevant issues, and return the planned actions."""
        self._add_listing(self.tracker.labelled())
        candidates = list(candidates)
        for candidate in candidates:
            self._read(candidate)
        return plan(candidates, self.view, self.rules)

    def done(self, actions: Iterable[Action]) -> Iterator[Done]:
        """Run the actions and yield their results.

        A rejection of one crash does not stop others.
        """
        for action in actions:
            try:
                yield from self._run(action)
            except RejectedRequest as refused:
                if not _is_about_one(refused, action):
                    raise
                yield Done("fail", action.crash, why=str(refused))

    def notices(self, evidence: LocalEvidence) -> Iterator[Notice]:
        """Yield the decision about each open issue that no stored crash takes care of."""
        for listed in filter(is_watched, list(self.view.threads.values())):
            try:
                thread = self._reread(listed) if listed.comments is None else listed
                notice = IssueReview(thread, self.view, evidence, self.rules).notice()
                if notice and (notice.comment or notice.closes_as):
                    thread = self._refreshed(thread)  # another machine may have acted meanwhile
                    notice = IssueReview(thread, self.view, evidence, self.rules).notice()
            except RejectedRequest as refused:
                if refused.status not in (404, 410):
                    raise
                continue
            if notice and is_watched(thread):
                yield notice

    def post(self, notice: Notice) -> Done:
        """Close an issue if the notice asks for that, and post its comment."""
        thread = notice.thread
        comment = self.hide(notice.comment)
        text = None
        if notice.closes_as == NOT_PLANNED:
            # One request writes the state and the marker that distinguishes it from a person's.
            text = f"{markers.without_dismissal(thread.body)}\n{markers.dismissal(time.time())}"
        try:
            if notice.closes_as:
                self.tracker.edit(thread, text=text, state="closed", reason=notice.closes_as)
            if comment:
                self.tracker.add_comment(
                    thread, comment, lambda posted: posted.body.strip() == comment
                )
        except RejectedRequest as refused:
            if not _is_about_one(refused, notice):
                raise
            # The issue may have been locked or deleted since it was read.
            return dataclasses.replace(notice.described(), what="skip", why=str(refused))
        return notice.described()

    def _read(self, candidate: Candidate) -> None:
        """Read the issues and comments that are needed to decide which issue a crash belongs to."""
        # A crash that is left alone may still have the issue of its group.
        if candidate.private or (candidate.leave and candidate.group is None):
            return
        while (number := place(candidate.crash, self.view).unread) is not None:
            known = self.view.threads.get(number)
            if known is None:
                thread = self.tracker.read(number)
            elif known.comments is None:
                comments = tuple(self.tracker.comments(number))
                thread = dataclasses.replace(known, comments=comments)
            else:
                thread = dataclasses.replace(known, original=self.tracker.original(number))
            self.view = self.view.without(number) if thread is None else self.view.having(thread)

    def _run(self, action: Action) -> Iterator[Done]:
        match action:
            case Create():
                yield from self._create(action)
            case Replace():
                yield from self._replace(action)
            case Private():
                yield self._private(action)
            case _:
                yield self._change(action)
                for crash in action.listed if isinstance(action, Relist) else action.crashes:
                    self._record_issue(crash)

    def _change(self, action: Action) -> Done:
        """Run an action on an existing issue, and return its result."""
        thread = getattr(action, "thread", None)
        thread = self.view.threads.get(thread.number, thread) if thread else None
        if thread is not None:
            match action:
                case Adopt():
                    thread = self.tracker.edit(thread, text=self._draft(action, thread).body)
                case Heal():
                    text = self._draft(action, thread).body
                    thread = self.tracker.edit(
                        thread, text=text, state="closed", reason="duplicate"
                    )
                case Update():
                    thread = self._update(action, thread)
                case Relist():
                    thread = self._relist(action, thread)
                case Widen():
                    thread = self._widen(action, thread)
                case Close():
                    if thread.is_open:
                        thread = self.tracker.edit(thread, state="closed", reason="completed")
                    thread = self._post_step(action, thread)
                case Reopen():
                    thread = self._post_step(action, self._reopened(thread))
            self.view = self.view.having(thread)
        return describe(action)

    def _reopened(self, thread: Thread) -> Thread:
        """Open an issue, and remove the marker that would pass a person's closing off as ours."""
        text = markers.without_dismissal(thread.body)
        if text != thread.body:
            return self.tracker.edit(thread, text=text, state="open", reason="reopened")
        if thread.is_open:
            return thread
        return self.tracker.edit(thread, state="open", reason="reopened")

    def _draft(self, action: Action, thread: Thread | None = None) -> IssueDraft:
        return Drafter(self.content_of, self.hide, self.rules.close_after).draft(action, thread)

    def _relist(self, action: Relist, thread: Thread) -> Thread:
        """Write the list of crashes, and announce the new ones unless another machine has."""
        thread = self._refreshed(thread)  # someone may have edited the body in the meantime
        draft = self._draft(action, thread)
        if draft.body:
            thread = self.tracker.edit(thread, text=draft.body)
        if not (text := draft.comment):
            return thread
        target = thread if action.target.number == thread.number else action.target
        target = self.tracker.add_comment(
            target, text, lambda posted: posted.body.strip() == text.strip()
        )
        return target if target.number == thread.number else thread

    def _widen(self, action: Widen, thread: Thread) -> Thread:
        """Post the input that has stopped passing, unless another machine has."""
        thread = self._reread(thread)
        if has_widening(action.crash, thread):
            return thread
        text = self._draft(action).comment
        return self.tracker.add_comment(thread, text, lambda posted: posted.body.strip() == text)

    def _refreshed(self, thread: Thread) -> Thread:
        """Return the issue with its current body and comments."""
        now = self.tracker.read(thread.number)
        return thread if now is None else dataclasses.replace(now, original=thread.original)

    def _update(self, action: Update, thread: Thread) -> Thread:
        """Write the occurrence comment, and retry if another machine overwrote it."""
        crash = action.crash
        thread = self._reread(thread)  # the cached comments may be minutes old
        update = news(crash, thread, self.view)
        for _ in range(MAX_ROUNDS):
            if update is None:
                break
            text = self._draft(update).comment
            if update.comment is None:
                thread = self.tracker.add_comment(
                    thread,
                    text,
                    lambda posted: (
                        self.view.is_own(posted) and markers.counts(posted.body, crash.id)
                    ),
                )
            else:
                thread = self.tracker.reword(thread, update.comment, text)
            for extra in update.extra:
                thread = self.tracker.reword(thread, extra, body.uncounted())
            thread = self._reread(thread)
            update = news(crash, thread, self.view)
        return thread

    def _post_step(self, action: Close | Reopen, thread: Thread) -> Thread:
        """Post the closing or reopening comment, unless another machine has already done so."""
        if thread.is_locked or action.thread.is_locked:
            return thread
        text = self._draft(action, thread).comment
        step = markers.read_step(text)
        outdated = {
            comment.id
            for comment in action.thread.comments or ()
            if isinstance(action, Reopen) and is_outdated(comment, action)
        }
        thread = self._reread(thread)
        comments = [posted for posted in thread.comments or () if posted.id not in outdated]
        if last_step(action.crash, thread, comments) == step:
            return thread
        before = {comment.id for comment in thread.comments or ()}
        thread = self.tracker.add_comment(
            thread,
            text,
            lambda posted: self.view.is_own(posted) and markers.read_step(posted.body) == step,
        )
        # If two machines posted at once, the earlier comment stays, and the other points to it.
        own = (thread.comments or ())[-1]
        thread = self._reread(thread)
        first = min(
            comment.id
            for comment in (own, *(thread.comments or ()))
            if comment.id not in before and markers.read_step(comment.body) == step
        )
        return thread if own.id == first else self.tracker.reword(thread, own, body.see_above())

    def _reread(self, thread: Thread) -> Thread:
        """Return the issue with freshly read comments, and update the view."""
        thread = dataclasses.replace(thread, comments=tuple(self.tracker.comments(thread.number)))
        self.view = self.view.having(thread)
        return thread

    def _create(self, action: Create) -> Iterator[Done]:
        """Create an issue unless another machine has filed one, and resolve a simultaneous
        filing."""
        crash = action.crash
        if self._existing_issues(action):
            yield from self._follow(action)
            return

        def created() -> Thread | None:
            """Look the issue up, as a request without an answer may still have created it."""
            self._existing_issues(action)
            return next(iter(matching(crash, self.view)), None)

        thread = self._file(action, created)
        yield Done("create", crash, thread.number, thread.url, body.title(crash), action.others)
        others = self._existing_issues(action) - {thread.number}
        # Every machine that notices the race makes the same edit to resolve it. After a timeout, a
        # machine does not even know which of the issues it created.
        if len(matching(crash, self.view)) > 1:
            yield from self._follow(action)
        elif others and min(others) < thread.number:  # it was filed for another crash of the group
            yield self._change(Heal(crash, thread, min(others)))
            yield from self._follow(action)

    def _file(self, action: Create | Replace, created: Callable[[], Thread | None]) -> Thread:
        """Create and record an issue. After a failed request, `created` looks whether it exists."""
        draft = self._draft(action)
        thread = self.tracker.create(draft.title, draft.body, draft.labels, created)
        self.view = self.view.having(thread)
        for member in action.crashes:
            self._record_issue(member, thread)
        if not thread.is_ours:
            raise FarmError(
                f"{self.view.repo} dropped the labels of #{thread.number}: without {LABEL!r} "
                "other machines cannot find the issue; give the token write access to issues, "
                "add the label by hand, and run the command again"
            )
        return thread

    def _replace(self, action: Replace) -> Iterator[Done]:
        """File the replacement of a locked issue unless another machine has, and update it."""

        def existing() -> Thread | None:
            self._add_listing(self.tracker.newer(self.listed))
            return self.view.replacement(action.thread.number)

        if (thread := existing()) is None:
            own = self._file(action, existing)
            yield dataclasses.replace(describe(action), number=own.number, url=own.url)
            thread = existing() or own
            if thread.number != own.number:
                yield self._change(Heal(action.crash, own, thread.number))
        else:
            yield describe(Skip(action.crash, "another machine has just filed it again", thread))
        for step in action.steps:
            if isinstance(step, Relist):
                self._change(dataclasses.replace(step, thread=thread, target=thread))
            else:
                self._change(dataclasses.replace(step, thread=thread))
        yield from (done for done in self._follow(action) if done.what != "skip")

    def _existing_issues(self, action: Create) -> set[int]:
        """Read the newest issues into the view, and return the numbers of the crashes' ones."""
        self._add_listing(self.tracker.newer(self.listed))
        searches = (matching,) if action.is_leaving else (matching, listing)
        return {
            thread.number
            for crash in action.crashes
            for search in searches
            for thread in search(crash, self.view)
        }

    def _add_listing(self, threads: list[Thread]) -> None:
        """Add listed issues to the view.

        Only listings advance `listed`, so that an issue created here cannot hide a lower-numbered
        one from another machine.
        """
        self.view = self.view.having(*threads)
        self.listed = max((self.listed, *(thread.number for thread in threads)))

    def _follow(self, create: Create | Replace) -> Iterator[Done]:
        """Plan and run the actions for crashes whose issue has turned out to exist."""
        group = create.group if isinstance(create, Create) else None
        candidates = [Candidate(crash, group=group) for crash in create.crashes]
        for candidate in candidates:
            self._read(candidate)
        for action in plan(candidates, self.view, self.rules):
            if not isinstance(action, Create | Replace):
                yield from self._run(action)

    def _private(self, action: Private) -> Done:
        crash = action.crash
        text = self.hide(body.private(crash, self.content_of(crash), action.reason))
        is_new = sensitive.write(self.home, crash, text)
        outcome = f"{action.reason}: {'report written to' if is_new else 'report unchanged in'}"
        return Done("private", crash, why=f"{outcome} {sensitive.path(self.home, crash)}")

    def _record_issue(self, crash: Crash, thread: Thread | None = None) -> None:
        """Record the issue with the stored crash, if its number or state has changed."""
        thread = thread or place(crash, self.view).thread
        known = crash.issues.get(self.view.repo)
        if thread is None:
            return
        if known and (known.number, known.closed) == (thread.number, not thread.is_open):
            return
        issue = Issue(thread.number, thread.url, time.time(), not thread.is_open)
        repo = self.view.repo
        change(
            self.home,
            crash.id,
            lambda now: dataclasses.replace(now, issues={**now.issues, repo: issue}),
        )


def _is_about_one(refused: RejectedRequest, action: Action | Notice) -> bool:
    """Return whether GitHub's rejection concerns only this crash.

    That is so if the content is invalid, or if the issue was deleted or locked.
    """
    if refused.status == 422:
        return True
    locked = refused.status == 403 and "lock" in str(refused).lower()
    return not isinstance(action, Create | Replace) and (locked or refused.status in (404, 410))
