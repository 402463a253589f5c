"""Runs the planned actions on GitHub, one crash at a time.

Issues are looked up again before and after one is created. After a rate limit, a timeout or a kill,
the next run finds what exists and adds what is missing.
"""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable, Iterable, Iterator

from fuzzfarm.harness.crashes.crash import Crash, Issue
from fuzzfarm.harness.crashes.store import change
from fuzzfarm.harness.home import Home
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.github import body, markers, sensitive
from fuzzfarm.triage.github.body import Told
from fuzzfarm.triage.github.decisions import (
    Action,
    Adopt,
    Candidate,
    Close,
    Create,
    Heal,
    Private,
    Reopen,
    Rules,
    Update,
    adopted,
    decide,
    last_step,
    news,
    plan,
)
from fuzzfarm.triage.github.lines import Done, describe
from fuzzfarm.triage.github.retries import Refused
from fuzzfarm.triage.github.threads import LABEL, Thread, View, matching, place
from fuzzfarm.triage.github.tracker import Tracker

MAX_ROUNDS = 3
"""The most attempts to write a comment that another machine keeps overwriting."""


@dataclasses.dataclass(slots=True)
class Filing:
    """The filing of one state directory's crashes in one repository.

    `told` returns a crash's check summaries and test, and `hide` removes the token from a text.
    """

    tracker: Tracker
    home: Home
    rules: Rules
    told: Callable[[Crash], Told]
    hide: Callable[[str], str]
    view: View
    listed: int = 0
    """The issue number up to which the view is complete."""

    def planned(self, candidates: Iterable[Candidate]) -> list[Action]:
        """Read all relevant issues, and return the planned actions."""
        self._look(self.tracker.labelled())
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
                yield from self._do(action)
            except Refused as refused:
                if not _is_about_one(refused, action):
                    raise
                yield Done("fail", action.crash, why=str(refused))

    def _read(self, candidate: Candidate) -> None:
        """Read the issues and comments that are needed to decide which issue a crash belongs to."""
        if candidate.leave or candidate.private:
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

    def _do(self, action: Action) -> Iterator[Done]:
        match action:
            case Create():
                yield from self._create(action.crash)
            case Private():
                yield self._private(action)
            case _:
                yield self._change(action)
                self._note(action.crash)

    def _change(self, action: Action) -> Done:
        """Run an action on an existing issue, and return its result."""
        thread = getattr(action, "thread", None)
        thread = self.view.threads.get(thread.number, thread) if thread else None
        if thread is not None:
            match action:
                case Adopt(crash=crash):
                    thread = self.tracker.edit(thread, text=adopted(crash, thread).body)
                case Heal(crash=crash, keeper=keeper):
                    text = markers.disowned(thread.body, crash.id, keeper)
                    thread = self.tracker.edit(
                        thread, text=text, state="closed", reason="duplicate"
                    )
                case Update():
                    thread = self._update(action, thread)
                case Close(crash=crash, passed=passed):
                    if thread.is_open:
                        thread = self.tracker.edit(thread, state="closed", reason="completed")
                    thread = self._post_step(crash, thread, body.closed(crash, passed))
                case Reopen(crash=crash, failed=failed):
                    if not thread.is_open:
                        thread = self.tracker.edit(thread, state="open", reason="reopened")
                    thread = self._post_step(crash, thread, body.reopened(crash, failed))
            self.view = self.view.having(thread)
        return describe(action)

    def _update(self, action: Update, thread: Thread) -> Thread:
        """Write the occurrence comment, and retry if another machine overwrote it."""
        crash = action.crash
        thread = self._reread(thread)  # the cached comments may be minutes old
        update = news(crash, thread, self.view)
        for _ in range(MAX_ROUNDS):
            if update is None:
                break
            text = self.hide(body.sightings(crash, update.total))
            if update.comment is None:
                thread = self.tracker.say(
                    thread,
                    text,
                    lambda one: self.view.is_own(one) and markers.counts(one.body, crash.id),
                )
            else:
                thread = self.tracker.reword(thread, update.comment, text)
            for extra in update.extra:
                thread = self.tracker.reword(thread, extra, body.uncounted())
            thread = self._reread(thread)
            update = news(crash, thread, self.view)
        return thread

    def _post_step(self, crash: Crash, thread: Thread, text: str) -> Thread:
        """Post the closing or reopening comment, unless another machine has already done so."""
        step = markers.read_step(text)
        thread = self._reread(thread)
        if last_step(crash, thread.comments or ()) == step:
            return thread
        before = {comment.id for comment in thread.comments or ()}
        thread = self.tracker.say(
            thread,
            self.hide(text),
            lambda one: self.view.is_own(one) and markers.read_step(one.body) == step,
        )
        own = (thread.comments or ())[-1]
        thread = self._reread(thread)
        first = min(
            comment.id
            for comment in (own, *(thread.comments or ()))
            if comment.id not in before and markers.read_step(comment.body) == step
        )
        return thread if own.id == first else self.tracker.reword(thread, own, body.said_above())

    def _reread(self, thread: Thread) -> Thread:
        """Return the issue with freshly read comments, and update the view."""
        thread = dataclasses.replace(thread, comments=tuple(self.tracker.comments(thread.number)))
        self.view = self.view.having(thread)
        return thread

    def _create(self, crash: Crash) -> Iterator[Done]:
        """Create an issue unless another machine has filed one, and resolve a simultaneous
        filing."""
        candidate = Candidate(crash)
        found = self._found(crash)
        if found is not None:
            yield from self._follow(candidate)
            return
        text = self.hide(body.issue(crash, self.told(crash)))
        title = self.hide(body.title(crash))
        thread = self.tracker.create(title, text, body.labels(crash), lambda: self._found(crash))
        self.view = self.view.having(thread)
        self._note(crash, thread)
        if not thread.is_ours:
            raise FarmError(
                f"{self.view.repo} dropped the labels of #{thread.number}: without {LABEL!r} "
                "other machines cannot find the issue; give the token write access to issues, "
                "add the label by hand, and run the command again"
            )
        yield Done("create", crash, thread.number, thread.url, body.title(crash))
        self._found(crash)
        if len(matching(crash, self.view)) > 1:
            # Every machine that notices the race makes the same edit to resolve it. After a
            # timeout, a machine does not even know which of the issues it created.
            yield from self._follow(candidate)

    def _found(self, crash: Crash) -> Thread | None:
        """Read the newest issues into the view, and return the crash's issue if there is one."""
        self._look(self.tracker.newer(self.listed))
        return next(iter(matching(crash, self.view)), None)

    def _look(self, threads: list[Thread]) -> None:
        """Add listed issues to the view.

        Only listings advance `listed`, so that an issue created here cannot hide a lower-numbered
        one from another machine.
        """
        self.view = self.view.having(*threads)
        self.listed = max((self.listed, *(thread.number for thread in threads)))

    def _follow(self, candidate: Candidate) -> Iterator[Done]:
        """Plan and run the actions for a crash whose issue has turned out to exist."""
        self._read(candidate)
        for action in decide(candidate, self.view, self.rules):
            if not isinstance(action, Create):
                yield from self._do(action)

    def _private(self, action: Private) -> Done:
        crash = action.crash
        text = self.hide(body.private(crash, self.told(crash), action.reason))
        is_new = sensitive.write(self.home, crash, text)
        outcome = f"{action.reason}: {'report written to' if is_new else 'report unchanged in'}"
        return Done("private", crash, why=f"{outcome} {sensitive.path(self.home, crash)}")

    def _note(self, crash: Crash, thread: Thread | None = None) -> None:
        """Record the issue with the stored crash, if its number or state has changed."""
        thread = thread or place(crash, self.view).thread
        known = crash.issues.get(self.view.repo)
        if thread is None or (
            known and (known.number, known.closed) == (thread.number, not thread.is_open)
        ):
            return
        issue = Issue(thread.number, thread.url, time.time(), not thread.is_open)
        repo = self.view.repo
        change(
            self.home,
            crash.id,
            lambda now: dataclasses.replace(now, issues={**now.issues, repo: issue}),
        )


def _is_about_one(refused: Refused, action: Action) -> bool:
    """Return whether GitHub's rejection concerns only this crash.

    That is so if the content is invalid, or if the issue was deleted or locked.
    """
    if refused.status == 422:
        return True
    locked = refused.status == 403 and "lock" in str(refused).lower()
    return not isinstance(action, Create) and (locked or refused.status in (404, 410))
