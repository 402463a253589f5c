"""Moves the workers' finds into the corpus during a run, and reports problems with inputs."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.corpora.corpus_secrets import screened
from fuzzfarm.harness.events.events import Event, InputKept, Noticed
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.slots import Slots

INTERVAL_S: Final = 1.0
"""The time between two looks at the folders in which workers leave their finds."""


class CorpusUpdates:
    """The additions of one run to the corpora of its jobs."""

    def __init__(self, slots: Slots) -> None:
        self._slots = slots
        self._adopted_s = 0.0
        self._reported_problems: set[str] = set()

    def adopt(self, *, is_last: bool = False) -> Iterator[tuple[Job, Event]]:
        """Add the new inputs if that is due. The last call also removes the redundant ones."""
        now_s = time.monotonic()
        if not is_last and now_s - self._adopted_s < INTERVAL_S:
            return
        self._adopted_s = now_s
        # The subjects of a check share a corpus, and the first of their jobs reports for it.
        started = [running for running in self._slots.jobs if running.started]
        reporters = {running.corpus: running.job for running in reversed(started)}
        for corpus, job in reporters.items():
            adopted = screened(corpus, corpus.adopt(self._slots.sharing(corpus), settled=is_last))
            for sha256, size_bytes in adopted.kept:
                yield job, InputKept(sha256, size_bytes)
            self._slots.problems += [(problem, job) for problem in adopted.problems]
            yield from self.problems()
            if is_last and corpus.removed:
                counts = f"{corpus.removed:,} removed, {corpus.size():,} inputs left"
                yield job, Noticed(f"corpus minimized: {counts}")

    def problems(self) -> Iterator[tuple[Job, Event]]:
        """Yield a notice for each problem with seeds or stored inputs, only once in a run."""
        yield from ((job, Noticed(note)) for note, job in self._slots.notes)
        self._slots.notes.clear()
        for problem, job in self._slots.problems:
            if problem not in self._reported_problems:
                self._reported_problems.add(problem)
                yield job, Noticed(problem)
        self._slots.problems.clear()
