"""Functions of the subject, and other code for them: instrumented in another way, or not at all."""

from __future__ import annotations

import gc
import types
from collections.abc import Callable
from typing import Any

from fuzzfarm.harness.instrumentation import exclusions
from fuzzfarm.harness.instrumentation.import_hook import Finder
from fuzzfarm.harness.instrumentation.variants import Source, sources


class Versions:
    """The functions of the modules below `prefixes`, with the code that `read` has for them.

    Only code that the farm made is exchanged. A function to which the subject has given code of its
    own, as with `code.replace`, keeps that.
    """

    def __init__(self, prefixes: tuple[str, ...], read: Callable[[Source], types.CodeType]) -> None:
        self._finder = Finder(prefixes)
        self._read = read
        self._done: set[str] = set()
        self.found: list[tuple[Any, types.CodeType, types.CodeType]] = []
        """Each function with the code that it had when it was found, and with the other code."""

    def update(self) -> None:
        """Add the functions of the modules that were imported since the last call."""
        if len(self._done) == len(sources):
            return
        new = [source for name, source in [*sources.items()] if name not in self._done]
        others: dict[int, types.CodeType] = {}
        for source in new:
            if source.codes and self._finder.covers(source.name):
                others.update(self._others(source))
        for function in all_functions() if others else ():
            if (other := others.get(id(function.__code__))) is not None:
                self.found.append((function, function.__code__, other))
        self._done.update(source.name for source in new)

    def _others(self, source: Source) -> dict[int, types.CodeType]:
        """Map the address of each code object of a module to the other version of it."""
        known = [*source.codes]
        try:
            whole = self._read(source)
        except (OSError, SyntaxError, ValueError):  # the file was removed or edited meanwhile
            return {}
        return {
            id(own): other
            for code in known
            for own, other in exclusions.pairs(code, whole)
            if own.co_freevars == other.co_freevars and own != other
        }


def all_functions() -> list[Any]:
    """Return all Python functions of this process."""
    was_frozen = gc.get_freeze_count() > 0
    gc.unfreeze()  # frozen objects are not among the collector's
    functions = [one for one in gc.get_objects() if type(one) is types.FunctionType]
    if was_frozen:
        gc.freeze()
    return functions
