"""Temporarily removes instrumentation, so that timing measures only the subject's own work.

Instrumented Python is several times slower, which hides the time spent in C code. A quadratic
search that restarts at each word then looks linear up to large sizes. Every function gets its
uninstrumented code for the measurement, and its own code back afterwards.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from fuzzfarm.harness.workers.instrumentation import branch_counts, changed_statements, first_calls
from fuzzfarm.harness.workers.instrumentation.code_versions import Versions


class Bare:
    """A switch that removes instrumentation from the modules below `prefixes`.

    It finds their functions on first use.
    """

    def __init__(self, prefixes: tuple[str, ...]) -> None:
        self._versions = Versions(prefixes, lambda function: function.plain)

    @contextlib.contextmanager
    def __call__(self) -> Iterator[None]:
        """Return a context in which no coverage is collected."""
        self._versions.update()
        before = [(function, function.__code__) for function, _, _ in self._versions.found]
        for function, _, bare in self._versions.found:
            function.__code__ = bare
        # How far a measurement gets depends on the clock, so other modules must not count either.
        counts = branch_counts.save()
        try:
            with changed_statements.paused(), first_calls.Suspended():
                yield
        finally:
            branch_counts.restore(counts)
            for function, own in before:
                function.__code__ = own
