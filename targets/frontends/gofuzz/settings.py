"""The settings of a subject that is a Go fuzz test."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.toolkit.front_ends import Settings


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class GoSettings(Settings):
    """The location of a Fuzz function, and its test binary once that is built."""

    folder: str = ""
    module: str = ""
    """The folder with `go.mod`."""
    function: str = ""
    memory_mib: int = 0
    binary: str = ""
    digest: str = ""
    """The hash of the binary."""
    has_hooks: bool = False
    """Whether the binary was built with fuzzfarm's additions to the package `testing`."""
