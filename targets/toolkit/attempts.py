"""Lets a check leave what it is about to send, so that its target can explain an exception."""

from __future__ import annotations

from fuzzfarm.targets.toolkit import notes

_latest: object = None


def record(attempt: object) -> None:
    """Keep an object for `FailedCase.attempt`. Like a note, it is kept only in a replay."""
    global _latest  # noqa: PLW0603 - an exception of the subject cannot carry it
    if notes.is_recording():
        _latest = attempt


def latest() -> object:
    """Return the object that was recorded last, or None."""
    return _latest
