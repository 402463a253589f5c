"""The interface through which checks use a parser, and a helper that runs it on one stream."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Iterable
from typing import Final, Protocol

from fuzzfarm.targets.resp.frames import Frame, ProtocolError
from fuzzfarm.targets.resp.reference.parser import Limits
from fuzzfarm.targets.toolkit.deviations import Exemption, declare

_RESP3: Final = re.compile(rb"[_,#(!=%~>|]")


class Decoder(Protocol):
    """The incremental parser of one connection."""

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the frames that it completes.

        Raise ProtocolError for any error that the parser documents.
        """


@dataclasses.dataclass(frozen=True, slots=True)
class Implementation:
    """A parser under test, with the facts about it that the checks need."""

    name: str
    decoder: Callable[[], Decoder]
    resp3: bool = False
    limits: Limits | None = None
    """The limits of a parser that follows the contract in `scan.py` exactly, and None for
    others."""
    states_reasons: bool = False
    """Whether its error messages must begin as the contract specifies."""
    serves: bool = False
    """Whether it belongs to a server, which sends its error messages to the client."""
    commands: bool = False
    """Whether it reads only commands, which are arrays of bulk strings."""
    resumes: bool = True
    """Whether it continues a frame when more bytes arrive.

    The adapter restarts blocking parsers.
    """
    merges: frozenset[str] = frozenset()
    """The distinctions between frames that its values lose, as keys of `views.GROUPS`."""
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

    def __post_init__(self) -> None:
        """Register the `declines` exemption, so that it is reported if it is never used."""
        declare(() if self.declines is None else (self.declines,))


@dataclasses.dataclass(slots=True)  # not frozen, because that would cost 3 % of an execution
class Outcome:
    """The frames that a parser returned for one stream, and its error message if it failed."""

    frames: tuple[Frame, ...]
    error: str | None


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
    if subject.resp3 or not subject.variants or _RESP3.search(data):
        return (subject, *subject.variants)
    return (subject, *[variant for variant in subject.variants if not variant.resp3])


def run(subject: Implementation, chunks: Iterable[bytes]) -> Outcome:
    """Feed the chunks to a new decoder. Any exception other than ProtocolError propagates."""
    decoder = subject.decoder()
    frames: list[Frame] = []
    try:
        for chunk in chunks:
            frames += decoder.feed(chunk)
    except ProtocolError as error:
        frames += error.frames
        return Outcome(tuple(frames), str(error))
    return Outcome(tuple(frames), None)
