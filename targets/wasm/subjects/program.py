"""The operation through which a program offers its loader."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import Remote

LOAD: Final = Operation(
    "load",
    {"data": Kind.BYTES},
    "Return true, or reject the module. Nested lists of its names and numbers, in place of true, "
    "let more be checked.",
)


def load(remote: Remote, data: bytes) -> object:
    """Return what the program has made of a module."""
    return remote(data)


INTERFACES: Final = (Interface([LOAD], load),)
