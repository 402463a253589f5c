"""Pairs the subject's functions with other versions of their code, instrumented differently or not
at all.
"""

from __future__ import annotations

import gc
import types
from collections.abc import Callable, Iterable
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import exclusions, first_calls, variants
from fuzzfarm.harness.workers.instrumentation.import_hook import Finder
from fuzzfarm.harness.workers.instrumentation.variants import PatchedFunction

GROWTH: Final = 1.5
"""The factor by which the known code has to grow before all objects are searched again."""


class Versions:
    """The functions below `prefixes` that have run, each with the other code that `read` returns.

    Only code that the farm compiled is exchanged. A function whose code the subject has replaced,
    for example with `code.replace`, keeps that code.
    """

    def __init__(
        self, prefixes: tuple[str, ...], read: Callable[[PatchedFunction], types.CodeType]
    ) -> None:
        self._finder = Finder(prefixes)
        self._read = read
        self._done = 0
        """The number of instrumented functions that have been looked at."""
        self._others: dict[int, types.CodeType] = {}
        """The other version of each instrumented code object, by the latter's `id`."""
        self._searched = 0
        """The size of `_others` at the last search of all objects."""
        self._known: set[Any] = set()
        self.found: list[tuple[Any, types.CodeType, types.CodeType]] = []
        """Each function, with the code that it had when it was found and with its other code."""

    def update(self) -> None:
        """Add the functions that were instrumented since the last call."""
        if self._done < len(variants.instrumented):
            first_calls.run(self._add_new, may_run_subject=variants.uses_standard_library())

    def _add_new(self) -> None:
        for function in variants.instrumented[self._done :]:
            if function.source.is_on_demand or self._finder.covers(function.source.name):
                self._add(function)
            self._done += 1
        # Only a search finds closures, and it takes too long to follow each new function.
        if len(self._others) > GROWTH * self._searched:
            self._searched = len(self._others)
            self._pair(all_functions())

    def _add(self, function: PatchedFunction) -> None:
        code, other = function.instrument(), self._read(function)
        for own, changed in ((code, other), *exclusions.pairs(code, other)):
            if own.co_freevars == changed.co_freevars and own != changed:
                self._others[id(own)] = changed
        if not function.holders:
            function.find_holders()
        self._pair(function.holders)

    def _pair(self, functions: Iterable[Any]) -> None:
        for function in functions:
            other = self._others.get(id(function.__code__))
            if other is not None and function not in self._known:
                self._known.add(function)
                self.found.append((function, function.__code__, other))


def all_functions() -> list[Any]:
    """Return all Python functions of this process."""
    was_frozen = gc.get_freeze_count() > 0
    gc.unfreeze()  # `gc.get_objects` omits frozen objects
    functions = [one for one in gc.get_objects() if type(one) is types.FunctionType]
    if was_frozen:
        gc.freeze()
    return functions
