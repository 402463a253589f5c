"""Switches the reports of comparisons on and off, because they take up to half of all time."""

from __future__ import annotations

import types

from fuzzfarm.harness.workers.instrumentation.code_versions import Versions
from fuzzfarm.harness.workers.instrumentation.variants import PatchedFunction


def _quiet(function: PatchedFunction) -> types.CodeType:
    """Return a version with the same branches that does not report its comparisons."""
    source = function.source
    return function.version(source.rewrite, source.hooks._replace(compares=False))


class Compares:
    """A switch for comparison reporting in the modules below `prefixes`.

    Reporting is initially on.
    """

    def __init__(self, prefixes: tuple[str, ...]) -> None:
        self._versions = Versions(prefixes, _quiet)
        self._is_enabled = True

    def enable(self, enabled: bool) -> None:
        """Switch comparison reporting on or off for function calls that start from now on."""
        if enabled == self._is_enabled or not self.prepare():
            return
        self._is_enabled = enabled
        for function, full, quiet in self._versions.found:
            # Unless the subject has replaced it.
            if function.__code__ is (quiet if enabled else full):
                function.__code__ = full if enabled else quiet

    def prepare(self) -> bool:
        """Load the code without comparison hooks, which may take seconds.

        Return whether that succeeded.
        """
        try:
            self._versions.update()
        except MemoryError:  # the subject has used up the memory limit
            return False
        return True
