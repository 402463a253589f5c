"""Takes instrumentation off for a while, so that what is timed is the subject's own time.

Instrumented Python is several times as slow, and hides the time that C code takes beside it: a
search that starts over at each word looks linear for long. Every function is given the code that
it has without instrumentation, and its own one back.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from fuzzfarm.harness.instrumentation.code_versions import Versions


class Bare:
    """Functions of the instrumented modules below `prefixes`, looked up when first needed."""

    def __init__(self, prefixes: tuple[str, ...]) -> None:
        self._versions = Versions(prefixes, lambda source: source.plain())

    @contextlib.contextmanager
    def __call__(self) -> Iterator[None]:
        """A context in which no coverage is collected."""
        self._versions.update()
        before = [(function, function.__code__) for function, _, _ in self._versions.found]
        for function, _, bare in self._versions.found:
            function.__code__ = bare
        try:
            yield
        finally:
            for function, own in before:
                function.__code__ = own
