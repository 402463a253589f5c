"""The operations through which a program offers its loader or its runtime."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.program.operations import Interface, Kind, Operation

LOAD: Final = Operation(
    "load",
    {"data": Kind.BYTES},
    "Return true, or reject the module. Nested lists of its names and numbers, in place of true, "
    "let more be checked.",
)
RUN: Final = Operation(
    "run",
    {"module": Kind.BYTES, "milliseconds": Kind.NUMBER, "memory_bytes": Kind.NUMBER},
    "Run a module as your runtime runs a function, with these limits. Return null, or reject the "
    "module if it traps or meets a limit. It has no imports.",
)


INTERFACES: Final = (Interface([LOAD]), Interface([RUN]))
