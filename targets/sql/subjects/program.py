"""The operation through which a program offers its normalizer."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import Remote

NORMALIZE: Final = Operation(
    "normalize", {"sql": Kind.TEXT}, "Return the statement without its literals, as text."
)


def normalize(remote: Remote, sql: str) -> object:
    """Return the program's digest."""
    return remote(sql)


INTERFACES: Final = (Interface([NORMALIZE], normalize),)
