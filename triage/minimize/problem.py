"""The building blocks of minimization: a problem, passes that reduce it, and formats.

A `Problem` holds the smallest known test case and decides whether another case is interesting,
which means that it shows the same crash. A pass is a function `(problem) -> None` that proposes
smaller cases. A `Format` converts a case to another shape and back, such as bytes to lines, and
`compose` applies a pass for that shape to the original problem. This module does no I/O and uses
only the standard library.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Generic, Protocol, TypeVar

T = TypeVar("T")
S = TypeVar("S")


class Problem(Protocol[T]):
    """A test case to be reduced.

    A candidate is adopted only if it is interesting and smaller than `current`, so a pass may
    propose any candidates, in any number.
    """

    @property
    def current(self) -> T:
        """The smallest interesting case known."""

    def sort_key(self, case: T) -> Any:
        """Return a key that orders cases by size and then by content (shortlex)."""

    def size(self, case: T) -> int:
        """Return the size in bytes of the input that the case stands for."""

    def first(self, cases: Iterable[T]) -> int | None:
        """Adopt the first of `cases` that is interesting and smaller; return its index, or None.

        Cases are consumed lazily and tested in batches, possibly beyond the first match, but the
        result equals that of testing them in order. Prefer this to testing one case at a time,
        which is slow.
        """

    def every(self, cases: Iterable[T]) -> int:
        """Adopt cases for as long as they are interesting and smaller, and return their number.

        This suits steps that grow, such as deleting 1, 2, 4 and then 8 elements.
        """

    def is_interesting(self, case: T) -> bool:
        """Adopt the case if it is interesting and smaller, and return whether it was adopted."""


Pass = Callable[[Problem[T]], None]
"""A function that proposes smaller cases. Passes are repeated until none makes progress."""


class Format(Protocol[T, S]):
    """A conversion of a case to another shape, on which passes for that shape can work."""

    @property
    def name(self) -> str:
        """A one-word name for display."""

    def parse(self, case: T) -> S:
        """Return the case in this shape; raise ValueError if it is not in this format."""

    def dumps(self, shape: S) -> T:
        """Return the case that has this shape; raise ValueError if there is none.

        `dumps(parse(case))` may differ from `case` in details that the shape does not express.
        """


@dataclasses.dataclass(frozen=True, slots=True)
class Hints:
    """Prior knowledge about the language of the input."""

    tokens: tuple[bytes, ...] = ()
    """The words of the check's dictionary."""
    split: Callable[[bytes], list[bytes]] | None = None
    """The check's own tokenizer (`Fuzz.tokens`), whose pieces concatenate to the input."""


LOOKAHEAD = 4096
"""The most cases that a problem may consume beyond the one whose index it returns."""
LOOKAHEAD_BYTES = 8 << 20
"""The maximum total size of those extra cases."""


class Recent(Generic[T]):
    """The most recent items of a long stream, accessible by their index from 0."""

    def __init__(self) -> None:
        self._kept: collections.deque[tuple[T, int]] = collections.deque()
        self._bytes = 0
        self.count = 0

    def add(self, thing: T, size_bytes: int) -> None:
        """Append an item, and drop the oldest items that exceed the limits."""
        self._kept.append((thing, size_bytes))
        self._bytes += size_bytes
        self.count += 1
        while len(self._kept) > 2 * LOOKAHEAD or self._bytes > 2 * LOOKAHEAD_BYTES + size_bytes:
            self._bytes -= self._kept.popleft()[1]

    def get(self, number: int) -> T | None:
        """Return the item with this index, or None if it has been dropped."""
        at = number - (self.count - len(self._kept))
        return self._kept[at][0] if at >= 0 else None


class View(Generic[T, S]):
    """A problem seen through a format. Its cases are shapes, ordered like the original cases."""

    def __init__(self, problem: Problem[T], format_: Format[T, S]) -> None:
        """Raise ValueError if the problem's current case is not in this format."""
        self._problem = problem
        self._format = format_
        self._current = format_.parse(problem.current)

    @property
    def current(self) -> S:
        """The smallest known shape."""
        return self._current

    def sort_key(self, case: S) -> Any:
        """Return the sort key of the original case."""
        return self._problem.sort_key(self._format.dumps(case))

    def size(self, case: S) -> int:
        """Return the size in bytes of the original case."""
        return self._problem.size(self._format.dumps(case))

    def first(self, cases: Iterable[S]) -> int | None:
        """Adopt the first shape that is interesting and smaller; return its index, or None.

        Shapes that the format cannot serialize are skipped.
        """
        shapes = _Shapes(self._problem, self._format, cases)
        found = self._problem.first(shapes)
        if found is None:
            return None
        index, self._current = self._adopted(shapes, found)
        return index

    def every(self, cases: Iterable[S]) -> int:
        """Adopt shapes for as long as they are valid, interesting and smaller; return how many."""
        shapes = _Shapes(self._problem, self._format, cases, ends=True)
        count = self._problem.every(shapes)
        if count:
            _, self._current = self._adopted(shapes, count - 1)
        return count

    def is_interesting(self, case: S) -> bool:
        """Adopt the shape if it is interesting and smaller, and return whether it was adopted."""
        return self.first((case,)) is not None

    def _adopted(self, shapes: _Shapes[T, S], number: int) -> tuple[int, S]:
        kept = shapes.recent.get(number)
        # The shape is missing only if thousands of already tested cases were skipped after it.
        return kept if kept is not None else (number, self._format.parse(self._problem.current))


class _Shapes(Generic[T, S]):
    """An iterator that serializes shapes for testing, and remembers each with its index."""

    def __init__(
        self, problem: Problem[T], format_: Format[T, S], shapes: Iterable[S], ends: bool = False
    ) -> None:
        self._problem = problem
        self._format = format_
        self._shapes = shapes
        self._ends = ends
        self.recent: Recent[tuple[int, S]] = Recent()

    def __iter__(self) -> Iterator[T]:
        for index, shape in enumerate(self._shapes):
            try:
                case = self._format.dumps(shape)
            except ValueError:
                if self._ends:
                    return
                continue
            self.recent.add((index, shape), self._problem.size(case))
            yield case


def compose(format_: Format[T, S], pass_: Pass[S]) -> Pass[T]:
    """Return a pass that applies `pass_` to a problem seen through `format_`.

    The new pass does nothing if the current case is not in that format.
    """

    def composed(problem: Problem[T]) -> None:
        try:
            view = View(problem, format_)
        except ValueError:
            return
        pass_(view)

    composed.__name__ = f"{format_.name}.{getattr(pass_, '__name__', 'pass')}"
    return composed
