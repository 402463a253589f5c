"""The interface of an adapter that starts and controls the members of a cluster itself."""

from __future__ import annotations

import pathlib
from collections.abc import Sequence
from typing import Protocol


class SilentError(Exception):
    """A member did not reply, or rejected a command."""


class Process(Protocol):
    """The process of a member."""

    @property
    def pid(self) -> int:
        """The process ID."""

    def ended(self, patience_s: float = 0.0) -> int | None:
        """Return the exit code, or None if the process still runs after `patience_s` seconds."""

    def last_words(self, lines: int = 5) -> str:
        """Return the last lines of the output."""


class Member(Protocol):
    """One running process that takes part in a cluster."""

    process: Process
    identity: str
    """The ID by which other members know this process. It may differ from the member's name."""

    def join(self, addresses: Sequence[str]) -> None:
        """Join the members at these IP addresses. Raise SilentError if the join fails."""

    def sees(self) -> dict[str, bool]:
        """Return whether each known member is alive, by name, omitting members that have left.

        Raise SilentError if this member does not reply.
        """

    def leave(self) -> None:
        """Leave the cluster gracefully and exit. Raise SilentError if the command fails."""

    def forget(self, identity: str) -> None:
        """Notify this member that another has left, if the program requires that of its operator.

        A paused member receives the notification when it resumes.
        """


class System(Protocol):
    """A program whose processes form a cluster."""

    notices_s: float
    """The wall-clock seconds within which an otherwise quiet cluster detects a silent member."""

    def start(self, name: str, address: str, folder: pathlib.Path) -> Member:
        """Start a member at its own IP address. Raise StartError if it does not come up.

        The member keeps the state that it needs for a restart in `folder`.
        """
