"""The operations through which a program offers its parser."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import NEW, Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import RemoteObject

_VALUES: Final = (
    "Convert your own type of value: an array is a list, a string is bytes, an integer is a "
    "number, a map is a map, a null is null, and an error reply is an error value."
)
_NULLS: Final = (b"$-1\r\n", b"*-1\r\n", b"_\r\n")
PARSE: Final = Operation(
    "parse",
    {"data": Kind.BYTES},
    "Return a list of the first frame's value and the number of its bytes, or null if the frame "
    f"is incomplete. {_VALUES}",
    null_samples=_NULLS,
)
PARSER: Final = (
    Operation("parser.new", {}, "Make the parser of one connection."),
    Operation(
        "parser.feed",
        {"chunk": Kind.BYTES},
        f"Return a list of the values of the frames that this chunk completes. {_VALUES}",
        null_samples=_NULLS,
        reads_stream=True,
    ),
    Operation("parser.close", {}, "Release the parser."),
)


class Parser(RemoteObject):
    """A parser that keeps an incomplete frame itself."""

    def __init__(self) -> None:
        self._create(NEW)

    def feed(self, chunk: bytes) -> object:
        """Return the values that a chunk completes."""
        return self._call("feed", chunk)


INTERFACES: Final = (
    Interface([PARSE], has_maps=True),
    Interface(PARSER, Parser, has_maps=True),
)
