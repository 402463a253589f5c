"""Which jobs work now: one for each place, in turns.

A job that begins keeps its place until it is ready, and its turn lasts from then on; one that could
not be ready before the run ends is not begun. A suite is never paused: it measures real time.
"""

from __future__ import annotations

import re
import time
from collections.abc import Sequence

from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs.fork_servers import Stock
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.corpora import Corpora
from fuzzfarm.harness.runs.corpus import Corpus
from fuzzfarm.harness.runs.corpus_secrets import screened
from fuzzfarm.harness.runs.options import Options
from fuzzfarm.harness.runs.running_job import Running
from fuzzfarm.harness.runs.seeds import stage_seeds
from fuzzfarm.harness.runs.time_slices import Turns
from fuzzfarm.harness.workers.scheduler import SLICE_S

USEFUL_S = 0.5
"""Seconds of work for which it is worth beginning a job."""
MARGIN = 1.5
"""How much longer the next subject may take to import than the slowest one so far."""


class Places:
    """The jobs of a run, by index, and their turns; the first ones begin with it.

    It is imported and made before what judges and tells: workers import their subjects meanwhile.
    """

    def __init__(self, home: Home, jobs: Sequence[Job], options: Options) -> None:
        self._began_s = time.monotonic()
        self._options = options
        self._stock = Stock(apart=options.steady)
        folder = home.run(options.run) / "jobs"
        corpora = Corpora(home, options.run)
        self.jobs = [
            Running(
                job,
                folder / re.sub(r"[^A-Za-z0-9_.=-]+", "-", job.name),
                corpora.of(job),
                options.seed + index,
                options,
            )
            for index, job in enumerate(jobs)
        ]
        # Two turns for each job, if that can be: what it finds in the first one counts in others.
        mean_s = options.budget_s * options.parallel / max(len(jobs), 1)
        slice_s = min(max(mean_s / 2, USEFUL_S), SLICE_S)
        self.turns = Turns([job.selected.check.weight for job in jobs], slice_s)
        self.stop_s = max((job.engine.capabilities.stop_s for job in jobs), default=0.0)
        """Wall seconds that workers have to end in order."""
        self.problems: list[tuple[str, Job]] = []
        """What a person should know of a job's inputs."""
        self.give(options.parallel, self.left_s())

    def passed_s(self) -> float:
        """Wall seconds since the run began."""
        return time.monotonic() - self._began_s

    def left_s(self, reserve_s: float = 0.0) -> float:
        """Seconds until the workers have to stop, so that `reserve_s` are left of the budget."""
        return self._options.budget_s - max(self.stop_s, reserve_s) - self.passed_s()

    def alive(self) -> list[int]:
        """Jobs that can run."""
        return [
            index
            for index, running in enumerate(self.jobs)
            if running.refused is None and not running.over
        ]

    def active(self) -> list[int]:
        """Jobs that have a place."""
        return [
            index
            for index, running in enumerate(self.jobs)
            if running.worker is not None and not running.worker.paused
        ]

    def give(self, places: int, left_s: float) -> None:
        """Pause jobs whose turn is over while others wait; start or resume those that are next."""
        alive = self.alive()
        waiting = [index for index in alive if self._is_worth_it(index, left_s)]
        # Where counting ends each job, turns would only keep servers waiting.
        crowded = len(waiting) > places and not self._options.steady
        for index in self.active():
            running = self.jobs[index]
            if not running.job.engine.capabilities.can_pause:
                continue
            surplus = len(self.active()) > places
            over = crowded and self.turns.is_over(index)
            if (surplus or over) and running.ready and running.has_worked and running.worker:
                running.worker.pause()
                self.turns.end(index, running.discovered)
        active = self.active()
        while len(active) < places:
            index_next = self.turns.next([index for index in waiting if index not in active])
            if index_next is None:
                return
            self._go(index_next)
            active.append(index_next)

    def _is_worth_it(self, index: int, left_s: float) -> bool:
        """Whether the job has begun, or can still do something in the seconds that are left."""
        running = self.jobs[index]
        if running.started:
            return True
        starts = [(other, other.start_s) for other in self.jobs if other.start_s is not None]
        same = [taken_s for other, taken_s in starts if other.subject == running.subject]
        if same:
            return left_s > min(same) + USEFUL_S
        slowest_s = max((taken_s for _, taken_s in starts), default=0.0)
        return left_s > MARGIN * slowest_s + USEFUL_S

    def _go(self, index: int) -> None:
        running = self.jobs[index]
        if running.worker is not None:
            self.work(index)
            running.worker.resume()
            return
        if not running.started:
            self._prepare(running)
        running.start(self._stock)

    def _prepare(self, running: Running) -> None:
        """Put the inputs of a job in order, before its first worker reads them."""
        steady = self._options.steady
        stored = [running.corpus.folder] if steady else []
        sources = [running.job.seeds, *self._options.seeds, *stored]
        running.large_seeds, problems = stage_seeds(
            [source for source in sources if source.is_dir()],
            running.seeds_folder,
            running.job.selected.check.max_size_bytes,
        )
        if steady:
            small = sum(1 for _ in running.seeds_folder.iterdir())
            running.stored = small + len(running.large_seeds)
            self.problems += [(problem, running.job) for problem in problems]
            return
        adopted = screened(running.corpus, running.corpus.prepare(self.sharing(running.corpus)))
        self.problems += [(problem, running.job) for problem in (*problems, *adopted.problems)]

    def sharing(self, corpus: Corpus) -> set[str]:
        """Subjects of the jobs that share this corpus, as its ledgers know them."""
        return {running.reader for running in self.jobs if running.corpus is corpus}

    def work(self, index: int) -> None:
        """The job's turn begins now, unless it did before its worker's last fork."""
        if not self.turns.has(index):
            self.turns.begin(index, self.jobs[index].discovered)

    def stop(self) -> None:
        """End all turns."""
        for index in self.active():
            self.turns.end(index, self.jobs[index].discovered)

    def worked_s(self, index: int) -> float:
        """Seconds that the job worked; if it never did, those that it was waited for."""
        return self.turns.ran_s(index) or self.jobs[index].waited_s

    def close(self) -> None:
        """End every process."""
        for running in self.jobs:
            running.discard()
        self._stock.close()
