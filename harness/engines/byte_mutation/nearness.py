"""Gives more time to the inputs that execute changed code, or that come near it."""

from __future__ import annotations

import functools
import inspect
import math
import os
import sys
import types
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.changes.focus import FAR, Focus, Trace, Tracer
from fuzzfarm.harness.engines.byte_mutation.loop import Search
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.harness.workers.instrumentation import changed_statements
from fuzzfarm.targets.toolkit.large_growth import LARGE

FIRST: Final = 32.0
"""The weight of the shortest input so far that runs a changed line."""


def code_of(function: Any) -> types.CodeType | None:
    """Return the code of a function or of a class's constructor, if it is written in Python."""
    inner = inspect.getattr_static(function, "__init__") if inspect.isclass(function) else function
    return getattr(inspect.unwrap(inner), "__code__", None)


class Nearness:
    """A listener that traces each kept input once. It uses neither a clock nor chance."""

    def __init__(self, search: Search, focus: Focus) -> None:
        self._search = search
        self.focus = focus
        self.tracer = Tracer(focus)
        self._shortest: dict[int, int] = {}
        self.listeners: list[Callable[[Entry, Trace], object]] = []
        search.listeners.append(self._weigh)

    @functools.cached_property
    def _caches(self) -> list[Any]:
        """The functions near changed code that `functools` caches."""
        cached = type(functools.cache(int))
        spaces = [vars(it) for it in list(sys.modules.values()) if type(it) is types.ModuleType]
        files = {file for file, _, _ in self.focus.near}
        own = [it for it in spaces if os.path.realpath(it.get("__file__") or "") in files]
        things = [thing for it in own for thing in it.values()]
        # `isinstance` would evaluate a lazy object, such as the settings of Django.
        classes = [thing for thing in things if issubclass(type(thing), type)]
        things += [thing for kind in classes for thing in vars(kind).values()]
        functions = (
            it.__func__ if type(it) in (classmethod, staticmethod) else it for it in things
        )
        return [it for it in functions if type(it) is cached and self.is_near(it)]

    def is_near(self, function: Any) -> bool:
        """Return whether a function or a class's constructor may call changed code."""
        code = code_of(function)
        return code is not None and self.tracer.distance(code) < FAR

    def keep_first_inputs(self) -> None:
        """Keep the inputs that were first to run a changed statement, even without new coverage."""
        if firsts := changed_statements.take_first_inputs():
            kept = {entry.data for entry in self._search.pool.entries}
            for data in firsts:
                if data and data not in kept and not data.startswith(LARGE):
                    self._search.adopt(data)

    def execute(self, data: bytes) -> None:
        """Execute an input outside the search."""
        self._search.subject.execute(data)
        self._search.resume()

    def trace(self, data: bytes) -> Trace:
        """Execute an input outside the search, and return the changed code that it has run."""
        for cached in self._caches:  # a hit would skip the changed lines
            cached.cache_clear()
        trace = self.tracer.trace(lambda: self._search.subject.execute(data))
        self._search.resume()
        return trace

    def _weigh(self, entry: Entry) -> None:
        trace = self.trace(entry.data)
        size = len(entry.data)
        shortest = self._shortest
        is_first = any(size < shortest.get(it, math.inf) for it in trace.points)
        shortest |= {it: min(size, shortest.get(it, size)) for it in trace.points}
        entry.nearness = FIRST if is_first else trace.weight
        entry.changed = trace.functions
        for listener in self.listeners:
            listener(entry, trace)
