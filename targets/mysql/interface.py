"""The interface between the checks and a subject, and the outcome of one connection."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence

from fuzzfarm.targets.mysql.checks.expected import Expected
from fuzzfarm.targets.mysql.inputs.dialog import Dialog
from fuzzfarm.targets.mysql.memory.peer import Connect
from fuzzfarm.targets.mysql.subjects.binlog.gtids import Gtids


@dataclasses.dataclass(slots=True, unsafe_hash=True)  # frozen instances are slow to create
class Outcome:
    """The outcome of one connection, as plain values that can be compared."""

    events: tuple[object, ...] = ()
    """The results in order. For a client, each is an `answers.Answer`."""
    error: str | None = None
    """The class name of the documented error that ended the connection, or None."""
    sent: bytes = b""
    """All bytes that the subject sent to its peer."""


@dataclasses.dataclass(frozen=True, slots=True)
class Implementation:
    """The adapter of one implementation under test."""

    name: str
    converse: Callable[[Dialog, Sequence[int]], Outcome]
    """A function that plays a dialog on a new connection and lets undocumented errors propagate.

    The peer delivers its bytes in chunks, cycling through the given sizes, or all at once if there
    are none. It closes the connection when it has nothing left to send.
    """
    read: Callable[[bytes], Dialog] = Dialog.read
    """The function that decodes an input for this subject."""
    expect: Callable[[Dialog], Expected | None] | None = None
    """A function that returns a dialog's expected answers, or None if they are unspecified."""
    reserves_bytes: int = 0
    """The memory that the subject allocates for a packet before it arrives (a known deviation)."""
    fragile: bool = False
    """Whether malformed packets can kill the subject's process (a known deviation).

    `packets` then skips three in four malformed inputs to leave time for the others.
    """
    converts: frozenset[str] = frozenset()
    """The unqualified names of the subject's functions that convert the values of a row."""
    modules: tuple[str, ...] = ()
    """The modules whose executed lines count as the subject's work."""
    guide: Implementation | None = None
    """A Python implementation that parses the same bytes, because compiled code gives no
    coverage."""
    classify: Callable[[bytes], str] | None = None
    """A function that classifies a statement as `read`, `write`, `begin` or `end`."""
    connect: Connect | None = None
    """A function that connects to an in-memory server, or None if the subject is not a client."""
    gtids: Gtids | None = None
    """The subject's functions for GTID sets, or None if it has none."""
    percent: str = "%"
    """The text that the subject sends for `%%` in a query with parameters."""
