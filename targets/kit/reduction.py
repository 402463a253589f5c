"""The one search for a smaller case. A target supplies only the simpler candidates."""

from __future__ import annotations

import contextlib
import contextvars
import itertools
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import Any, Final, Generic, TypeVar

from fuzzfarm.targets.support.chunk_removal import starts_of, without_chunks

BUDGET: Final = 200
T = TypeVar("T", bound=Hashable)
Item = TypeVar("Item", bound=Hashable)
Text = TypeVar("Text", str, bytes, list[Any])
_is_allowed: Final = contextvars.ContextVar("is_allowed", default=True)


@contextlib.contextmanager
def suspended() -> Iterator[None]:
    """Let every reduction keep its case. A smaller one might show an old bug instead of a new one.

    >>> with suspended():
    ...     smallest("a secret", shorter, lambda text: "cr" in text)
    'a secret'
    """
    token = _is_allowed.set(False)
    try:
        yield
    finally:
        _is_allowed.reset(token)


class Reduction(Generic[T]):
    """The simplest case so far that shows a failure.

    `replay` returns the part of a candidate that shows the failure, or None if it ends otherwise.
    All replays together may cost `budget`, so that the result does not depend on the machine's
    speed. `cost` is called after each replay.
    """

    def __init__(
        self,
        case: T,
        replay: Callable[[T], T | None],
        budget: float = BUDGET,
        cost: Callable[[T], float] = lambda _: 1,
    ) -> None:
        self.case = case
        self.budget = budget
        self._replay = replay
        self._cost = cost
        self._tried = {case}
        self._accepted = {case}

    def accepts(self, candidate: T) -> bool:
        """Return whether a new candidate still shows the failure, and make it the case if so."""
        if not self._goes_on() or candidate in self._tried:
            return False
        self._tried.add(candidate)
        played = self._replay(candidate)
        self.budget -= self._cost(candidate)
        if played is None or played in self._accepted:
            return False
        self._accepted.add(played)
        self.case = played
        return True

    def accepts_any(self, candidates: Iterable[T]) -> bool:
        """Take the first candidate that still shows the failure, and return whether one does."""
        return any(map(self.accepts, itertools.takewhile(lambda _: self._goes_on(), candidates)))

    def run(self, *passes: Callable[[T], Iterable[T]], resumes: bool = False) -> T:
        """Try the simpler candidates of each pass until none is taken, and return the case.

        With `resumes`, a pass goes on after a success instead of starting again. That suits long
        lists of edits, most of which fail every time.
        """
        before = None
        while before != self.case:
            before = self.case
            for simpler in passes:
                self._run_pass(simpler, resumes=resumes)
        return self.case

    def _goes_on(self) -> bool:
        return self.budget > 0 and _is_allowed.get()

    def _run_pass(self, simpler: Callable[[T], Iterable[T]], *, resumes: bool) -> None:
        position = 0
        remaining = iter(simpler(self.case))
        while self._goes_on() and (candidate := next(remaining, None)) is not None:
            if self.accepts(candidate):
                remaining = itertools.islice(simpler(self.case), position, None)
            elif resumes:
                position += 1


def smallest(
    start: T,
    simpler: Callable[[T], Iterable[T]],
    fails: Callable[[T], bool],
    budget: float = BUDGET,
    cost: Callable[[T], float] = lambda _: 1,
) -> T:
    """Take the first simpler case that fails, until there is none or the budget is used up.

    >>> smallest("a secret, and more", shorter, lambda text: "cr" in text)
    'cr'
    """
    return Reduction(start, if_failing(fails), budget, cost).run(simpler)


def first_failing(start: T, others: Iterable[T], fails: Callable[[T], bool]) -> T:
    """Return the first of some plainer cases that fails, or else `start`."""
    search = Reduction(start, if_failing(fails))
    search.accepts_any(itertools.takewhile(lambda other: other != start, others))
    return search.case


def if_failing(fails: Callable[[T], bool]) -> Callable[[T], T | None]:
    """Return the `replay` of cases that fail only as a whole."""
    return lambda case: case if fails(case) else None


def shortest_story(
    search: Reduction[tuple[Item, ...]],
    variants: Callable[[tuple[Item, ...]], Iterable[Sequence[Item]]] = lambda _: (),
) -> tuple[Item, ...]:
    """Remove steps and try the simpler `variants` of a story, until neither helps."""
    _remove_chunks(search)
    while search.accepts_any(map(tuple, variants(search.case))):
        _remove_chunks(search)
    return search.case


def _remove_chunks(search: Reduction[tuple[Item, ...]]) -> None:
    size = max(len(search.case) // 2, 1)
    while size:
        kept = [*search.case]
        has_shrunk = False
        for fewer in without_chunks(kept, starts_of(kept, size)):
            if search.accepts(tuple(fewer)):
                kept[:] = fewer
                has_shrunk = True
        if size > 3:
            size //= 2
        elif size == 3 or not has_shrunk:  # never skip pairs, which often undo each other
            size -= 1


def replaced(story: Sequence[Item], index: int, *steps: Item) -> list[Item]:
    """Return a story with other steps in place of the one at an index."""
    return [*story[:index], *steps, *story[index + 1 :]]


def shorter(text: Text) -> Iterator[Text]:
    """Yield a text or a list without each half, each quarter, and so on down to each item."""
    size = len(text)
    while size := size // 2:
        for start in range(0, len(text), size):
            yield text[:start] + text[start + size :]
