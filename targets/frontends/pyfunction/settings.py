"""The settings of a subject that is a named function or class."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence

from fuzzfarm.targets.toolkit.front_ends import Settings


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class FunctionSettings(Settings):
    """The location of a function, and the options of its selection."""

    module: str = ""
    qualname: str = ""
    own: Sequence[str] = ()
    """The prefixes of the modules under test."""
    file: str = ""
    """The module's file, if it is not installed."""
    format: str = ""
    inverse: str = ""
    same_as: str = ""
    other_python: str = ""
    """The interpreter that has the release which `same_as` names."""
    allow: Sequence[str] = ()
    only_allow: Sequence[str] = ()
    root: Sequence[str] = ()
    methods: bool = False
    """Whether the subject is meant for the check `methods`."""
