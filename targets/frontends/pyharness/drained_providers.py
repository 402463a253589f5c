"""Notices the calls of `FuzzedDataProvider` that never get a byte, because one before takes all."""

from __future__ import annotations

import collections
import contextlib
import functools
import pathlib
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.toolkit.binaries.companions import USUAL_BYTES

ENOUGH: Final = 20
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
        self._executions = self._size = 0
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
            for name, method in self._watching.items() if is_watched else ():
                setattr(self._provider, name, method)
            yield
        finally:
            self._greedy.clear()
            for name, method in self._usual.items() if is_watched else ():
                setattr(self._provider, name, method)

    def _wrapped(self, name: str, method: Callable[..., object]) -> Callable[..., object]:
        is_sized = any(part in name for part in _SIZED)

        @functools.wraps(method)
        def watching(provider: Any, *arguments: Any, **keywords: Any) -> object:
            caller = sys._getframe(1)
            call = f"{name} at {pathlib.Path(caller.f_code.co_filename).name}:{caller.f_lineno}"
            left = provider.remaining_bytes()
            size = next(iter((*arguments, *keywords.values())), None) if is_sized else None
            if left or id(provider) not in self._greedy:
                self._served.add(call)  # at least a longer input may have bytes for it
            else:
                self._empty[call] += 1
                if self._empty[call] == ENOUGH and call not in self._served:
                    self._report(call, self._greedy[id(provider)][1])
            if left and type(size) is int and (size >= USUAL_BYTES or size in (left, self._size)):
                self._greedy.setdefault(id(provider), (provider, call))
            return method(provider, *arguments, **keywords)

        return watching
