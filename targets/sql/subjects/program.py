"""The operation through which a program offers its normalizer."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import Interface, Kind, Operation

NORMALIZE: Final = Operation(
    "normalize", {"sql": Kind.TEXT}, "Return the statement without its literals, as text."
)


INTERFACES: Final = (Interface([NORMALIZE]),)
