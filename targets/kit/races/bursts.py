"""Plays the same concurrent calls on many new objects of a program, from real threads.

Nothing can choose where those threads switch, so a race takes many rounds. Each round has an
object of its own. A batch takes its objects through each step in one request, which lets the
threads run round after round for as long as both have a core. `burst_check` judges the rounds.
"""

from __future__ import annotations

import collections
import dataclasses
import itertools
import shutil
import tempfile
import time
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.timeline import scratch_folder
from fuzzfarm.targets.toolkit.program import together
from fuzzfarm.targets.toolkit.program.operations import OPEN
from fuzzfarm.targets.toolkit.program.stand_ins import Remote
from fuzzfarm.targets.toolkit.program.together import Answer, Round
from fuzzfarm.targets.toolkit.program.wire import Request

Requests = tuple[Request, ...]
MOST_OBJECTS: Final = 128
"""The size of the largest batch. Each object may hold files and threads."""
BATCH_S: Final = 0.25
"""The time that a batch should take, which is far from the limit for a hang."""
SHORT_PAUSE_MS: Final = 500
"""The virtual time that one object's calls may take without changing what expires or is due."""


@dataclasses.dataclass(frozen=True, slots=True)
class Burst:
    """The life of one object, in the middle of which several threads call it.

    `Remote.request` makes the requests. Their objects' numbers and folders are replaced.
    """

    remote: Remote
    before: Requests
    """The calls that make and prepare the object."""
    threads: tuple[Requests, ...]
    """The calls of each thread, all at one time. Each order of them is played, so keep them few."""
    after: Requests
    """The calls that read the state, beginning with a plain read, and that close the object."""
    compared: frozenset[str]
    """The methods whose results count. Of the others, only a rejection does."""

    @property
    def racing(self) -> Requests:
        """The calls of all threads. Their positions, followed by those of `after`, name calls."""
        return tuple(itertools.chain(*self.threads))

    @property
    def has_waited(self) -> bool:
        """Whether virtual time passes before the race."""
        return self.before[0].time_ms != self.racing[0].time_ms

    def orders(self) -> list[tuple[int, ...]]:
        """Return the positions of the racing calls in each order that keeps those of a thread."""
        owners = [thread for thread, calls in enumerate(self.threads) for _ in calls]
        return [
            order
            for order in itertools.permutations(range(len(owners)))
            if all(a < b or owners[a] != owners[b] for a, b in itertools.combinations(order, 2))
        ]


class History(NamedTuple):
    """The answers in one round. Only those of `racing` share a counter."""

    before: tuple[Answer, ...]
    racing: tuple[Answer, ...]
    after: tuple[Answer, ...]

    @property
    def answers(self) -> tuple[Answer, ...]:
        """The answers to all calls."""
        return (*self.before, *self.racing, *self.after)

    @property
    def has_overlap(self) -> bool:
        """Whether one call has begun during another."""
        pairs = itertools.combinations(self.racing, 2)
        return any(a.began < b.ended and b.began < a.ended for a, b in pairs)


@dataclasses.dataclass(slots=True)
class Batches:
    """The player of one program's bursts, which learns how many objects a batch can have."""

    most: int = MOST_OBJECTS
    """The largest batch size, which is 1 if the objects share state, such as a global table."""
    size: int = 2

    def play(self, burst: Burst, size: int, order: Sequence[int] = ()) -> dict[History, int]:
        """Return the number of rounds with each history. With `order`, one thread makes all calls.

        A batch during which virtual time has passed has no history. Raise ProgramCrash.
        """
        burst.remote.program.prepare_for_burst(burst.before[0].time_ms, size)
        began_s = time.monotonic()
        racing = [[burst.racing[position] for position in order]] if order else burst.threads
        earlier = [*_steps(burst.before)]
        replies = _replies(burst.remote, [*earlier, racing, *_steps(burst.after)], size)
        # One object's wait would take the others to another time.
        is_late = max(reply.late_ms for reply in replies) > (SHORT_PAUSE_MS if size == 1 else 0)
        taken_s = time.monotonic() - began_s
        if is_late or taken_s > 2 * BATCH_S:
            self.size = max(size // 2, 1)
        elif taken_s < BATCH_S and size >= self.size:
            self.size = min(2 * size, self.most)
        if is_late:
            return {}
        found = {}
        rounds = zip(*(reply.rounds for reply in replies), strict=True)
        for parts, count in collections.Counter(rounds).items():
            at = len(earlier)
            raced = _answers(parts[at : at + 1])
            if order:
                raced = tuple(raced[order.index(position)] for position in range(len(order)))
            found[History(_answers(parts[:at]), raced, _answers(parts[at + 1 :]))] = count
        return found


def _steps(requests: Requests) -> Iterator[Round]:
    """Yield the calls of each virtual time as the round of a single thread."""
    for _, calls in itertools.groupby(requests, lambda request: request.time_ms):
        yield [[*calls]]


def _replies(remote: Remote, steps: Sequence[Round], size: int) -> list[together.Answers]:
    """Take new objects through the steps, each of which is one request."""
    numbers = [*itertools.islice((n for n in itertools.count() if n not in remote.objects), size)]
    opening = f"{remote.interface.name}.{OPEN}"
    root = tempfile.mkdtemp(dir=scratch_folder())
    folders = collections.defaultdict[int, str](lambda: tempfile.mkdtemp(dir=root))

    def of_object(request: Request, number: int) -> Request:
        arguments = (folders[number],) if request.operation == opening else request.arguments
        return Request(request.operation, request.time_ms, arguments, number)

    def rounds(step: Round) -> list[Round]:
        return [[[of_object(call, n) for call in calls] for calls in step] for n in numbers]

    try:
        return [remote.program.call_together(rounds(step)) for step in steps]
    finally:
        shutil.rmtree(root, ignore_errors=True)


def _answers(parts: Sequence[bytes]) -> tuple[Answer, ...]:
    lists = itertools.chain.from_iterable(map(together.answers_in, parts))
    return tuple(itertools.chain.from_iterable(lists))
