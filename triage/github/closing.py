"""Decides when an issue is closed as fixed, and when it is reopened."""

from __future__ import annotations

from collections.abc import Iterable

from fuzzfarm.harness.crashes.crash import Crash, Trial
from fuzzfarm.harness.crashes.lifecycle import is_local, version_key
from fuzzfarm.triage.github import markers, roster
from fuzzfarm.triage.github.actions import Action, Close, Reopen, Rules
from fuzzfarm.triage.github.threads import Comment, Thread, View, ids


def close_or_reopen(crash: Crash, thread: Thread, view: View, rules: Rules) -> tuple[Action, ...]:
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
        return () if is_done else (Reopen(crash, thread, failed),)
    return ()


def is_due(crash: Crash, thread: Thread, view: View, passed: Trial) -> bool:
    """Return whether the issue of a fixed crash still needs to be closed, or its comment."""
    last = last_step(crash, thread, view.trusted(thread))
    if last is None or last.what != "closed":
        return thread.is_open or not _is_posted(crash, thread, "closed")
    # Someone reopened it, and only a newer version closes it again.
    return thread.is_open and last.version != (passed.version or "")


def _is_posted(crash: Crash, thread: Thread, what: str) -> bool:
    """Return whether any account, even an untrusted one, has posted this as the last step."""
    posted = last_step(crash, thread, thread.comments or ())
    return posted is not None and posted.what == what


def last_step(crash: Crash, thread: Thread, comments: Iterable[Comment]) -> markers.Step | None:
    """Return the last closing or reopening of the crash's issue that the comments record."""
    names = ids(crash) | roster.read(thread.body).keys()
    steps = [markers.read_step(comment.body) for comment in comments]
    ours = [step for step in steps if step is not None and step.crash in names]
    return ours[-1] if ours else None


def regression(crash: Crash, thread: Thread, last: markers.Step | None) -> Trial | None:
    """Return the verification that shows a regression after the issue was closed, or None.

    Either the local state directory saw the crash fixed and then failing, or it fails in code that
    is not older than the fix.
    """
    failed = roster.failed(crash)
    if failed is None:
        return None
    if thread.closed_s is not None and failed.time_s <= thread.closed_s:
        return None
    if last is not None and last.what == "reopened":
        # Someone closed it by hand after the reopening, knowing that this version fails.
        return failed if crash.state == "regressed" and failed.version != last.version else None
    if crash.state == "regressed":
        return failed
    if crash.state in ("fixed", "flaky", "allowed"):
        return None
    if last is None:
        # A person or a commit message closed it, and the change has not fixed the crash.
        has_changed = is_local(failed.source) and failed.provenance.committed_s > thread.created_s
        return failed if has_changed and not thread.is_open else None
    return failed if _is_since(failed, last) else None


def _is_since(failed: Trial, fix: markers.Step) -> bool:
    """Return whether the code that failed may be expected to contain the fix."""
    if is_local(failed.source) and failed.provenance.committed_s and fix.committed_s:
        return failed.provenance.committed_s >= fix.committed_s
    if (failed.version or "") == fix.version:
        # Local code keeps its version between releases.
        return bool(failed.source) or not failed.version
    return version_key(failed.version) > version_key(fix.version)


def skip_reason(crash: Crash, thread: Thread, rules: Rules) -> str:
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
