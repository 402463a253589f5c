"""The operations through which a program offers its parser."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import NEW, Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import Remote, RemoteObject

_VALUES: Final = (
    "Convert your own type of value: an array is a list, a string is bytes, an integer is a "
    "number, a null is null, and an error reply is an error value."
)
PARSE: Final = Operation(
    "parse",
    {"data": Kind.BYTES},
    "Return a list of the first frame's value and the number of its bytes, or null if the frame "
    f"is incomplete. {_VALUES}",
)
PARSER: Final = (
    Operation("parser.new", {}, "Make the parser of one connection."),
    Operation(
        "parser.feed",
        {"chunk": Kind.BYTES},
        f"Return a list of the values of the frames that this chunk completes. {_VALUES}",
    ),
    Operation("parser.close", {}, "Release the parser."),
)


def parse(remote: Remote, data: bytes) -> object:
    """Return the first value with its size, or None."""
    return remote(data)


class Parser(RemoteObject):
    """A parser that keeps an incomplete frame itself."""

    def __init__(self) -> None:
        self._create(NEW)

    def feed(self, chunk: bytes) -> object:
        """Return the values that a chunk completes."""
        return self._call("feed", chunk)


INTERFACES: Final = (Interface([PARSE], parse), Interface(PARSER, Parser))
