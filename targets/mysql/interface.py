"""What a MySQL subject provides and can declare."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.mysql.inputs import kinds
from fuzzfarm.targets.mysql.inputs.framing import Numbering
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.features import feature
from fuzzfarm.targets.toolkit.kinds import Described
from fuzzfarm.targets.toolkit.results import Reading

if TYPE_CHECKING:
    from fuzzfarm.targets.mysql.subjects.shapes import Shape
    from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket

CLIENT: Final = "client"
"""The shape of a function that talks to a server. It is declared, because it decides the checks."""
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
    """A subject. The user's code is one of these parts, and the reference has several."""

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
    converse: Callable[[MemorySocket, str], object] | None = None
    """Logs in with a password and sends queries. It raises RejectionError to end the connection."""
    features: Features = dataclasses.field(default_factory=Features)
    numberings: tuple[Numbering, ...] = (Numbering.EXCHANGE,)
    """The numberings that the reader must accept."""
    shape: Shape | None = None
    """The way in which the code is called, or None for the reference."""


def unfit_checks(described: Described) -> dict[str, str]:
    """Return the checks that are for the other kind of code, with the reason."""
    if Contract.of(described.settings).shape == CLIENT:
        return dict.fromkeys(("packets", "classify"), "a client has only the check hostile")
    return {"hostile": f'only a client has this check: declare shape = "{CLIENT}"'}
