"""The Python environment in which the workers of a job run."""

from __future__ import annotations

import dataclasses
import pathlib
from typing import NamedTuple


class InstrumentedBuild(NamedTuple):
    """A package that was built with coverage and AddressSanitizer, in a folder of its own."""

    package: str
    version: str
    folder: pathlib.Path
    is_release: bool
    """Whether it was built from a package index, so that its version identifies its code."""


@dataclasses.dataclass(frozen=True, slots=True)
class Environment:
    """A worker's interpreter.

    `version` is the version of the subject's package that is installed for it, or None. `created`
    is whether the environment has just been built. `builds` hide the installed packages.
    """

    python: pathlib.Path
    version: str | None
    created: bool = False
    builds: tuple[InstrumentedBuild, ...] = ()
