"""What a MySQL subject provides and can declare, and the outcome of one connection."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.mysql.checks.client_session import Connect
from fuzzfarm.targets.mysql.checks.expected_answers import ExpectedAnswers
from fuzzfarm.targets.mysql.inputs import kinds
from fuzzfarm.targets.mysql.inputs.dialog import Dialog
from fuzzfarm.targets.mysql.inputs.framing import Numbering
from fuzzfarm.targets.mysql.subjects.binlog.gtids import Gtids
from fuzzfarm.targets.toolkit.features import feature
from fuzzfarm.targets.toolkit.results import Reading

if TYPE_CHECKING:
    from fuzzfarm.targets.mysql.subjects.shapes import Shape

_EXAMPLE: Final = "fuzzfarm.targets.mysql.inputs.catalog:example"


class Trait(enum.StrEnum):
    """The abilities of the code that samples show, and that it must keep."""

    BYTE_COUNT = "byte-count"
    """A reader finds the end of each packet in a stream."""
    SEQUENCE_NUMBERS = "sequence-numbers"
    """A reader returns the sequence number of each packet."""
    COUNTS_FROM_0 = Numbering.EXCHANGE.value
    """A reader takes packets that are numbered upwards from 0."""
    COUNTS_FROM_1 = Numbering.REPLY.value
    """A reader takes the packets of a reply, which are numbered upwards from 1."""
    RESTARTS_AT_0 = Numbering.COMMANDS.value
    """A reader takes commands, each of which has the number 0."""
    ID_AFTER_COMMAND = "id-after-command"
    """A parser finds the statement ID after the command byte."""
    ID_AT_START = "id-at-start"
    """A parser finds the statement ID in a payload without the command byte."""
    SAME_LABELS = "same-labels"
    """A classifier keeps its results for reads and writes, and does not swap them."""


class Flaw(enum.StrEnum):
    """The reasons for which a reader or a statement-ID parser may promise to reject a packet."""

    FIRST_NUMBER = "first-number"
    """A wrong sequence number in the first packet."""
    HIGH_NUMBER = "high-number"
    """A sequence number that is too high."""
    LOW_NUMBER = "low-number"
    """A sequence number that is too low."""
    CONTINUATION_NUMBER = "continuation-number"
    """A wrong sequence number in a later packet of a split payload."""
    OTHER_COMMAND = "other-command"
    """For a statement-ID parser, a command that has no ID."""


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The promises of a packet reader or a classifier that go beyond the simplest cases."""

    max_payload_bytes: int = feature(0)
    """The size of the largest payload that a reader accepts."""
    joins: bool = feature(False)
    """A reader joins the packets into which a payload of 16 MiB or more is split."""
    empty_packets: bool = feature(False)
    """A reader returns a packet without a payload."""
    bounded_memory: bool = feature(False, needs_python=True)
    """A reader reserves no memory for bytes that have not arrived."""
    rejects: tuple[str, ...] = feature((), tuple(Flaw))
    """The flaws for which a packet gives no result."""
    locks: bool = feature(False)
    """A classifier does not count a SELECT that locks rows as a read."""
    multi_statements: bool = feature(False)
    """A classifier does not count a query as a read if a later statement writes."""
    reads: tuple[str, ...] = feature(
        (), tuple(kind for kind in kinds.OPEN if kind not in kinds.HARMFUL), example=_EXAMPLE
    )
    """A classifier counts these kinds of statements as reads."""
    non_reads: tuple[str, ...] = feature((), kinds.OPEN, example=_EXAMPLE)
    """A classifier does not count these kinds of statements as reads."""
    ignores: tuple[str, ...] = feature((), tuple(kinds.Form))
    """A read stays a read when it is written in these forms."""
    sees_through: tuple[str, ...] = feature((), tuple(kinds.Form))
    """These forms do not hide a lock, a second write, INTO OUTFILE or SET GLOBAL."""
    distrusts: tuple[str, ...] = feature((), kinds.SUSPICIOUS)
    """In these forms, even a SELECT does not count as a read."""
    distinguishes: tuple[str, ...] = feature((), kinds.VERBS, example=_EXAMPLE)
    """Statements with these first words give another result than an unknown statement."""


@dataclasses.dataclass(frozen=True, slots=True)
class Parts:
    """The parsers of a server or a proxy. A subject may have any of them."""

    read_packets: Callable[[Iterable[bytes]], Reading] | None = None
    """Reads a stream that arrives in these chunks. Each value has a payload somewhere in it."""
    has_numbers: bool = False
    """Whether each of those values also has its sequence number."""
    statement_id: Callable[[bytes], int | None] | None = None
    """Returns the statement ID in the payload of a command, or None to reject it."""
    label: Callable[[str], object] | None = None
    """Returns anything that distinguishes a read from a write, or None to reject the statement."""
    read_label: object = None
    """The label of a read."""
    features: Features = dataclasses.field(default_factory=Features)
    numberings: tuple[Numbering, ...] = (Numbering.EXCHANGE,)
    """The numberings that the reader must accept."""
    shape: Shape | None = None
    """The way in which the user's code is called, if that is the subject."""


@dataclasses.dataclass(slots=True, unsafe_hash=True)  # frozen instances are slow to create
class ConnectionOutcome:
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
    converse: Callable[[Dialog, Sequence[int]], ConnectionOutcome] = lambda _dialog, _sizes: (
        ConnectionOutcome()
    )
    """A function that plays a dialog on a new connection and lets undocumented errors propagate.

    The peer delivers its bytes in chunks, cycling through the given sizes, or all at once if there
    are none. It closes the connection when it has nothing left to send.
    """
    read: Callable[[bytes], Dialog] = Dialog.read
    """The function that decodes an input for this subject."""
    expect: Callable[[Dialog], ExpectedAnswers | None] | None = None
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
    expected_class: Callable[[bytes], str | None] | None = None
    """A function that returns what `classify` must return, or None if that is open."""
    parts: Parts | None = None
    takes_commands: bool = False
    """Whether the inputs of `classify` are streams of commands, and not bare statements."""
    is_client: bool = True
    """Whether it has `converse`."""
    require_own: Callable[[bytes], None] | None = None
    """A part of the check `packets` that suits only this subject."""
    sends_only_named_files: bool = False
    """Whether the client promises to send only the files that the application's statement names.

    Once local files are allowed, other clients send any file that the server requests, as
    libmysqlclient does. The MySQL 8.0 Reference Manual warns of that in section 8.1.6.
    """
    connect: Connect | None = None
    """A function that connects to an in-memory server, or None if the subject is not a client."""
    gtids: Gtids | None = None
    """The subject's functions for GTID sets, or None if it has none."""
    percent: str = "%"
    """The text that the subject sends for `%%` in a query with parameters."""
