"""Finds out whether a server still answers a request that a half-close follows at once.

Closing at once saves a round trip, and the wait for a reply that never comes.
"""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, SEND, Dialog, Message
from fuzzfarm.targets.toolkit.wire.player import Exchange

LEAST_TESTS: Final = 6
TESTS_PER_LOSS: Final = 20
"""The number of tests that must pass for each one in which closing at once loses replies."""


class Haste:
    """The results of sending the same sequences in both ways."""

    def __init__(self) -> None:
        self._tests = self._losses = 0

    @property
    def is_safe(self) -> bool:
        """Whether the server is known to handle its pending input after a half-close."""
        return self._tests >= LEAST_TESTS + TESTS_PER_LOSS * self._losses

    def compare(self, patient: Exchange, hasty: Exchange) -> None:
        """Record whether the replies of the hasty exchange broke off."""
        whole, part = (
            b"".join(data for one in exchange.connections for data in one.received)
            for exchange in (patient, hasty)
        )
        if whole:
            self._tests += 1
            self._losses += len(part) < len(whole) and whole.startswith(part)


def hastened(dialog: Dialog) -> Dialog:
    """Return the sequence with a close right after its last message, which a replay repeats."""
    if not dialog or dialog[-1].direction != SEND:
        return dialog
    return (*dialog, Message(CLOSE, b"", dialog[-1].connection))
