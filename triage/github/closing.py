"""Decides when an issue is closed as fixed, and when it is reopened."""

from __future__ import annotations

from collections.abc import Iterable

from fuzzfarm.harness.crashes.crash import Crash, Trial, passes_since
from fuzzfarm.harness.crashes.facts import Return
from fuzzfarm.harness.crashes.lifecycle import is_local, version_key
from fuzzfarm.triage.github import markers, roster
from fuzzfarm.triage.github.actions import Action, Close, FilingRules, Reopen
from fuzzfarm.triage.github.threads import Comment, KnownIssues, Thread, ids


def close_or_reopen(
    crash: Crash, thread: Thread, view: KnownIssues, rules: FilingRules
) -> tuple[Action, ...]:
    """Return the action that closes a fixed crash's issue or reopens a regressed one, if any."""
    passed = roster.passed(crash, rules.close_after)
    last = last_step(crash, thread, view.trusted(thread))
    came_back_in = last.version if last and last.what == "reopened" else ""
    if passed and came_back_in and version_key(passed.version) < version_key(came_back_in):
        passed = None  # another state directory has seen a newer version fail
    if passed and is_due(crash, thread, view, passed):
        return (Close(crash, thread, passed),)
    failed = regression(crash, thread, last)
    came_back = last is not None and last.what == "closed"
    if failed and (came_back or not thread.is_open or thread.reason == "reopened"):
        is_done = thread.is_open and _is_posted(crash, thread, "reopened")
        if not is_done:
            return (Reopen(crash, thread, failed),)
    return unannounced_return(crash, thread)


def unannounced_return(crash: Crash, thread: Thread) -> tuple[Reopen, ...]:
    """Return the comment for a crash that was fixed and came back while its issue stayed open."""
    failed = roster.failed(crash)
    if not (failed and thread.is_open and crash.state == "regressed"):
        return ()
    last = last_step(crash, thread, thread.comments or ())
    known = Return(last.known_until_s, last.version) if last else Return(thread.created_s)
    fixes_s = [trial.time_s for trial in passes_since(crash, known) if trial.time_s < failed.time_s]
    return (Reopen(crash, thread, failed, fixed_s=max(fixes_s)),) if fixes_s else ()


def is_outdated(comment: Comment, action: Reopen) -> bool:
    """Return whether a comment is from before the closing or the fix that a return follows."""
    if comment.created_s <= (action.thread.closed_s or 0.0):
        return True
    step = markers.read_step(comment.body, comment.created_s)
    return step is not None and step.known_until_s < action.fixed_s


def is_due(crash: Crash, thread: Thread, view: KnownIssues, passed: Trial) -> bool:
    """Return whether the issue of a fixed crash still needs to be closed, or its comment."""
    last = last_step(crash, thread, view.trusted(thread))
    if last is None and thread.is_locked and thread.reason == "reopened":
        return False  # a person has reopened it, and no comment could record our closing
    if last is None or last.what != "closed":
        return thread.is_open or not _is_posted(crash, thread, "closed")
    # Someone reopened it, and only a newer version closes it again.
    return thread.is_open and last.version != (passed.version or "")


def _is_posted(crash: Crash, thread: Thread, what: str) -> bool:
    """Return whether any account, even an untrusted one, has posted this as the last step."""
    posted = last_step(crash, thread, thread.comments or ())
    return posted is not None and posted.what == what


def last_step(
    crash: Crash, thread: Thread, comments: Iterable[Comment]
) -> markers.StateMarker | None:
    """Return the last closing or reopening of the crash's issue that the comments record."""
    names = ids(crash) | roster.read(thread.body).keys()
    steps = [markers.read_step(comment.body, comment.created_s) for comment in comments]
    ours = [step for step in steps if step is not None and step.crash in names]
    return ours[-1] if ours else None


def regression(crash: Crash, thread: Thread, last: markers.StateMarker | None) -> Trial | None:
    """Return the verification that shows a regression after the issue was closed, or None.

    Either the local state directory saw the crash fixed and then failing, or it fails in code that
    is not older than the fix.
    """
    failed = roster.failed(crash)
    if failed is None:
        return None
    if thread.closed_s is not None and failed.time_s <= thread.closed_s:
        return None
    if not crash.is_failing:
        return None
    if thread.is_dismissed:
        return failed
    if last is not None and last.what == "reopened":
        # Someone closed it by hand after the reopening, knowing that the code of that time fails.
        since_s = last.posted_s + 1  # GitHub rounds times down to seconds
        is_news = _is_newer(failed, last) or _was_fixed(crash, failed, since_s)
        return failed if is_news else None
    if crash.state == "regressed" or _was_fixed(crash, failed, since_s=crash.first_s):
        return failed
    if last is None:
        # A person or a commit message closed it, and the change has not fixed the crash.
        has_changed = is_local(failed.source) and failed.provenance.committed_s > thread.created_s
        return failed if has_changed and not thread.is_open else None
    return failed if _is_since(failed, last) else None


def _was_fixed(crash: Crash, failed: Trial, since_s: float) -> bool:
    """Return whether the input passed on other code, between `since_s` and this failure."""
    oldest = min(map(version_key, crash.versions), default=version_key(None))
    for trial in crash.trials.values():
        if trial.failed or not since_s < trial.time_s < failed.time_s:
            continue
        if is_local(trial.source) and trial.source != failed.source:
            return True
        if oldest < version_key(trial.version) < version_key(failed.version):
            return True
    return False


def _is_newer(failed: Trial, reopening: markers.StateMarker) -> bool:
    """Return whether the code that failed is newer than that for which the issue was reopened."""
    if is_local(failed.source):
        committed_s = failed.provenance.committed_s
        # The comments of earlier versions do not record the commit.
        before_s = reopening.committed_s or reopening.posted_s
        if committed_s and committed_s != before_s:
            return committed_s > before_s
        if reopening.source:
            return failed.source != reopening.source
    return version_key(failed.version) > version_key(reopening.version)


def _is_since(failed: Trial, fix: markers.StateMarker) -> bool:
    """Return whether the code that failed may be expected to contain the fix."""
    if is_local(failed.source) and failed.provenance.committed_s and fix.committed_s:
        return failed.provenance.committed_s >= fix.committed_s
    if (failed.version or "") == fix.version:
        # Local code keeps its version between releases.
        return bool(failed.source) or not failed.version
    return version_key(failed.version) > version_key(fix.version)


def skip_reason(crash: Crash, thread: Thread, rules: FilingRules) -> str:
    """Return the reason why an existing issue needs no action."""
    if crash.gap and thread.is_open:
        return f"not shown to be fixed: {crash.gap.reason}"
    if crash.state == "fixed" and thread.is_open:
        passed = [one for one in crash.trials.values() if not one.failed]
        tries = max(passed, key=roster.order).tries
        if tries < rules.close_after:
            return (
                f"fixed, but only {tries} of the {rules.close_after} replays needed for closing "
                "have passed"
            )
        return "someone reopened the issue"
    return "nothing new"
