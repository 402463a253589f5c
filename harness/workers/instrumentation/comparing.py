"""A second version of the subject's functions, which reports the operands of its comparisons."""

from __future__ import annotations

import contextlib
import itertools
import types
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import string_hooks
from fuzzfarm.harness.workers.instrumentation.code_versions import Versions
from fuzzfarm.harness.workers.instrumentation.variants import PatchedFunction, sources
from fuzzfarm.targets.support.secrets import subject_files

MOST_PAIRS: Final = 2000
"""The number of different pairs that are recorded in one execution."""
LONGEST: Final = 256
"""The length above which a string is not recorded."""
MOST_KEYS: Final = 64
"""The number of keys of a table that stand for a lookup that has missed."""
_KINDS: Final = frozenset({int, str, bytes})
_TABLES: Final = frozenset({dict, set, frozenset, tuple, list})


class Comparing:
    """That version for the modules below `own`. It counts branches only if `is_traced`."""

    def __init__(self, own: tuple[str, ...], *, is_traced: bool = False) -> None:
        def read(function: PatchedFunction) -> types.CodeType:
            hooks = function.source.hooks if is_traced else None
            return function.version(string_hooks.wholly_rewritten, hooks)

        if is_traced:  # the functions that have not run yet get that version at their first call
            for source in sources.values():
                source.rewrite = string_hooks.wholly_rewritten
        self._versions = Versions(own, read)
        self._pairs: dict[tuple[Any, Any], int] = {}
        """The pairs of different operands, each with the location of its comparison."""
        self._missed: dict[tuple[Any, type, int], Any] = {}
        self._equal: set[int] = set()

    def prepare(self) -> None:
        """Compile that version of the functions that are new, which may take seconds."""
        self._versions.update()

    @contextlib.contextmanager
    def __call__(self) -> Iterator[None]:
        """Return a context in which the subject runs that version."""
        self.prepare()
        swapped = [found for found in self._versions.found if found[0].__code__ is found[1]]
        string_hooks.answer(self._contains, self._asks, self._compares)
        for function, _, comparing in swapped:
            function.__code__ = comparing
        try:
            yield
        finally:
            string_hooks.answer()  # a closure from that version may outlive the context
            for function, usual, comparing in swapped:
                if function.__code__ is comparing:  # unless the subject has replaced it
                    function.__code__ = usual
            self.begin()

    def begin(self) -> None:
        """Discard the operands of the previous execution."""
        self._pairs.clear()
        self._missed.clear()
        self._equal.clear()

    def operands(self) -> list[tuple[Any, Any]]:
        """Return the pairs of different values, of the same type, that were compared."""
        found = [*self._pairs]
        for (item, kind, _), table in self._missed.items():
            with contextlib.suppress(RuntimeError):  # a thread has changed the table
                first: Iterable[Any] = itertools.islice(table, 4 * MOST_KEYS)
                keys: list[Any] = [it for it in first if type(it) is kind]
                found += [(item, key) for key in sorted(keys)[:MOST_KEYS] if key != item]
        return subject_files.usable(found)

    def distances(self) -> Iterator[tuple[int, int]]:
        """Yield the location of each comparison, with the number of bits that differed there."""
        yield from ((site, 0) for site in self._equal)
        for (left, right), site in self._pairs.items():
            one, other = (it if type(it) is int else _number(it) for it in (left, right))
            yield site, (one ^ other).bit_count()

    def _compares(self, left: Any, right: Any, which: int, site: int, _constant: bool) -> Any:
        kind = type(left)
        if kind is type(right) and kind in _KINDS and len(self._pairs) < MOST_PAIRS:
            if left == right:
                self._equal.add(site)
            elif kind is int or len(left) <= LONGEST >= len(right):
                self._pairs[left, right] = site
        return string_hooks.OPERATORS[which](left, right)

    def _contains(self, item: Any, container: Any) -> bool:
        if item in container:
            return True
        kind = type(item)
        if kind in _KINDS and len(self._pairs) < MOST_PAIRS:
            if type(container) is kind and len(item) <= LONGEST:
                self._pairs[container[:0], item] = 0
            is_alphabet = type(container) is str and len(item) == 1
            if (type(container) in _TABLES or is_alphabet) and len(self._missed) < MOST_KEYS:
                self._missed[item, kind, len(container)] = container
        return False

    def _asks(self, method: Callable[..., Any], site: int, *given: Any) -> Any:
        text = getattr(method, "__self__", None)
        if type(text) in (str, bytes) and len(self._pairs) < MOST_PAIRS:
            for there, wanted in string_hooks.wanted(text, method.__name__, given):
                is_addition = method.__name__ in string_hooks.SEEKS
                pair = (there[:0], wanted[len(there) :]) if is_addition else (there, wanted)
                if len(pair[0]) <= LONGEST >= len(pair[1]):
                    self._pairs[pair] = site
        return method(*given)


def _number(text: str | bytes) -> int:
    data = text.encode("utf-8", "surrogatepass") if isinstance(text, str) else text
    return int.from_bytes(data, "little")
