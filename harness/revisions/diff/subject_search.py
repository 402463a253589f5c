"""Searches for inputs that two versions of the user's subject answer differently.

The work is counted and the inputs are seeded, so the same code gives the same result.
"""

from __future__ import annotations

import dataclasses
import enum
import itertools
import random
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.harness.revisions.diff.subject_process import SubjectProcess
from fuzzfarm.harness.workers.protocol.comparisons import WIDE, Answer, Operation, source_of
from fuzzfarm.targets.support import deadlines

WORK: Final = 24_000_000
"""The counted work of both versions together for the wide inputs, with the usual budget."""
CPU_S: Final = deadlines.scaled(15.0)
"""A safeguard for code whose work cannot be counted, such as a slow program."""
BATCH: Final = 32
FIXED_SHARE: Final = 0.6
"""The most of the work that the examples and the stored inputs may take."""
ENOUGH_DIFFERENT: Final = 1500
"""The number of differences after which judging them is worth more than finding others."""
_RECENT: Final = 200
_ENDED: Final = Answer("ended", "ended", 0, has_failed=True, hangs=True)


class EarlyEnd(enum.StrEnum):
    """The reason why a search has ended before its work was done, as it is printed."""

    FATAL_INPUT = "an input hangs or ends the process in one of the versions"
    TIME_LIMIT = "the comparison has used up its CPU time"


@dataclasses.dataclass
class Search:
    """The two versions, and their answers so far."""

    base: SubjectProcess
    now: SubjectProcess
    scale: float = 1.0
    """The budget, relative to the usual one."""
    answers: dict[str, tuple[Answer, Answer]] = dataclasses.field(default_factory=dict)
    """The answers of the base and of today's code, by the key of the input."""
    work: int = 0
    early_end: EarlyEnd | None = None

    def run(self) -> None:
        """Send the fixed inputs, and then new ones until the work is done."""
        fixed: list[str] = self.now.ask_one(Operation.FIXED_INPUTS) or []
        examples = [key for key in fixed if source_of(key) == WIDE]
        for batch in _batches([key for key in fixed if source_of(key) != WIDE]):
            if self._may_continue():
                self.send(batch)
        self.work = 0
        for batch in _batches(examples):
            if self.work < FIXED_SHARE * self.scale * WORK and self._may_continue():
                self.send(batch)
        self._explore([key for key in examples if key in self.answers])

    def send(self, keys: Sequence[str]) -> None:
        """Add the answers of both versions to some inputs."""
        keys = [key for key in dict.fromkeys(keys) if key not in self.answers]
        before = _answers(self.base, keys)
        after = _answers(self.now, keys[: len(before)])
        for key, old, new in zip(keys, before, after, strict=False):
            self.answers[key] = old, new
            self.work += old.work + new.work
            if self.is_fatal(key):  # many further inputs may take as long
                self.early_end = EarlyEnd.FATAL_INPUT

    def differs(self, key: str) -> bool:
        """Return whether both versions have answered an input, and not alike."""
        if key not in self.answers:
            return False
        old, new = self.answers[key]
        if old.hangs or not old.digest:
            return False
        return new.hangs or new.digest not in ("", old.digest)

    def is_fatal(self, key: str) -> bool:
        """Return whether an input that the base has answered now hangs or ends the process."""
        old, new = self.answers[key]
        return new.hangs and not (old.hangs or old.has_failed)

    def by_turns(self, keys: Iterable[str]) -> list[str]:
        """Return inputs in an order in which a frequent kind of difference hides no rare one."""
        kinds: dict[tuple[object, ...], list[str]] = {}
        for key in keys:
            old, new = self.answers[key]
            kind = source_of(key) == WIDE, old.endings, new.endings, *new.points
            kinds.setdefault(kind, []).append(key)
        turns = itertools.zip_longest(*kinds.values(), fillvalue="")
        return [key for turn in turns for key in turn if key]

    def reached(self) -> set[int]:
        """Return the indexes of the changed statements that a compared input has run."""
        return {at for old, new in self.answers.values() if old.digest for at in new.points}

    def compared(self) -> int:
        """Return the number of inputs that both versions have answered."""
        return sum(bool(old.digest and new.digest) for old, new in self.answers.values())

    def _explore(self, examples: Sequence[str]) -> None:
        rng = random.Random(0)
        recent: list[str] = []
        favoured: list[str] = []
        paths: set[tuple[int, ...]] = set()
        different = 0
        keys = examples
        for seed in itertools.count():
            for key in (key for key in keys if key in self.answers):
                new = self.answers[key][1]
                different += self.differs(key)
                if not new.is_slow and not new.hangs:
                    recent.append(key)
                    if new.is_novel or tuple(new.points) not in paths:
                        paths.add(tuple(new.points))
                        # The changed statements get most of the mutations.
                        favoured += [key] * (4 if new.points else 1)
            is_done = self.work >= self.scale * WORK or different >= ENOUGH_DIFFERENT
            if is_done or not self._may_continue():
                return
            pools = (favoured, favoured, examples, recent[-_RECENT:])
            parents = [rng.choice(rng.choice(pools) or [""]) for _ in range(BATCH // 2)]
            parents += [""] * (BATCH // 2)
            made = self.now.ask_one(Operation.NEW_INPUTS, (seed, parents)) or ()
            keys = [key for key in made if key not in self.answers]
            self.work += 1000 * (BATCH - len(keys))  # a small language must not repeat for ever
            self.send(keys)

    def _may_continue(self) -> bool:
        if self.base.is_spent or self.now.is_spent:
            self.early_end = EarlyEnd.FATAL_INPUT
        elif self.early_end is None and self.is_late():
            self.early_end = EarlyEnd.TIME_LIMIT
        return self.early_end is None

    def is_late(self, factor: float = 1.0) -> bool:
        """Return whether the versions have used this multiple of the safeguard's time."""
        return self.base.cpu_s() + self.now.cpu_s() > factor * CPU_S * max(self.scale, 1.0)


def _batches(keys: Sequence[str]) -> list[Sequence[str]]:
    return [keys[at : at + BATCH] for at in range(0, len(keys), BATCH)]


def _answers(version: SubjectProcess, keys: Sequence[str]) -> list[Answer]:
    """Return the answers up to the input after which the version takes no others."""
    replies = version.ask(Operation.ANSWER, keys)
    return [_ENDED if reply is None else Answer(*reply) for reply in replies]
