"""When an engine is told what the subject compares.

The operands become words for its mutations. To tell them takes up to half of all time, and they
change little from one input to the next: so they are told in one stretch of executions out of
`EACH`. Stretches are counted in executions, so that a seed gives the same run.
"""

from __future__ import annotations

import sys
import types
from typing import Any, Final

from fuzzfarm.harness.children.instrument import Loader
from fuzzfarm.harness.children.versions import versions

STRETCH: Final = 128
"""Executions in which comparisons are told."""
EACH: Final = 8


class Compares:
    """Switches the functions of the modules below `prefixes`, which tell comparisons at first."""

    def __init__(self, prefixes: tuple[str, ...]) -> None:
        self._prefixes = prefixes
        self._codes: list[tuple[Any, types.CodeType, types.CodeType]] | None = None
        """Each function with its code that tells them, and with that which does not."""
        self._tells = True

    def switch(self) -> int:
        """Begin the next stretch; returns its number of executions."""
        self.tell(not self._tells)
        return STRETCH if self._tells else STRETCH * (EACH - 1)

    def tell(self, tells: bool) -> None:
        """Have calls that begin from now on tell their comparisons, or not."""
        if tells == self._tells or not self.prepare():
            return
        self._tells = tells
        for function, full, quiet in self._codes or ():
            function.__code__ = full if tells else quiet

    def prepare(self) -> bool:
        """Load the other code, which may take seconds; returns whether it is there."""
        if self._codes is None:
            try:
                found = versions(self._prefixes, _quiet)
            except MemoryError:  # the subject holds all that it may have
                return False
            self._codes = [(function, function.__code__, quiet) for function, quiet in found]
        return True


def _quiet(name: str, _path: str) -> types.CodeType | None:
    loader = getattr(sys.modules[name], "__loader__", None)
    return loader.quiet().get_code(loader.name) if isinstance(loader, Loader) else None
