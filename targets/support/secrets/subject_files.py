"""Keeps the search of a worker from learning the values in local files that its subject reads.

Such a value would be mutated, and could then be neither masked nor kept out of the corpus.
"""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from fuzzfarm.targets.support.secrets.local_files import Boundary
    from fuzzfarm.targets.support.secrets.local_values import LocalValues

MOST_FILES: Final = 200
"""The number of local files that are followed."""
LONGEST: Final = 4096
"""The number of characters of a value that are searched."""


class Reads:
    """The files that the code under test has read in one process."""

    def __init__(self, boundary: Boundary) -> None:
        self._boundary = boundary
        self.local: list[str] = []
        self._public: list[str] = []
        self._indexed = 0
        self.has = functools.lru_cache(1 << 12)(self._has)
        """Return whether a text contains a value of the local files."""

    def note(self, path: str) -> bool:
        """Record that a file was read, and return whether it is a further local one."""
        if not self._boundary.is_local(path):
            self._public.append(path)
        elif len(self.local) < MOST_FILES:
            self.local.append(path)
            self.has.cache_clear()
            return True
        return False

    @functools.cached_property
    def _values(self) -> LocalValues:
        from fuzzfarm.targets.support.secrets.local_values import LocalValues, PublicText

        return LocalValues(self._boundary, PublicText(self._public.copy))

    def _has(self, text: str) -> bool:
        for path in self.local[self._indexed :]:
            self._values.read(path)
            self._values.index(path, with_code=False)
            self._indexed += 1
        return any(self._values.find(text))


current: Reads | None = None
"""The reads of this process, if it runs the user's code."""


def is_local(value: object) -> bool:
    """Return whether a string, bytes or a long number contains a value of a local file."""
    if current is None or not current.local:
        return False
    if type(value) is bytes:
        value = value[:LONGEST].decode("latin-1")
    elif type(value) is int and 16 < value.bit_length() < LONGEST:
        value = str(value)
    return type(value) is str and len(value) > 5 and current.has(value[:LONGEST])


def usable(operands: Sequence[tuple[Any, Any]]) -> list[tuple[Any, Any]]:
    """Return the pairs of compared values that contain no value of a local file."""
    if current is None or not current.local:
        return list(operands)
    return [pair for pair in operands if not (is_local(pair[0]) or is_local(pair[1]))]
