"""Lets the check of an application or a server ask whether the sandbox has caused a failure."""

from __future__ import annotations


class Observer:
    """The answers without a sandbox."""

    def cause_of(self, error: BaseException) -> str | None:
        """Return a line about the blocked call that may have caused an error, or None."""
        del error
        return None

    def blocked_at_start(self) -> str | None:
        """Return a line about a server that the code was denied at its start, or None."""
        return None

    def end_start(self) -> None:
        """Note that the calls so far belonged to the application's start-up, not to an input."""


observer = Observer()
"""The observer of this process, which a confined worker replaces."""
