"""The state of one job during a run: its worker, which is restarted after a crash, and totals."""

from __future__ import annotations

import dataclasses
import hashlib
import pathlib
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from fuzzfarm.harness.corpora.code_changes import ChangeNearness
from fuzzfarm.harness.corpora.corpora import reader_of, worker_folders
from fuzzfarm.harness.corpora.corpus import Corpus
from fuzzfarm.harness.failures.exit_cause import EXTERNAL, cause_of
from fuzzfarm.harness.jobs.fork_servers import ForkServers
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.output.suite_counts import SuiteTotals
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs.allotment import Allotment, Limit
from fuzzfarm.harness.runs.job_history import JobHistory
from fuzzfarm.harness.runs.totals import Totals
from fuzzfarm.harness.support.early_start import ROOT
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.limits import SANITIZER_MIB
from fuzzfarm.harness.workers.protocol.messages import (
    Apart,
    Begun,
    Blocked,
    Coverage,
    Died,
    EnteredChange,
    Evidence,
    Loading,
    Message,
    Over,
    Progress,
    Ready,
    Refused,
    SeedsRun,
    Suspicious,
    Test,
)
from fuzzfarm.harness.workers.timing.import_time import SILENCE_S
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.platform import IS_LINUX

if TYPE_CHECKING:
    from fuzzfarm.harness.failures.failure import Failure

FATAL_INPUTS = 32
FATAL_BYTES = 4096
"""The number and the largest size of the process crashes that a new worker learns from."""
MAX_STARTUP_CRASHES = 3
"""A job is abandoned once its worker has crashed this many times in a row during startup."""
MAX_STARTUP_KILLS = 30
"""The higher limit that applies if the worker was killed from outside, which is not its fault."""
MAX_LOG_BYTES = 16 << 20
START_LIMIT_S = deadlines.scaled(120.0)
"""The time that a worker has to import and instrument its subject, in wall-clock seconds."""


@dataclasses.dataclass(frozen=True, slots=True)
class Death:
    """The unexpected end of a worker, with the resulting failure and the input that was running."""

    pid: int
    cause: str
    failure: Failure
    data: bytes | None


class RunningJob:
    """A job in a run. It starts and restarts the job's worker, and adds up the worker's reports."""

    history: JobHistory | None = None
    load_s = 0.0
    """See `Spec`. It is 0 in a run with a number of executions, which includes all inputs."""
    harvest: tuple[str, ...] = ()
    harvest_s = 0.0
    """See `Spec`."""
    owes_seeds = False
    """Whether some seeds are the project's own, so that the job is tested only after all."""
    _open_crashes: tuple[str, ...] = ()
    _fatal: tuple[str, ...] = ()

    def __init__(
        self,
        job: Job,
        folder: pathlib.Path,
        corpus: Corpus,
        seed: int,
        options: Options,
    ) -> None:
        self.job = job
        self.corpus = corpus
        self.reader = reader_of(job)
        """The name under which the job appears in the corpus indexes."""
        self._sanitizer_mib = SANITIZER_MIB if job.extensions or not IS_LINUX else 0
        self.totals = Totals()
        self.restarts = -1
        """The number of processes that started fuzzing after the first one."""
        self.started = False
        self.refused: tuple[str, int] | None = None
        self.over = self.rests = job.name in options.resting
        """Whether the job has nothing left to run."""
        self.is_optional = job.name in options.optional
        self.is_reported = False
        """Whether the job's final events have been emitted."""
        self.is_retiring = False
        """Whether the worker was asked to stop, so that its end is not a crash."""
        self.worker: Worker | None = None
        self.ready = False
        self.tally = SuiteTotals()
        """The counts for each test, if the job is a test suite."""
        self.large_seeds: tuple[str, ...] = ()
        """Seeds to run once, but not to mutate."""
        self.limit = Limit(job, options)
        self._continues = False
        """Whether the next worker follows one that has used up its allotment."""
        self._found = self._folder = folder
        self._seed = seed
        self._options = options
        self._requested_s = 0.0
        self.start_s: float | None = None
        """The wall-clock seconds from requesting the first worker to its first execution."""
        self.is_announced = False
        """Whether the `JobReady` event has been emitted."""
        self._earlier_executions = 0
        """The executions of the job's previous workers. Each worker counts from 0."""
        self._startup_crashes = 0
        self._skipped_digests: dict[str, None] = {}
        self._hung: tuple[str, ...] = ()
        self._known_hangs: tuple[str, ...] = ()
        self._established: dict[str, list[str]] = {}
        self._died: tuple[int, int] | None = None
        """The exit code and PID of a crashed fork, while the worker waits to be restarted."""
        self._apart = False
        """Whether the fork server rejected the job, which then starts in a new fork server."""
        self._rate = (time.monotonic(), 0, 0.0)
        self.is_suspicious = False
        """Whether instrumentation may be the reason why the job cannot run."""
        self._is_loading = False
        """Whether the worker is importing or compiling code."""

    @property
    def seeds_folder(self) -> pathlib.Path:
        """The folder in which the job's seeds are staged."""
        return self._folder / "seeds"

    @property
    def discovered(self) -> int:
        """The number of features that this run found in addition to those of the initial corpus."""
        return self.totals.discovered

    @property
    def has_worked(self) -> bool:
        """Whether an execution has started, even if the worker has not reported it yet."""
        if self.totals.executions or self.worker is None:
            return self.totals.executions > 0
        return self.ready and self.worker.executions() > 0

    @property
    def exit_code(self) -> int | None:
        """The exit code of the worker or its fork, or None if it is running or has been closed."""
        if self._died:
            return self._died[0]
        return self.worker.ended() if self.worker else None

    @property
    def waited_s(self) -> float:
        """The wall-clock seconds since the worker was requested, or 0 once a worker was ready."""
        waits = self.started and self.start_s is None
        return time.monotonic() - self._requested_s if waits else 0.0

    def start(self, fork_servers: ForkServers) -> None:
        """Start a new worker from a fork server. The worker's first message is `Begun`."""
        job = self.job
        dictionary = job.dictionary
        mode = self._options.mode
        tests = self.limit.of_tests
        has_store = mode.grows_corpus
        history = self.history if self.load_s else None
        is_changed = self.history is not None and self.history.change is not ChangeNearness.NONE
        if not self.started:
            self._learn_of_open_crashes()
        spec = dataclasses.replace(
            job.spec(self._folder / str(self.restarts + 1)),
            seed=self._next_seed(),
            corpus=self._found_folder(),
            store=str(self.corpus.folder) if has_store else "",
            index=str(self.corpus.claims.path(self.reader)) if has_store else "",
            load_s=self.load_s if self.start_s is None else 0.0,
            features=str(history.features) if history else "",
            code=history.code if history else "",
            is_changed=is_changed and self.start_s is None,
            seeds=(str(self.seeds_folder),),
            harvest=self.harvest,
            harvest_s=self.harvest_s,
            inputs=self._due_large_seeds(),
            dictionary=str(dictionary) if dictionary else "",
            farm=(sys.executable, ROOT, *job.selected.found.sys_path),
            deadly=tuple(self._skipped_digests),
            fatal_inputs=self._fatal,
            hung_inputs=self._hung,
            known_hangs=self._known_hangs,
            known_failures=self._known_failures(),
            open_crashes=self._open_crashes if self.start_s is None else (),
            established=self._established,
            budget_s=self._options.budget_s,
            measure=job.lane == 1,
            executions=self._executions_left(),
            shared_cases=tests.executions if tests else 0,
            cases_by_test=dict(tests.by_test) if tests else {},
            scale=self._options.scale,
            deterministic=mode.is_deterministic,
            checks_fix=self._options.checks_fix,
            test_files=fork_servers.test_files(job, continues=self._continues),
            writable=tuple(map(str, (self._folder.parent, *worker_folders(self.corpus)))),
        )
        self.ready = False
        self._died = None
        self.started = True
        self._requested_s = time.monotonic()
        self._continues = False
        begin = fork_servers.begin(job, spec.test_files)
        self.worker = Worker(job.engine.fuzz(job.setting), spec, begin=begin)

    def _due_large_seeds(self) -> tuple[str, ...]:
        is_first = self._earlier_executions == self.totals.repeated
        return self.large_seeds if is_first or self.totals.has_seeds_left else ()

    def _learn_of_open_crashes(self) -> None:
        if not (self.job.home and any(Home(self.job.home).crashes.glob("crash-*"))):
            return
        # Importing the crash store earlier would delay the workers of a run without crashes.
        from fuzzfarm.harness.runs.confirmation.open_crashes import briefing_for

        briefing = briefing_for(Home(self.job.home), self.job, self._options)
        self._open_crashes = tuple(briefing.open_crashes) if self.job.lane == 1 else ()
        self._established = briefing.established
        self._known_hangs = tuple(briefing.known_hangs)
        self._fatal = tuple(briefing.fatal_inputs[:FATAL_INPUTS])

    def _known_failures(self) -> tuple[str, ...]:
        capabilities = self.job.engine.capabilities
        home = self.job.home
        # A deterministic run must not depend on what earlier runs have stored.
        may_skip = capabilities.shrinks_failures and not self._options.mode.is_deterministic
        has_crashes = may_skip and home and any(Home(home).crashes.glob("crash-*"))
        if not (capabilities.repeats_trials or has_crashes):
            return ()
        # Importing the crash store earlier would delay the other workers.
        from fuzzfarm.harness.runs.confirmation import rechecks

        return rechecks.reproduced(self.job)

    def begin_again(self) -> None:
        """End the worker and reset its failures, so that the next starts with new exclusions."""
        self.finish()
        self.totals.begin_again()
        self._earlier_executions = self.totals.executions
        self.refused = None
        self.over = self.rests
        self.ready = False
        self.is_suspicious = False
        self._skipped_digests = {}
        self._known_hangs = ()
        self._startup_crashes = 0
        self._fatal = self._hung = ()

    def _found_folder(self) -> str:
        """Return the folder for the worker's new inputs.

        A deterministic run never collects them.
        """
        if self._options.mode.grows_corpus:
            return str(self.corpus.inbox.box(self._folder.name, self.reader))
        if not self._continues:
            self._found = self._folder / f"found-{self.restarts + 1}"
        self._found.mkdir(parents=True, exist_ok=True)
        return str(self._found)

    def fork_again(self) -> None:
        """Have the worker fork again after its fork crashed, with the updated inputs to skip."""
        if self._died is None or self.worker is None:
            return
        self.ready = False
        self._died = None
        self.worker.request(
            {
                "seed": self._next_seed(),
                "deadly": list(self._skipped_digests),
                "fatal_inputs": self._fatal,
                "hung_inputs": self._hung,
                "known_hangs": self._known_hangs,
                "inputs": self._due_large_seeds(),
                "open_crashes": [],
                "load_s": 0.0,
                "is_changed": False,
                "executions": self._executions_left(),
            }
        )

    def allot(self, allotment: Allotment) -> None:
        """Give a part of a shared budget to a job that has not started, or that has ended."""
        self.finish()
        self.limit.renew(allotment, self.totals.executions, self.restarts + 1)
        self.over, self._continues = False, self.started

    def _executions_left(self) -> int:
        """Return the number of executions that remain, or -1 if there is no limit."""
        limit = self.limit.total(self.restarts + 2, self.totals.repeated)
        return -1 if limit is None else max(limit - self._earlier_executions, 1)

    @property
    def is_done(self) -> bool:
        """Whether the job has completed its requested number of executions, if it has one."""
        if self.limit.of_tests is not None and self.over:
            return True
        limit = self.limit.total(self.restarts + 1, self.totals.repeated)
        return limit is not None and self.totals.executions >= limit

    def _next_seed(self) -> int:
        """Return another seed for each worker, which would otherwise repeat the last search."""
        return (self._seed + 1000003 * (self.restarts + 1)) % 0xFFFFFFFF

    def receive(self) -> list[Message]:
        """Process the worker's new messages, and return those that the supervisor must handle."""
        worker = self.worker
        if worker is None:
            return []
        rest: list[Message] = []
        for message in worker.messages():
            if isinstance(message, Evidence):
                self.totals.add_evidence(message)
            elif isinstance(message, EnteredChange):
                self.totals.entering_tests.add(message.test)
            if isinstance(message, Coverage):
                self._cover(message, worker)
            elif isinstance(message, SeedsRun):
                if self.owes_seeds:
                    self.totals.count_seeds(message)
            else:
                rest += self._take(message)
        limit_s = self.job.selected.check.timeout_s * 2 + 5 if self.ready else START_LIMIT_S
        if self._is_loading:
            limit_s += SILENCE_S
        worker.nudge_if_silent(limit_s)
        worker.limit_resident_memory(self.job.selected.check.memory_mib + self._sanitizer_mib)
        return rest

    def _take(self, message: Message) -> Iterator[Message]:
        """Process one message, and yield it if the supervisor must handle it too."""
        match message:
            case Begun():
                self.restarts += 1
                self.tally.begin()
                self.totals.begin_worker()
                self._is_loading = False
            case Loading(is_active=is_active):
                self._is_loading = is_active
            case Suspicious():
                self.is_suspicious = True
            case Test():
                self.tally.receive(message)
            case Died(code=code, pid=pid):
                self._died = (code, pid)
                return
            case Ready(at_s=at_s):
                self.ready = True
                self._startup_crashes = 0
                if self.start_s is None:
                    self.start_s = at_s - self._requested_s
                    self.measure_starvation()
                    self.totals.starved_starting_s = sum(self.totals.starved_s.values())
            case Apart():
                self._apart = True
                return
            case Refused(message=text, exit_code=code):
                self.refused = (text, code)
                return
            case Over():
                self.over = self.over or not self.is_retiring
                return
            case Blocked(executions=executions):
                self.totals.blocked += executions
                return
            case Progress():
                self._known_hangs = message.known_hangs
                self.totals.add(message, self._earlier_executions)
        yield message

    def _cover(self, coverage: Coverage, worker: Worker) -> None:
        done = worker.executions() if coverage.executions is None else coverage.executions
        self.totals.cover(coverage, self._earlier_executions + done)
        if self.job.lane == 1:
            self.judge({})  # the history may have held verdicts back until now

    def judge(self, verdicts: Mapping[str, str], damaged: Sequence[str] = ()) -> None:
        """Pass the worker's verdicts on stored inputs to the corpus."""
        if self.history is None:
            self.corpus.judge(self.reader, verdicts, damaged)
        else:
            verdicts = self.history.admit(verdicts, self.totals.certain_edges)
            self.corpus.judge(self.reader, verdicts, damaged, self.history.may_leave)

    def reap(self, ended: bool) -> Death | None:
        """Handle the end of the worker or its fork, and return the crash if there was one.

        `ended` is whether the worker had exited before its messages were read. In that case the job
        has no worker afterwards. If only the fork ended, call `fork_again` to continue.
        """
        worker = self.worker
        if worker is None:
            return None
        if not ended and self._died is None:
            return None
        if self.is_retiring:
            self.finish()
            return None
        apart = self._apart
        self._apart = False
        code, pid = self._died or (worker.ended() or 0, worker.pid)
        failure = worker.death(code)
        data = worker.last_input()
        self._count(worker)
        if ended:
            self.discard()
        self._earlier_executions = self.totals.executions
        # The very last execution of a job may crash, too.
        died_last = self.is_done and not self.over and code != 0
        # A seed that ends the process must not keep the later seeds from running.
        if self.is_done and not (died_last and data is not None and self.totals.has_seeds_left):
            self.over = True
            # Otherwise a fork that crashed last would be counted again in each round.
            self.discard()
        # These ends are orderly: the job cannot run, has finished, or needs a process of its own.
        if self.refused is not None or (self.over and not died_last) or apart:
            return None
        if failure is None:  # the worker exited to avoid running out of a leaked resource
            self.fork_again()
            return None
        if not self.ready:
            self._count_startup_crash(cause_of(code), worker.folder / "log.txt")
        return Death(pid, cause_of(code), failure, data)

    def _count_startup_crash(self, cause: str, log: pathlib.Path) -> None:
        """Give the job up if its workers keep ending before their first execution."""
        self._startup_crashes += 1
        was_killed = cause in EXTERNAL
        if self._startup_crashes >= (MAX_STARTUP_KILLS if was_killed else MAX_STARTUP_CRASHES):
            self.discard()
            self.is_suspicious = not was_killed
            text = f"{self.job.name}: its worker keeps exiting during startup ({cause}); see {log}"
            self.refused = (text, 2)

    def finish(self) -> None:
        """Close a stopped worker, and count the executions since its last report."""
        if self.worker is not None and self.ready:
            self._count(self.worker)
        self.discard()

    def _count(self, worker: Worker) -> None:
        executed = self._earlier_executions + worker.executions()
        self.totals.executions = max(self.totals.executions, executed)

    def discard(self) -> None:
        """Close the worker, and kill any of its processes that remain."""
        if self.worker is not None:
            self.worker.close()
            self.worker = None
            self.is_retiring = False
            self._earlier_executions = self.totals.executions

    def avoid(self, data: bytes, *, has_hung: bool) -> str:
        """Skip this input from now on, because it crashes the process. Return its SHA-256."""
        sha256 = hashlib.sha256(data).hexdigest()
        self._skipped_digests[sha256] = None
        if len(data) <= FATAL_BYTES:
            self._fatal = (*self._fatal[1 - FATAL_INPUTS :], data.hex())
            if has_hung:
                self._hung = (*self._hung[1 - FATAL_INPUTS :], data.hex())
        return sha256

    def rate(self) -> float:
        """Return the executions per second, measured over roughly the last second."""
        then_s, before, last = self._rate
        now_s = time.monotonic()
        if now_s - then_s < 1.0:
            return last
        last = max(self.totals.executions - before, 0) / (now_s - then_s)
        self._rate = (now_s, self.totals.executions, last)
        return last

    def measure_starvation(self) -> None:
        """Record for how long the worker's processes have waited for a CPU so far."""
        if self.worker is not None:
            self.totals.starved_s |= self.worker.starved_s()

    def trim_log(self) -> None:
        """Truncate an oversized log, so that a subject's output cannot fill the disk."""
        if self.worker is None:
            return
        log = self.worker.folder / "log.txt"
        if log.stat().st_size > MAX_LOG_BYTES:
            with log.open("r+b") as file:
                file.truncate(0)
