"""The Python environment in which the workers of a job run."""

from __future__ import annotations

import dataclasses
import pathlib


@dataclasses.dataclass(frozen=True, slots=True)
class Environment:
    """A worker's interpreter.

    `version` is the version of the subject's package that is installed for it, or None. `created`
    is whether the environment has just been built.
    """

    python: pathlib.Path
    version: str | None
    created: bool = False
