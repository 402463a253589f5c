"""The interface of a RESP parser, and the features that it can declare.

The adapter in `subjects/code.py` returns an `Implementation`, which is all that a check knows. Its
`Style` locates the parts of a frame in the parser's values.
"""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fuzzfarm.targets.resp.inputs.flaws import Flaw
from fuzzfarm.targets.toolkit import attempts, notes
from fuzzfarm.targets.toolkit.features import feature

if TYPE_CHECKING:
    from fuzzfarm.targets.kit.readers import Reader

COMMANDS: Final = "commands"
REPLIES: Final = "replies"
_READS: Final = {COMMANDS: "Only arrays of bulk strings, as in a server.", REPLIES: "All frames."}


class Trait(enum.StrEnum):
    """The abilities of a parser that samples show, and that it must keep."""

    BYTE_COUNT = "byte-count"
    """The parser finds the end of each frame in a stream."""
    WAITING = "waiting"
    """The parser reports an incomplete frame differently from a malformed one."""
    REPLIES = "replies"
    """The parser reads frames that are not commands."""
    BINARY_STRINGS = "binary-strings"
    """The parser returns a bulk string without loss, even if it is not UTF-8."""
    PLAIN_LISTS = "plain-lists"
    """The parser's lists hold nothing but the data of the frames."""
    ERRORS = "errors"
    """The parser returns or raises an error reply with its text."""
    NULL_STRINGS = "null-strings"
    """The parser reads `$-1`."""
    NULL_ARRAYS = "null-arrays"
    """The parser reads `*-1`."""
    NULLS = "nulls"
    """The parser reads the null `_`."""
    BOOLEANS = "booleans"
    """The parser reads `#t` and `#f`."""
    DOUBLES = "doubles"
    """The parser reads doubles such as `,1.5`."""
    BIG_NUMBERS = "big-numbers"
    """The parser reads big numbers, which begin with `(`."""
    BULK_ERRORS = "bulk-errors"
    """The parser returns or raises a bulk error, which begins with `!`, with its text. A parser
    that reads the rest of RESP3 owes this, unless you list it in `lacks`.
    """
    VERBATIM_STRINGS = "verbatim-strings"
    """The parser reads verbatim strings, which begin with `=`."""
    MAPS = "maps"
    """The parser reads maps, which begin with `%`."""
    SETS = "sets"
    """The parser reads sets, which begin with `~`."""
    PUSHES = "pushes"
    """The parser reads pushes, which begin with `>`."""
    ATTRIBUTES = "attributes"
    """The parser reads attributes, which begin with `|`."""
    STREAMED_STRINGS = "streamed-strings"
    """The parser reads strings that begin with `$?`."""
    STREAMED_ARRAYS = "streamed-arrays"
    """The parser reads arrays that begin with `*?`."""
    STREAMED_MAPS = "streamed-maps"
    """The parser reads maps that begin with `%?`."""
    STREAMED_SETS = "streamed-sets"
    """The parser reads sets that begin with `~?`."""
    INLINE_COMMANDS = "inline-commands"
    """The parser reads commands that are a plain line of text."""


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The properties of a parser that go beyond reading small, valid RESP2 frames."""

    reads: str = feature("", choices=_READS)
    """The frames that it reads. By default, its results for trial calls decide."""
    resp3: bool = feature(False)
    """The parser reads all types of RESP3 except pushes, attributes and streamed forms. It may
    reject `$-1` and `*-1`, unless it has once read them.
    """
    strict: bool = feature(False)
    rejects: tuple[str, ...] = feature((), choices=tuple(Flaw))
    """The parser gives no value for these flaws. `strict` implies all but the last four, which are
    for a parser of commands.
    """
    fails_fast: bool = feature(False)
    returns: tuple[str, ...] = feature(())
    """The parser returns each type in these classes, as in "integer as int". Your own classes count
    as `object`. A run can save this for you.
    """
    max_depth: int = feature(0)
    """The parser rejects arrays that are nested more deeply, and no others for their depth."""
    max_elements: int = feature(0)
    """The parser rejects a longer array at its header, and no other for its length."""
    max_bulk_bytes: int = feature(0)
    """The parser rejects a longer bulk string at its header, and no other for its length."""
    linear: bool = feature(False, needs_python=True)


@dataclasses.dataclass(slots=True)  # not frozen, because that would cost 3 % of an execution
class ParseOutcome:
    """The values that a parser returned for one stream, and its error message if it failed."""

    frames: tuple[Any, ...]
    """One value of any class for each frame."""
    error: str | None
    raised: object = dataclasses.field(default=None, repr=False)
    """The exception itself, if it may be an error reply."""


Layout = tuple[tuple[int, ...], bool | None]
"""The indexes of the parts that lead to a container, and whether it has pairs (None: a mapping)."""


@dataclasses.dataclass(frozen=True, slots=True)
class Style:
    """The way in which a parser represents frames."""

    is_plain: bool = False
    """Whether its values hold nothing but the data of the frames."""
    decodes: bool = False
    """Whether it returns bulk strings as text, so that it may reject other bytes."""
    keeps_bytes: bool = False
    """Whether it owes all bulk strings without loss, even if it returns text."""
    hides_null: bool = False
    """Whether a top-level null looks like the lack of a value."""
    misreads_null: bool = False
    """Whether it fails on a null alone, which then explains its failure on any frame with one."""
    error_class: type | None = None
    """The class of an error reply, which may also stand for malformed input."""
    forms: frozenset[str] = frozenset()
    """The types that its traits make it owe, as keys of `SAMPLES`."""
    raised: frozenset[str] = frozenset()
    """The types of errors for which it returns no value."""
    layouts: Mapping[tuple[str, bool], Layout] = dataclasses.field(default_factory=dict)
    """The place of the elements, by the type of an aggregate and by whether that is nested."""
    null_classes: Mapping[str, type] = dataclasses.field(default_factory=dict)
    constants: frozenset[bytes] = frozenset()
    """The simple strings that it turns into constants, such as True."""
    tags: frozenset[bytes] = frozenset()
    """The strings in its values that are no data."""
    keeps_attributes: bool = False
    separates_attributes: bool = False
    """Whether it returns an attribute as a value of its own, before the annotated one."""
    folds_name: Callable[[bytes], bytes] | None = None
    """The change of case that it applies to the name of a command."""


Read = Callable[[Iterable[bytes]], ParseOutcome]


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class Implementation:
    """A parser under test."""

    name: str
    read: Read
    """Parses one stream, which arrives in these chunks."""
    features: Features
    style: Style
    reader: Reader
    modules: tuple[str, ...]
    """The modules whose executed lines count as the parser's work."""

    @property
    def resumes(self) -> bool:
        """Whether it continues a frame when more bytes arrive, instead of being restarted."""
        return self.reader.resumes

    @property
    def resp3(self) -> bool:
        """Whether it reads RESP3."""
        return self.features.resp3

    @property
    def commands(self) -> bool:
        """Whether it reads only commands, which are arrays of bulk strings."""
        return self.features.reads == COMMANDS


class Sent(NamedTuple):
    """The chunks that a check has sent to a parser."""

    subject: Implementation
    chunks: Sequence[bytes]


def run(subject: Implementation, chunks: Sequence[bytes]) -> ParseOutcome:
    """Parse one stream. An exception that is no rejection propagates."""
    if notes.is_recording():
        attempts.record(Sent(subject, chunks))
    return subject.read(chunks)
