"""The operations of a state machine's test case, and their reduction to those that a bug needs.

Minimizing a stored test case can only drop whole rules, and one rule may make hundreds of calls.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, Generic, NamedTuple, TypeVar

from fuzzfarm.targets.support.chunk_removal import starts_of, without_chunks
from fuzzfarm.targets.toolkit import attempts, notes

T = TypeVar("T", bound=Hashable)


class Operation(NamedTuple):
    """One thing that a machine has done, by a name that its target can replay."""

    name: str
    arguments: tuple[Any, ...] = ()


class StepLog(Generic[T]):
    """The steps of one test case. A search keeps none, so that it pays nothing."""

    def __init__(self) -> None:
        self.is_kept = notes.is_recording()
        self.operations: list[T] = []
        attempts.record(self)

    def append(self, step: T) -> None:
        """Record a step that is about to begin."""
        if self.is_kept:
            self.operations.append(step)


class Log(StepLog[Operation]):
    """The operations of one test case."""

    def add(self, name: str, *arguments: object) -> None:
        """Record an operation that is about to begin."""
        if self.is_kept:
            self.operations.append(Operation(name, arguments))


def can_replay(error: BaseException) -> bool:
    """Return whether a failure may be provoked again, unlike a hang or a lack of memory."""
    return isinstance(error, Exception) and not isinstance(error, MemoryError)


class Reduction(Generic[T]):
    """The simplest story so far that shows a failure.

    `replay` returns the steps of a story up to that failure, or None if it ends otherwise. All
    replays together may cost `budget`, so that the result does not depend on the machine's speed.
    `cost` is called after each replay.
    """

    def __init__(
        self,
        story: Sequence[T],
        replay: Callable[[Sequence[T]], Sequence[T] | None],
        cost: Callable[[Sequence[T]], float],
        budget: float,
    ) -> None:
        self.story = list(story)
        self._replay = replay
        self._cost = cost
        self._budget = budget
        self._tried: set[tuple[T, ...]] = {tuple(story)}
        self._accepted = set(self._tried)

    def run(self, variants: Callable[[list[T]], Iterable[Sequence[T]]]) -> list[T]:
        """Remove steps and try the simpler `variants` of the story, until neither helps."""
        self._remove_chunks()
        while any(map(self.accepts, variants(self.story))):
            self._remove_chunks()
        return self.story

    def accepts(self, candidate: Sequence[T]) -> bool:
        """Return whether a candidate still shows the failure, and make it the story if so."""
        if self._budget <= 0 or tuple(candidate) in self._tried:
            return False
        self._tried.add(tuple(candidate))
        played = self._replay(candidate)
        self._budget -= self._cost(candidate)
        if played is None or tuple(played) in self._accepted:
            return False
        self._accepted.add(tuple(played))
        self.story = list(played)
        return True

    def _remove_chunks(self) -> None:
        size = max(len(self.story) // 2, 1)
        while size:
            kept = [*self.story]
            has_shrunk = False
            for fewer in without_chunks(kept, starts_of(kept, size)):
                if self.accepts(fewer):
                    kept[:] = fewer
                    has_shrunk = True
            if size > 3:
                size //= 2
            elif size == 3 or not has_shrunk:  # never skip pairs, which often undo each other
                size -= 1


def replaced(story: Sequence[T], index: int, *steps: T) -> list[T]:
    """Return a story with other steps in place of the one at an index."""
    return [*story[:index], *steps, *story[index + 1 :]]
