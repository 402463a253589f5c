"""Assigns jobs to worker slots, in time slices.

A job that is starting keeps its slot until it is ready, and its time slice begins only then. A job
that could not become ready before the run ends is not started. A suite is never paused, because it
measures real time.
"""

from __future__ import annotations

import dataclasses
import re
import time
from collections.abc import Hashable, Mapping, Sequence

from fuzzfarm.harness.corpora import seed_origins
from fuzzfarm.harness.corpora.corpora import Corpora, reader_of
from fuzzfarm.harness.corpora.corpus import Corpus
from fuzzfarm.harness.corpora.corpus_secrets import screened
from fuzzfarm.harness.corpora.seeds import LARGE_BYTES, stage_seeds
from fuzzfarm.harness.jobs.fork_servers import ForkServers, subject_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs import short_runs
from fuzzfarm.harness.runs.job_history import JobHistory
from fuzzfarm.harness.runs.running_job import RunningJob
from fuzzfarm.harness.runs.shared_budget import SharedBudget
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers import scheduler
from fuzzfarm.harness.workers.scheduler import SLICE_S
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.toolkit import front_ends

LIGHT = 8
"""The factor by which a job must weigh less than another to get shorter time slices."""
USEFUL_S = 0.5
"""The minimum fuzzing time, in seconds, for which it is worth starting a job."""
LONGEST_NAME = 240
"""The length at which the name of a job's folder is cut. File systems allow 255 bytes."""
HARVEST_SHARE, HARVEST_S = 0.25, deadlines.scaled(30.0)
"""The part of a job's time, and the seconds, for which the project's test inputs may delay it."""
EXAMPLES_SHARE = 0.5
"""The share of the budget after which fixed examples have no priority."""
MARGIN = 1.5
"""The factor by which the next subject's import may be slower than the slowest one so far."""


class Slots:
    """The jobs of a run, by index, and their worker slots. The constructor starts the first jobs.

    This object is created before the supervisor and the sinks are imported, so that the workers can
    import their subjects in the meantime.
    """

    def __init__(self, home: Home, jobs: Sequence[Job], options: Options) -> None:
        """Start the first jobs. In a steered run, no job belongs to the run before `add`."""
        self._began_s = time.monotonic()
        self._options = options
        starting = []
        if not options.mode.is_steered:
            starting = [job for job in jobs if job.name not in options.resting]
        self._fork_servers = ForkServers(starting, apart=options.mode.is_deterministic)
        self._folder = home.run(options.run) / "jobs"
        self._names: set[str] = set()
        self._corpora = Corpora(home, options.run)
        self._readers: dict[Corpus, set[str]] = {}
        self.jobs: list[RunningJob] = []
        self.subjects: list[Hashable] = []
        """For each job, a key that is equal for jobs whose workers start from the same imports."""
        self._lanes: dict[str, list[int]] = {}
        self.suspended: set[int] = set()
        """The indexes of the jobs that get no worker slot at present."""
        self.budget_s = options.budget_s - options.reserved_s
        # Aim for two time slices per job, so that other jobs can use the inputs from its first one.
        mean_s = options.budget_s * options.parallel / max(len(jobs), 1)
        checks = {job.selected.name for job in jobs}
        self.equal_share_s = options.budget_s * options.parallel / max(len(checks), 1)
        """The time of each check if all get the same."""
        slice_s = min(max(mean_s / 2, USEFUL_S), SLICE_S)
        self.turns = Turns([], slice_s)
        self.stop_s = 0.0
        """The time that workers have to shut down gracefully, in wall-clock seconds."""
        self.problems: list[tuple[str, Job]] = []
        """Messages for the user about a job's seeds and corpus."""
        self.notes: list[tuple[str, Job]] = []
        """Further messages, which are printed even if another job has had the same one."""
        self._announced: set[tuple[str, str]] = set()
        for index, job in enumerate(jobs):
            if options.mode.is_steered:  # the corpus must keep what a later job may need
                self._corpus_of(job)
            else:
                self.add(job, index)
        self.shared: SharedBudget | None = None
        if options.sharing is not None and options.executions:
            self.shared = SharedBudget(self.jobs, options.executions, options.sharing)
        self._short_run: short_runs.ShortRun | None = None
        if short_runs.is_short(jobs, options):
            self._short_run = short_runs.ShortRun(self.jobs, options, self.turns.ran_s)
        self.give(options.parallel, self.left_s())

    def add(self, job: Job, seed_offset: int) -> int:
        """Add a job to the run without starting it, and return its index."""
        options = self._options
        name = re.sub(r"[^A-Za-z0-9_.=-]+", "-", job.name)
        if len(name) > LONGEST_NAME:  # the name includes the arguments of a harness
            name = f"{name[:LONGEST_NAME]}-{len(self.jobs)}"
        if name.casefold() in self._names:  # a file system may ignore case
            name += f"-{len(self.jobs)}"
        self._names.add(name.casefold())
        folder = self._folder / name
        running = RunningJob(job, folder, self._corpus_of(job), options.seed + seed_offset, options)
        if lanes := self._lanes.get(job.selected.name):
            running.history = self.jobs[lanes[0]].history
        elif options.mode.keeps_histories:
            running.history = JobHistory(job, running.corpus)
        if running.history is not None and options.executions is None:
            running.load_s = running.history.load_s(self.equal_share_s, options.budget_s)
        self.jobs.append(running)
        self.subjects.append(self._fork_servers.group_of(job) or subject_of(job))
        self._lanes.setdefault(job.selected.name, []).append(len(self.jobs) - 1)
        self.turns.add(job.selected.check.weight)
        self.stop_s = max(self.stop_s, job.engine.capabilities.stop_s)
        return len(self.jobs) - 1

    def occupy_idle_cores(self) -> None:
        """Add lanes to the checks that still run, until there is one for each worker slot."""
        # Several workers on one check would split a fixed number of executions unpredictably.
        while self._options.executions is None:
            alive = set(self.alive())
            growing = [
                indexes
                for indexes in self._lanes.values()
                if alive.issuperset(indexes) and self.jobs[indexes[0]].job.runs_in_parallel
            ]
            if len(alive) >= self._options.parallel or not growing:
                return
            self.add_lane(self.jobs[min(growing, key=len)[0]].job.selected.name)

    def add_lane(self, name: str) -> RunningJob:
        """Add a lane to the check with this name, and return it."""
        indexes = self._lanes[name]
        job = dataclasses.replace(self.jobs[indexes[0]].job, lane=len(indexes) + 1)
        return self.jobs[self.add(job, len(self.jobs))]

    def _corpus_of(self, job: Job) -> Corpus:
        """Return the job's corpus, and register the job as one of its readers."""
        corpus = self._corpora.of(job)
        self._readers.setdefault(corpus, set()).add(reader_of(job))
        return corpus

    def passed_s(self) -> float:
        """Return the wall-clock seconds since the run began."""
        return time.monotonic() - self._began_s

    def left_s(self, reserve_s: float = 0.0) -> float:
        """Return the seconds until the workers must stop to leave `reserve_s` of the budget."""
        return self.budget_s - max(self.stop_s, reserve_s) - self.passed_s()

    def alive(self) -> list[int]:
        """Return the indexes of the jobs that can still run."""
        return [
            index
            for index, running in enumerate(self.jobs)
            if running.refused is None and not running.over
        ]

    def has_work(self) -> bool:
        """Return whether any job can still run, or has a worker that is shutting down."""
        return bool(self.alive()) or any(running.is_retiring for running in self.jobs)

    def lanes(self) -> dict[str, list[int]]:
        """Return the indexes of each check's jobs, by the name of the check and its subject."""
        return self._lanes

    def active(self) -> list[int]:
        """Return the indexes of the jobs that occupy a worker slot."""
        return [
            index
            for index, running in enumerate(self.jobs)
            if running.worker is not None and not running.worker.paused
        ]

    def give(self, slots: int, left_s: float) -> None:
        """Pause jobs whose time slice is over if others wait, and start or resume the next jobs."""
        alive = [index for index in self.alive() if index not in self.suspended]
        waiting = [index for index in alive if self._is_worth_it(index, left_s)]
        # Where each job ends after a fixed count, time slices would only keep servers waiting.
        crowded = len(waiting) > slots and self._options.mode.shares_slots
        owing = self._owing_examples(waiting)
        for index in self.active():
            running = self.jobs[index]
            if running.is_retiring or not running.job.engine.capabilities.can_pause:
                continue
            surplus = len(self.active()) > slots
            over = index in self.suspended or (crowded and self.turns.is_over(index))
            over |= index not in owing and not owing.issubset(self.active())
            if (surplus or over) and running.ready and running.has_worked and running.worker:
                running.worker.pause()
                self.turns.end(index, running.discovered)
        active = self.active()
        while len(active) < slots:
            idle = [index for index in waiting if index not in active]
            due: Sequence[int] = [index for index in idle if index in owing] or idle
            if self._short_run is not None:
                due = self._short_run.preferred(due)
            if not self._options.mode.shares_slots:
                due = shortest({index: self.jobs[index].job for index in due})
            index_next = self.turns.next(due)
            if index_next is None:
                return
            self._start_or_resume(index_next)
            active.append(index_next)

    def _owing_examples(self, indexes: Sequence[int]) -> set[int]:
        """Return the jobs whose fixed examples come before the mutations of any other job."""
        # Examples that never end must leave the other jobs time to test anything.
        if self.passed_s() > EXAMPLES_SHARE * self.budget_s:
            return set()
        return {
            index
            for index in indexes
            if self.jobs[index].job.has_examples and not self.jobs[index].totals.has_run_examples
        }

    def _is_worth_it(self, index: int, left_s: float) -> bool:
        """Return whether the job has started, or could still do useful work in the time left."""
        running = self.jobs[index]
        if running.started:
            return True
        known = zip(self.subjects, (other.start_s for other in self.jobs), strict=True)
        starts = [(subject, taken_s) for subject, taken_s in known if taken_s is not None]
        same = [taken_s for subject, taken_s in starts if subject == self.subjects[index]]
        useful_s = self._short_run.test_s if self._short_run else USEFUL_S
        if same and self._fork_servers.group_of(running.job):  # its tests are already collected
            return left_s > useful_s
        if same:
            return left_s > min(same) + useful_s
        slowest_s = max((taken_s for _, taken_s in starts), default=0.0)
        return left_s > MARGIN * slowest_s + useful_s

    def _start_or_resume(self, index: int) -> None:
        running = self.jobs[index]
        if running.worker is not None:
            self.work(index)
            running.worker.resume()
            return
        if not running.started:
            self._prepare(running)
        running.start(self._fork_servers)

    def _prepare(self, running: RunningJob) -> None:
        """Stage a job's seeds and prepare its corpus, before its first worker reads them."""
        grows_corpus = self._options.mode.grows_corpus
        stored = [] if grows_corpus else [running.corpus.folder]
        checks_fix = self._options.checks_fix
        examples = () if checks_fix else running.job.examples
        own = []
        if not checks_fix:  # the search for an incomplete fix starts from the witnesses alone
            own = [running.job.seeds, *running.job.saved_seeds, *examples, *running.job.more_seeds]
            self._prepare_harvest(running)
        sources = [*own, *self._options.seeds, *stored]
        running.owes_seeds = not checks_fix and (
            bool(self._options.seeds) or running.job.has_own_seeds
        )
        limit = running.job.selected.check.max_size_bytes
        running.large_seeds, problems = stage_seeds(
            [source for source in sources if source.is_dir()],
            running.seeds_folder,
            limit,
            # Users of libFuzzer expect that all seeds of their harness are mutated.
            limit if running.job.inputs.collect or checks_fix else LARGE_BYTES,
            # A number of executions is meant to include all seeds.
            may_defer=running.job.engine.capabilities.defers_seeds and not self._options.executions,
        )
        if not grows_corpus:
            small = sum(1 for _ in running.seeds_folder.iterdir())
            running.limit.stored = small + len(running.large_seeds) + len(running.harvest)
            self.problems += [(problem, running.job) for problem in problems]
            return
        # The examples are so many that they would use up a small number of executions.
        running.limit.stored = sum(1 for folder in examples for _ in folder.iterdir())
        running.limit.stored += len(running.harvest)
        adopted = screened(running.corpus, running.corpus.prepare(self.sharing(running.corpus)))
        self.problems += [(problem, running.job) for problem in (*problems, *adopted.problems)]

    def _prepare_harvest(self, running: RunningJob) -> None:
        """Give a job the inputs in the project's tests, and report where its seeds come from."""
        job = running.job
        if (folder := job.harvest) is None:
            return
        files = sorted(map(str, folder.iterdir()))
        # They run in addition to a number of executions, and at most double it.
        running.harvest = tuple(files[: self._options.executions])
        running.harvest_s = min(HARVEST_SHARE * self.equal_share_s, HARVEST_S)
        subject = (job.selected.found.name, job.selected.subject_name)
        if subject not in self._announced:
            self._announced.add(subject)
            self.notes.append((seed_origins.line(job, self._options.seeds, len(files)), job))

    def sharing(self, corpus: Corpus) -> set[str]:
        """Return the index names of the subjects whose jobs share this corpus."""
        return self._readers[corpus]

    def work(self, index: int) -> None:
        """Begin the job's time slice, unless it already began before the worker's latest fork."""
        if not self.turns.has(index):
            self.turns.begin(index, self.jobs[index].discovered)

    def stop(self) -> None:
        """End all time slices."""
        for index in self.active():
            self.turns.end(index, self.jobs[index].discovered)

    def worked_s(self, index: int) -> float:
        """Return the seconds that the job ran, or the time spent starting it if it never ran."""
        return self.turns.ran_s(index) or self.jobs[index].waited_s

    def close(self) -> None:
        """End every process."""
        for running in self.jobs:
            running.discard()
        self._fork_servers.close()


def shortest(jobs: Mapping[int, Job]) -> list[int]:
    """Return the indexes of the jobs that end soonest, whose verdicts no long job should delay."""
    least = min(map(_length, jobs.values()), default=0)
    return [index for index, job in jobs.items() if _length(job) == least]


def _length(job: Job) -> int:
    """Rank a quick suite, a search in process, a search of a server, and a long suite."""
    able = job.engine.capabilities
    if able.is_finite and not job.selected.check.needs_full_name:
        return 0
    if able.is_finite or able.repeats_trials:
        return 3
    return 2 if job.has_server or front_ends.is_of_package(job.name) else 1


@dataclasses.dataclass(frozen=True, slots=True)
class _Slice:
    began_s: float
    discovered: int
    pull: float


class Turns:
    """The scheduler accounts of all jobs, by index, and the time slices in progress."""

    def __init__(self, weights: Sequence[float], slice_s: float = scheduler.SLICE_S) -> None:
        """Create the accounts. `slice_s` is the longest time slice while other jobs are waiting.

        Up to that limit, a slice lasts as long as all of the job's earlier slices together. Every
        job thus gets a short slice early, which finds shallow bugs without delay.
        """
        self._slice_s = slice_s
        self._accounts = [scheduler.TimeAccount(weight) for weight in weights]
        self._slices: dict[int, _Slice] = {}
        self._floor = scheduler.FLOOR
        self._weighed: set[int] = set()

    def add(self, weight: float) -> None:
        """Create the account of one more job."""
        self._accounts.append(scheduler.TimeAccount(weight))

    def weigh(self, weights: Mapping[int, float]) -> None:
        """Replace the weights of the jobs that compete from now on.

        A job that joins them starts level with the others, so that it does not catch up on the
        time in which it was suspended. For the same reason, no job has a minimum share any more.
        """
        self._floor = 0.0
        staying = [self._accounts[index].virtual_s for index in self._weighed & weights.keys()]
        least_s, has_newcomer = min(staying, default=0.0), len(staying) < len(weights)
        for index, weight in weights.items():
            virtual_s = self._accounts[index].virtual_s if index in self._weighed else least_s
            if has_newcomer:  # jobs drift apart while each of them has a slot of its own
                virtual_s = min(virtual_s, least_s + self._slice_s / weight)
            self._accounts[index] = dataclasses.replace(
                self._accounts[index], weight=weight, virtual_s=virtual_s
            )
        self._weighed = set(weights)

    def reweigh(self, weights: Mapping[int, float]) -> None:
        """Change the weights of the competing jobs, for the time from now on.

        Each job keeps its lead over the others in real seconds, so one that finds something again
        runs soon. The weights include each job's minimum share.
        """
        self._floor = 0.0
        known = self._weighed & weights.keys() or weights.keys()
        least_s = min((self._accounts[index].virtual_s for index in known), default=0.0)
        for index, weight in weights.items():
            account = self._accounts[index]
            lead_s = max(account.virtual_s - least_s, 0.0) * account.weight
            # Jobs drift apart while each of them has a slot of its own.
            virtual_s = least_s + min(lead_s, 2 * self._slice_s) / weight
            self._accounts[index] = dataclasses.replace(account, weight=weight, virtual_s=virtual_s)
            if current := self._slices.get(index):
                pull = current.pull * weight / account.weight
                self._slices[index] = dataclasses.replace(current, pull=pull)
        self._weighed = set(weights)

    def next(self, waiting: Sequence[int]) -> int | None:
        """Return the index of the waiting job that runs next."""
        return scheduler.pick(self._accounts, waiting, self._floor)

    def begin(self, index: int, discovered: int) -> None:
        """Begin a time slice for the job, which has found `discovered` features so far."""
        pull = scheduler.pulls(self._accounts)[index]
        self._slices[index] = _Slice(time.monotonic(), discovered, pull)

    def has(self, index: int) -> bool:
        """Return whether the job has a time slice in progress."""
        return index in self._slices

    def is_over(self, index: int) -> bool:
        """Return whether the job has used up its time slice."""
        current = self._slices.get(index)
        account, heaviest = self._accounts[index], max(other.weight for other in self._accounts)
        # One whole slice could be more than the share of a light job in a short run.
        longest_s = self._slice_s * min(1.0, LIGHT * account.weight / heaviest)
        slice_s = min(max(min(account.ran_s, longest_s), scheduler.FIRST_S), self._slice_s)
        return current is None or time.monotonic() - current.began_s >= slice_s

    def end(self, index: int, discovered: int) -> None:
        """End the job's time slice, and charge the time to its account."""
        current = self._slices.pop(index, None)
        if current is not None:
            self._accounts[index] = scheduler.charge(
                self._accounts[index],
                time.monotonic() - current.began_s,
                max(discovered - current.discovered, 0),
                current.pull,
            )

    def ran_s(self, index: int) -> float:
        """Return the seconds that the job has run so far."""
        current = self._slices.get(index)
        now = time.monotonic() - current.began_s if current is not None else 0.0
        return self._accounts[index].ran_s + now

    def share(self, index: int) -> float:
        """Return the job's share of the total running time of all jobs, from 0 to 1."""
        ran_s = [self.ran_s(other) for other in range(len(self._accounts))]
        total_s = sum(ran_s)
        return ran_s[index] / total_s if total_s else 0.0
