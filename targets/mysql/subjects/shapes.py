"""The ways in which the adapter calls the user's code, from which findings write their calls."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.readers import Reader, Sample
from fuzzfarm.targets.mysql.inputs.framing import Packet


@dataclasses.dataclass(frozen=True, slots=True)
class PacketReader:
    """A reader, with the sample that it has fitted."""

    reader: Reader
    sample: Sample
    last: Packet
    """The second packet of the sample."""


@dataclasses.dataclass(frozen=True, slots=True)
class IdParser:
    """A parser of statement IDs."""

    code: Code
    start: int
    """The offset in a payload at which the argument begins."""
    sample: bytes
    """A payload whose ID the parser finds."""


@dataclasses.dataclass(frozen=True, slots=True)
class Classifier:
    """A classifier of statements."""

    code: Code
    form: Callable[[str], object]
    """Returns the argument for a statement."""
    sample: str
    """A statement that gets the label of reads."""


@dataclasses.dataclass(frozen=True, slots=True)
class Client:
    """A function that talks to a server."""

    code: Code


Shape = PacketReader | IdParser | Classifier | Client
