"""Pairs the subject's functions with other versions of their code, instrumented differently or not
at all.
"""

from __future__ import annotations

import gc
import types
from collections.abc import Callable
from typing import Any

from fuzzfarm.harness.instrumentation import exclusions
from fuzzfarm.harness.instrumentation.import_hook import Finder
from fuzzfarm.harness.instrumentation.variants import Source, sources


class Versions:
    """The functions of the modules below `prefixes`, each with the alternative code that `read`
    returns.

    Only code that the farm compiled is exchanged. A function whose code the subject has replaced,
    for example with `code.replace`, keeps that code.
    """

    def __init__(self, prefixes: tuple[str, ...], read: Callable[[Source], types.CodeType]) -> None:
        self._finder = Finder(prefixes)
        self._read = read
        self._done: set[str] = set()
        self.found: list[tuple[Any, types.CodeType, types.CodeType]] = []
        """Each function, with the code that it had when it was found and with its alternative
        code."""

    def update(self) -> None:
        """Add the functions of the modules that were imported since the last call."""
        if len(self._done) == len(sources):
            return
        new = [source for name, source in [*sources.items()] if name not in self._done]
        others: dict[int, types.CodeType] = {}
        for source in new:
            if source.codes and (source.is_on_demand or self._finder.covers(source.name)):
                others.update(self._others(source))
        for function in all_functions() if others else ():
            if (other := others.get(id(function.__code__))) is not None:
                self.found.append((function, function.__code__, other))
        self._done.update(source.name for source in new)

    def _others(self, source: Source) -> dict[int, types.CodeType]:
        """Return the alternative version of each code object of a module, keyed by the original's
        `id`.
        """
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
    gc.unfreeze()  # `gc.get_objects` omits frozen objects
    functions = [one for one in gc.get_objects() if type(one) is types.FunctionType]
    if was_frozen:
        gc.freeze()
    return functions
