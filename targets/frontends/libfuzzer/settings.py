"""The settings of a subject that is a libFuzzer binary or a cargo-fuzz target."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence

from fuzzfarm.targets.toolkit.front_ends import Settings


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class BinarySettings(Settings):
    """The facts about a binary: how it is built, and how it is started."""

    binary: str = ""
    """The path of the binary. It is empty for a cargo-fuzz target that has not been built."""
    flags: Mapping[str, int] = dataclasses.field(default_factory=dict)
    arguments: Sequence[str] = ()
    """The harness's own command-line arguments."""
    environment: Mapping[str, str] = dataclasses.field(default_factory=dict)
    preload: str = ""
    """The path of the library that keeps the binary running after a failure."""
    no_preload: str = ""
    """The reason why there is no such library."""
    build: str = ""
    """A reference to the function that builds the binary, if fuzzfarm builds it."""
    build_command: str = ""
    """The user's shell command, which runs in `build_folder`."""
    build_folder: str = ""
    cargo_folder: str = ""
    bin: str = ""
    """The name of the target in `cargo_folder`."""
    compiled: Sequence[str] = ()
    """The source files that the compiler has listed for the binary."""
