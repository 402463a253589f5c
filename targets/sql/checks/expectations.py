"""The owed outcomes and other facts of violations, from which `explaining/` writes a script."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Mapping
from typing import Final, NamedTuple

from fuzzfarm.targets.sql.inputs.pairs import Pair
from fuzzfarm.targets.toolkit.owed import Holds, Owed, Same


class Attempt(NamedTuple):
    """The text that a check is about to send, which explains an exception or a slow call."""

    operation: str
    text: str
    options: bytes = b""


@dataclasses.dataclass(frozen=True)
class Digests(Owed):
    """Digests that keep the claim of a pair, unlike these two."""

    relates_calls = True

    pair: Pair
    first: str
    second: str | None
    shown: str = ""
    """The literal of the first statement that the check has found in its digest, if any."""


@dataclasses.dataclass(frozen=True)
class Shorter(Owed):
    """A text whose digest must have at most `most` characters."""

    text: str
    most: int
    counts_placeholders_once: bool = False
    advice: str = ""
    """The way to allow such a digest."""


STRING: Final = Holds(
    "isinstance(digest, str)", may_reject=True, wording="a string, or a rejection"
)
NOT_EMPTY: Final = Holds(
    "digest.strip()", may_reject=True, wording="a digest that is not empty, or a rejection"
)
UTF_8: Final = Holds(
    'digest.encode("utf-8", "replace").decode() == digest', may_reject=True, wording="valid Unicode"
)
IDEMPOTENT: Final = Same(may_reject=True, wording="the same digest again")


class Demand(enum.Enum):
    """The properties of one result of sqlparse."""

    WHOLE_IN_TOKENS = enum.auto()
    WHOLE_IN_STATEMENTS = enum.auto()
    WHOLE_IN_LEAVES = enum.auto()
    WHOLE_IN_PARTS = enum.auto()
    PARENTS = enum.auto()
    ANCESTORS = enum.auto()
    PARENTHESES = enum.auto()
    SOME_TYPE = enum.auto()
    SAME_CODE = enum.auto()
    SAME_COMMENTS = enum.auto()
    SAME_IN_SOURCE = enum.auto()


class Boundaries(NamedTuple):
    """The number of semicolons in each statement of a script."""

    semicolons: tuple[int, ...]


class Grouped(NamedTuple):
    """A part of a statement that must be a group of the class with this name."""

    kind: str
    text: str


class Answer(NamedTuple):
    """The result that an accessor of a group must give. A number is the length of a sequence."""

    kind: str
    text: str
    accessor: str
    value: str | int


class Named(NamedTuple):
    """A word that must, or must not, be tokenized as a name."""

    word: str
    is_name: bool


class SourceOfText(NamedTuple):
    """The arguments of `split` that must give the same statements as a text."""

    text: str
    data: bytes | None
    """The text as bytes, or None for a stream."""
    encoding: str = ""


class Command(NamedTuple):
    """A run of `sqlformat` on the files `a` and `b`, with the content or exit code that it owes."""

    arguments: str
    source: bytes
    encoding: str
    owed: Mapping[str, str] | int
    destroys: bool = False
