"""The interface of a RESP parser, and the features that it can declare.

Each adapter in `subjects/` returns an `Implementation`, which is all that a check knows. A built-in
adapter converts the parser's values to frames. Any other parser has a `Style`, which locates the
parts of a frame in its values.
"""

from __future__ import annotations

import dataclasses
import enum
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from fuzzfarm.targets.resp.inputs.flaws import Flaw
from fuzzfarm.targets.resp.inputs.frames import Frame, ProtocolError
from fuzzfarm.targets.resp.reference.parser import Limits
from fuzzfarm.targets.toolkit import attempts, notes
from fuzzfarm.targets.toolkit.deviations import Exemption, declare
from fuzzfarm.targets.toolkit.features import feature

if TYPE_CHECKING:
    from fuzzfarm.targets.kit.readers import Reader

_RESP3_TYPE_BYTE: Final = re.compile(rb"[_,#(!=%~>|]")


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
    """The parser returns or raises a bulk error, which begins with `!`, with its text."""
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


RESP2: Final = Features(linear=True)
RESP3: Final = Features(resp3=True, linear=True)


class IncrementalParser(Protocol):
    """The incremental parser of one connection."""

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the frames that it completes.

        Raise ProtocolError for any error that the parser documents.
        """


@dataclasses.dataclass(slots=True)  # not frozen, because that would cost 3 % of an execution
class ParseOutcome:
    """The values that a parser returned for one stream, and its error message if it failed."""

    frames: tuple[Any, ...]
    """One `Frame` for each frame, or a value of any class unless the parser `is_exact`."""
    error: str | None
    raised: object = dataclasses.field(default=None, repr=False)
    """The exception itself, if it may be an error reply."""


Layout = tuple[tuple[int, ...], bool | None]
"""The indexes of the parts that lead to a container, and whether it has pairs (None: a mapping)."""


@dataclasses.dataclass(frozen=True, slots=True)
class Style:
    """The way in which a parser represents frames, if it has classes of its own."""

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
    folds_name: Callable[[bytes], bytes] | None = None
    """The change of case that it applies to the name of a command."""


Read = Callable[[Iterable[bytes]], ParseOutcome]


def incremental(decoder: Callable[[], IncrementalParser]) -> Read:
    """Return a function that feeds chunks to a new decoder. Only ProtocolError is a rejection."""

    def read(chunks: Iterable[bytes]) -> ParseOutcome:
        parser = decoder()
        frames: list[Frame] = []
        try:
            for chunk in chunks:
                frames += parser.feed(chunk)
        except ProtocolError as error:
            frames += error.frames
            return ParseOutcome(tuple(frames), str(error))
        return ParseOutcome(tuple(frames), None)

    return read


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class Implementation:
    """A parser under test. Only `name` and `read` are required."""

    name: str
    read: Read
    """Parses one stream, which arrives in these chunks."""
    features: Features = RESP2
    style: Style = dataclasses.field(default_factory=Style)
    is_exact: bool = True
    """Whether `read` returns frames, which can also be compared with each other."""
    reader: Reader | None = None
    """The user's code, if that is the parser."""
    limits: Limits | None = None
    """The limits of a parser that follows the contract in `scan.py` exactly, and None for
    others."""
    states_reasons: bool = False
    """Whether its error messages must begin as the contract specifies."""
    serves: bool = False
    """Whether it belongs to a server, which sends its error messages to the client."""
    resumes: bool = True
    """Whether it continues a frame when more bytes arrive.

    The adapter restarts blocking parsers.
    """
    merges: frozenset[str] = frozenset()
    """The distinctions between frames that its values lose, from `normalizing.GROUPS`."""
    encode: Callable[[Frame], bytes] | None = None
    modules: tuple[str, ...] = ()
    """The modules whose executed lines count as the parser's work."""
    variants: tuple[Implementation, ...] = ()
    """Other modes of the same parser, which are checked with the same inputs."""
    declines: Exemption | None = None
    """The exemption for streams that this parser is not given, because no verdict would be fair."""
    serve: Callable[[bytes], bytes] | None = None
    """A function that sends bytes to a new server on one connection and returns all its replies."""
    guide: Implementation | None = None
    """A Python parser that reads the same bytes to provide coverage for a parser written in C."""
    baselines: tuple[Callable[[], Implementation], ...] = ()
    """The adapters of the parsers with which `differential` compares this one."""
    deviations: tuple[Exemption, ...] = ()
    """The frames on which it may differ from another parser. Each predicate takes a `Unit`."""
    shared_deviations: tuple[Exemption, ...] = ()
    """The frames on which it may differ from another parser that lists them too."""
    defects: tuple[Exemption, ...] = ()
    """Its known bugs, which are excused only while it is the baseline."""

    @property
    def resp3(self) -> bool:
        """Whether it reads RESP3."""
        return self.features.resp3

    @property
    def commands(self) -> bool:
        """Whether it reads only commands, which are arrays of bulk strings."""
        return self.features.reads == COMMANDS

    def __post_init__(self) -> None:
        """Register the `declines` exemption, so that it is reported if it is never used."""
        declare(() if self.declines is None else (self.declines,))


def modes(subject: Implementation, data: bytes) -> tuple[Implementation, ...]:
    """Return the subject and those of its variants that should be checked with `data`.

    The RESP3 variants of a RESP2 subject are included only if `data` contains a RESP3 type byte.
    The result is empty if the subject declines the stream. Also run the subject's guide, if it has
    one.
    """
    if subject.declines is not None and subject.declines.excuses(data):
        return ()
    if subject.guide is not None:
        run(subject.guide, (data,))
    if subject.resp3 or not subject.variants or _RESP3_TYPE_BYTE.search(data):
        return (subject, *subject.variants)
    return (subject, *[variant for variant in subject.variants if not variant.resp3])


class Sent(NamedTuple):
    """The chunks that a check has sent to one mode of a parser."""

    subject: Implementation
    chunks: Sequence[bytes]


def run(subject: Implementation, chunks: Sequence[bytes]) -> ParseOutcome:
    """Parse one stream. An exception that the subject does not document propagates."""
    if notes.is_recording():
        attempts.record(Sent(subject, chunks))
    return subject.read(chunks)
