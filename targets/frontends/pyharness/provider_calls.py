"""Observes the calls of `FuzzedDataProvider`: the values of an input, and calls without a byte."""

from __future__ import annotations

import collections
import contextlib
import functools
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.pyharness.provider_fields import MOST_CALLS, Call, fields_of
from fuzzfarm.targets.toolkit.binaries.companions import USUAL_BYTES
from fuzzfarm.targets.toolkit.generation.fields import Field

ENOUGH: Final = 12
"""The number of observed calls without a byte after which a call is reported."""
MOST_EXECUTIONS: Final = 2000
"""The number of executions that are observed."""
_SIZED: Final = ("Bytes", "String", "Unicode", "List")
"""The parts of the names of the methods whose first argument is a size."""


class Watcher:
    """The calls of a harness's provider, as seen in a sample of its executions."""

    def __init__(self, provider: Any) -> None:
        self._provider = provider
        methods = vars(provider).items()
        self._usual = {name: it for name, it in methods if name.startswith(("Consume", "Pick"))}
        self._watching = {name: self._wrapped(name, it) for name, it in self._usual.items()}
        self._is_wrapped = False
        self._executions = self._splits = self._size = 0
        self._calls: list[Call] | None = None
        self._main: object = None
        self._greedy: dict[int, tuple[object, str]] = {}
        """The call that has asked each provider of this execution for all of its bytes."""
        self._empty = collections.Counter[str]()
        self._served: set[str] = set()
        self._report: Callable[[str, str], None] = lambda _call, _cause: None

    @contextlib.contextmanager
    def observing(self, data: bytes, report: Callable[[str, str], None]) -> Iterator[None]:
        """Watch one execution. `report` receives a call without bytes, and its cause."""
        self._executions += 1
        is_watched = self._executions <= MOST_EXECUTIONS and len(data) > 1
        self._size, self._report = len(data), report
        try:
            with self._wrapping() if is_watched else contextlib.nullcontext():
                yield
        finally:
            self._greedy.clear()

    def split(self, data: bytes, execute: Callable[[bytes], object]) -> list[Field]:
        """Execute an input, and return a field for each value that its provider has returned."""
        self._splits += 1
        # A harness that has never made a provider is unlikely to begin.
        if not self._served and self._splits > ENOUGH and self._splits.bit_count() > 1:
            return []
        self._size, self._calls, self._main = len(data), [], None
        try:
            with self._wrapping():
                execute(data)
            return fields_of(data, self._calls)
        finally:
            self._calls = self._main = None
            self._greedy.clear()

    @contextlib.contextmanager
    def _wrapping(self) -> Iterator[None]:
        if self._is_wrapped:
            yield
            return
        try:
            self._is_wrapped = True
            for name, method in self._watching.items():
                setattr(self._provider, name, method)
            yield
        finally:
            self._is_wrapped = False
            for name, method in self._usual.items():
                setattr(self._provider, name, method)

    def _record(self, provider: Any, call: Call) -> None:
        """Add a call of the first provider that has the whole input."""
        if self._main is None and call.before == self._size:
            self._main = provider
        if provider is self._main and self._calls is not None and len(self._calls) < MOST_CALLS:
            ordinal = min(sum(it.site == (call.site, n) for it in self._calls for n in (0, 1)), 2)
            # `_replace` would make `collections` look like a module that the input executes.
            self._calls.append(Call(*call[:-1], (call.site, ordinal)))

    def _wrapped(self, name: str, method: Callable[..., object]) -> Callable[..., object]:
        is_sized = any(part in name for part in _SIZED)

        @functools.wraps(method)
        def watching(provider: Any, *arguments: Any, **keywords: Any) -> object:
            caller = sys._getframe(1)
            call = f"{name} at {caller.f_code.co_filename.rpartition('/')[2]}:{caller.f_lineno}"
            left = provider.remaining_bytes()
            size = next(iter((*arguments, *keywords.values())), None) if is_sized else None
            if self._size < 2:
                pass  # such an input has no bytes for most calls of any harness
            elif left or id(provider) not in self._greedy:
                self._served.add(call)  # at least a longer input may have bytes for it
            else:
                self._empty[call] += 1
                if self._empty[call] == ENOUGH and call not in self._served:
                    self._report(call, self._greedy[id(provider)][1])
            if left and type(size) is int and (size >= USUAL_BYTES or size in (left, self._size)):
                self._greedy.setdefault(id(provider), (provider, call))
            result = method(provider, *arguments, **keywords)
            if self._calls is not None:
                site = (caller.f_lineno, caller.f_back and caller.f_back.f_lineno)
                given, after = (*arguments, *keywords.values()), provider.remaining_bytes()
                self._record(provider, Call(name, given, result, left, after, site))
            return result

        return watching
