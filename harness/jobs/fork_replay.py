"""Replays inputs in forks of a Python process that has imported the subject once."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import itertools
import math
import os
import pathlib
import shutil
import signal
import time
from collections.abc import Sequence

from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.failures.exit_cause import EXTERNAL, REPLAY_TIMERS, cause_of, timer_problem
from fuzzfarm.harness.failures.extension_reports import failure_in
from fuzzfarm.harness.failures.failure import Failure, as_hang, from_record
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.meaning import meaning_of
from fuzzfarm.harness.failures.printed_cases import without_draw_numbers
from fuzzfarm.harness.jobs import replay_meaning
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import GRACE_S, START_LIMIT_S, Replayer, ReplayOutcome
from fuzzfarm.harness.jobs.worker import NUDGE_S, Worker
from fuzzfarm.harness.workers import doubts, shared_replay, stored_values
from fuzzfarm.harness.workers.fork_watchdog import BEYOND_S
from fuzzfarm.harness.workers.limits import SANITIZER_MIB, limit_signal
from fuzzfarm.harness.workers.protocol import case_log, messages
from fuzzfarm.harness.workers.protocol.messages import (
    Begun,
    Ended,
    InternalError,
    Loading,
    Message,
    Refused,
)
from fuzzfarm.harness.workers.replay import NOTES, PROBE_LIMIT_S, PROGRAM, SMALLER, caveats_in
from fuzzfarm.harness.workers.timing.import_time import SILENCE_S
from fuzzfarm.harness.workers.timing.watchdog import SWALLOWED
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import own_time, running
from fuzzfarm.targets.support.secrets.masking import mask
from fuzzfarm.targets.toolkit import front_ends, input_sequences, large_growth, notes

_NUDGES = (signal.SIGUSR1, signal.SIGABRT, signal.SIGKILL)

MAX_PROGRAM = 20_000
"""The maximum number of characters that are shown of a test case."""
MAX_NOTES = 40


class ForkReplayer(Replayer):
    """A replayer whose child imports the subject once and forks a clean process for each input.

    It handles one input at a time: call `run`, or call `submit` and then `poll` until there is an
    outcome. Its files are in `folder`, and those of an execution are removed when the next starts.

    A fork may wait forever for something that only its parent has, such as a lock or a child. A
    hang that uses no CPU therefore counts only once a new interpreter has shown it without a fork.
    """

    def __init__(
        self,
        job: Job,
        folder: pathlib.Path,
        *,
        deterministic: bool = False,
        instrumented: bool = False,
        sandbox: str = "",
    ) -> None:
        """Create a replayer.

        With `deterministic`, only hang detection depends on a clock. With `instrumented`, the
        subject is
        instrumented as in a fuzzing worker. `sandbox` replaces the job's `Spec.sandbox`.
        """
        selected = job.selected
        super().__init__(job)
        forking = job.engine.forking
        probe = forking.module if forking and instrumented else ""
        self._spec = dataclasses.replace(job.spec(folder), deterministic=deterministic, probe=probe)
        self._spec = dataclasses.replace(self._spec, sandbox=sandbox or self._spec.sandbox)
        self._own = selected.subject.instrument
        self._computed: messages.Limits | None = None
        """The limits that a harness has reported, which replace those of its check."""
        self.turn_to(job)
        self._home = folder
        self._input = self._folder = folder / "0"
        self._number = 0
        self._data = b""
        self._request = case_log.CaseRequest()
        self._of_choices: ReplayOutcome | None = None
        """The outcome of the input's choices, while its stored values are running."""
        self._is_single = True
        """Whether the input is a single one, and not a sequence with a time limit for each part."""
        self._extra_s = 0.0
        self._is_leak = False
        self._death_within_limit: Failure | None = None
        self._pid: int | None = None
        self._began_s = 0.0
        self._usage = own_time.Usage(0)
        """The start of the current timeout period, and the process's CPU wait time at that
        point."""
        self._nudges: list[signal.Signals] = []
        self._outcome: ReplayOutcome | None = None
        self._is_loading = self._used_too_much = False
        self._loaded_s = 0.0
        """CPU seconds that the execution had used when it last imported or compiled code."""
        self._may_fork = True
        """Whether forks are trusted. That ends for good once a fork alone has hung."""
        self._is_waiting = False
        """Whether the execution has run out of wall-clock time before it ran out of CPU time."""
        self._doubted_hang: str | None = None
        """The fingerprint of a fork's hang, while a new interpreter runs the same input."""
        self._real_hangs: set[str | None] = set()
        self._explained_input: tuple[str, bytes] | None = None
        self._explained = ReplayOutcome()
        """The outcome for that check and input, whose demonstration a repeated replay reuses."""
        self._explained_crashes: set[str | None] = set()
        """The fingerprints that need no further demonstration."""
        self._offered: Sequence[bytes] = ()
        self._shared = 0
        """The number of offered inputs that the running fork has, or 0 if it has a single one."""
        self._passed = 0

    @property
    def is_starting(self) -> bool:
        """Whether a submitted input still waits for the import of the subject."""
        return self._pid is None

    def turn_to(self, job: Job) -> None:
        """Run later inputs through the check of this job, which has the same subject."""
        super().turn_to(job)
        check = job.selected.check
        self._spec = dataclasses.replace(self._spec, job=job.name, check=job.selected.check_name)
        self._adopt(self._computed or messages.Limits(check.timeout_s, check.memory_mib))

    def _adopt(self, limits: messages.Limits) -> None:
        self._timeout_s = limits.timeout_s
        self._limit_s = limits.timeout_s + GRACE_S
        self._watchdog_limit_s = (SWALLOWED + 1) * limits.timeout_s
        """The CPU seconds after which the child's own watchdog has stopped trying to end a hang."""
        self._memory_bytes = 2 * limits.memory_mib << 20
        if self._spec.memory_limit == "resident":
            self._memory_bytes = limits.memory_mib + SANITIZER_MIB << 20

    def poll_loaded(self) -> bool | None:
        """Return whether the child from `prepare` loaded the job, or None while it is loading."""
        worker = self._worker
        if worker is None:
            return False
        has_ended = worker.ended() is not None
        if any(isinstance(message, messages.Ready) for message in worker.messages()):
            return True
        is_late = time.monotonic() - worker.heard_s - host.starved_s(worker.pid) > START_LIMIT_S
        return False if has_ended or is_late else None

    def prepare(self) -> Worker:
        """Return the child, and start it if necessary. It imports the subject before any input."""
        worker = self._worker
        if worker is None or worker.ended() is not None or self._pid == worker.pid:
            # A child that could not fork ran the last input itself, and is about to exit.
            self.close()
            program = self._job.usual_engine.replay(self._job.setting)
            worker = Worker(program, self._spec, requests=True, may_fork=self._may_fork)
            self._worker = worker
        return worker

    def submit(self, data: bytes) -> None:
        """Start running `data`. The replayer must not be busy."""
        self.submit_any([data])

    def submit_any(self, inputs: Sequence[bytes]) -> None:
        """Run the inputs in one fork. The first that does not pass there gets a clean one."""
        self._offered, self._passed = inputs, 0
        shareable = itertools.takewhile(shared_replay.can_share, inputs) if inputs[1:] else ()
        self._share(len([*shareable]))

    def _share(self, count: int) -> None:
        """Start a fork for so many of the offered inputs, or for the first one alone."""
        if count < 2:
            self._start(self._offered[0], case_log.CaseRequest())
            return
        worker = self.prepare()
        self._write(shared_replay.packed(self._offered[:count]))
        self._shared, self._is_single, self._extra_s = count, False, 0.0
        self._ask(worker, limited=True)

    def _after_sharing(self) -> ReplayOutcome | None:
        """Return the outcome if all offered inputs have passed, or else start the next fork."""
        passed, is_settled = shared_replay.result_in(self._folder)
        if not is_settled:  # any of the inputs that seemed to pass may be the cause
            self._share(passed if passed < self._shared else passed // 2)
        elif passed == len(self._offered):
            return ReplayOutcome(passed_before=passed - 1)
        else:
            self._passed = passed
            self._start(self._offered[passed], case_log.CaseRequest())
        return None

    def examine(self, data: bytes, request: case_log.CaseRequest) -> ReplayOutcome:
        """Run a test case like `run`, but with further instructions."""
        self._passed = 0
        self._start(data, request)
        return self.wait()

    def _write(self, data: bytes) -> None:
        """Replace the folder of the last execution with one that has this input."""
        shutil.rmtree(self._folder, ignore_errors=True)
        self._number += 1
        self._folder = self._home / str(self._number)
        self._folder.mkdir()
        self._input = self._folder / "input"
        self._input.write_bytes(data)
        self._death_within_limit = None

    def _start(self, data: bytes, request: case_log.CaseRequest) -> None:
        worker = self.prepare()
        self._data = data
        self._request = request
        self._of_choices = None
        self._shared = 0
        self._write(data)
        if any(request):
            case_log.ask(self._folder, request)
        test_of = self._job.usual_engine.inputs.test_name
        test = test_of(input_sequences.split(data)[-1]) if test_of else None
        if offer := replay_meaning.offer(data, meaning_of(data) or request.meaning, test):
            stored_values.offer(self._folder, offer)
        self._is_leak = input_sequences.expected(data) is not None
        self._extra_s = PROBE_LIMIT_S if self._is_leak else 0.0
        if data.startswith(large_growth.LARGE):
            self._extra_s = large_growth.LONGEST_S
        self._is_single = len(input_sequences.split(data)) == 1 and not self._extra_s
        self._ask(worker, limited=True)

    def _ask(self, worker: Worker, *, limited: bool) -> None:
        request = {"input": str(self._input), "folder": str(self._folder), "limited": limited}
        job = {"job": self._spec.job, "check": self._spec.check}
        is_repeated = self._explained_input == (self._spec.check, self._data)
        explains = self._job.explains != "none" and not is_repeated
        options = {"explains": explains, "may_fork": self._may_fork, "shared": self._shared > 0}
        worker.request({**request, **job, **options, "explained": [*self._explained_crashes]})
        self._busy = True
        self._pid = None
        self._outcome = None
        self._used_too_much = False
        self._is_loading = False
        self._loaded_s = 0.0
        self._is_waiting = False
        self._began_s = time.monotonic()
        self._usage = own_time.Usage(worker.pid)

    def poll(self) -> ReplayOutcome | None:
        """Return the outcome, or None if there is none yet, without blocking."""
        worker = self._worker
        if worker is None or not self._busy:
            return None
        code = worker.ended()
        for message in worker.messages():
            self._take(message, self._folder)
            # A fork exits after it reports `Refused`, and that exit must not be attributed to the
            # next input.
            cannot_begin = self._pid is None and isinstance(message, Refused)
            if cannot_begin or isinstance(message, Ended):
                return self._finish()
        if code is not None and self._pid == worker.pid:  # without a fork, nobody reports a death
            self._take(Ended(code), self._folder)
            return self._finish()
        if code is not None:
            self._busy = False
            log = worker.folder / "log.txt"
            text = f"the replay process ended ({cause_of(code)}); see {log}"
            return ReplayOutcome(refused=text, is_unloadable=self._pid is None)
        self._enforce_limits(worker)
        return None

    def _finish(self) -> ReplayOutcome | None:
        """Return the outcome of an execution that has ended, or None if the input runs again."""
        self._busy = False
        if self._shared and self._pid is not None:
            return self._after_sharing()
        outcome = self._outcome
        assert outcome is not None, "every end of an execution gives an outcome"
        if self._pid is None:  # the child cannot load the check, and is about to exit
            self.close()
            return dataclasses.replace(outcome, is_unloadable=True)
        if self._retries_in_new_interpreter(outcome) or self._retries_without_limit(outcome):
            return None
        final = self._by_meaning(self._final_outcome(outcome))
        return final and dataclasses.replace(final, passed_before=self._passed)

    def _retries_in_new_interpreter(self, outcome: ReplayOutcome) -> bool:
        """Run an input again if a fork may have caused its hang, and return whether it runs."""
        is_hang = outcome.failure is not None and outcome.failure.kind == "hang"
        if self._doubted_hang is not None:
            self._may_fork = outcome.fingerprint == self._doubted_hang
            if self._may_fork:
                self._real_hangs.add(outcome.fingerprint)
            self._doubted_hang = None
            return False
        is_suspicious = is_hang and self._is_waiting and self._may_fork
        if not is_suspicious or outcome.fingerprint in self._real_hangs:
            return False
        self._doubted_hang = outcome.fingerprint
        self._may_fork = False
        of_choices = self._of_choices
        self.close()
        self._start(self._data, self._request)
        self._of_choices = of_choices
        return True

    def _retries_without_limit(self, outcome: ReplayOutcome) -> bool:
        """Run an input that crashed its process again without a memory limit, and return True.

        C code that does not check its allocations crashes when it reaches the memory limit. The
        second run distinguishes that from a real bug. Return False if no second run is needed.
        """
        failure = outcome.failure
        if self._death_within_limit is not None or failure is None or failure.kind != "death":
            return False
        if self._spec.memory_limit == "resident":  # no allocation fails because of that limit
            return False
        if failure.type in EXTERNAL:
            return False
        self._death_within_limit = failure
        self._ask(self.prepare(), limited=False)
        return True

    def _by_meaning(self, outcome: ReplayOutcome) -> ReplayOutcome | None:
        """Return the input's outcome, or start to run its stored values and return None."""
        stored = meaning_of(self._data)
        if stored is not None and self._of_choices is not None:
            return replay_meaning.combined(stored, self._of_choices, outcome)
        if stored is None or not replay_meaning.has_changed(stored, outcome):
            return outcome
        self._start(self._data, self._request._replace(meaning=stored))
        self._of_choices = outcome
        return None

    def _final_outcome(self, outcome: ReplayOutcome) -> ReplayOutcome:
        """Return the final outcome, with the test case or the notes before the failure's text."""
        reply = stored_values.reply_in(self._folder)
        is_doubtful = (self._folder / doubts.MARK).exists()
        log = case_log.read(self._folder, self._data, is_rebuilt=self._of_choices is not None)
        outcome = self._combine_attempts(outcome)
        outcome = dataclasses.replace(outcome, is_doubtful=is_doubtful, log=log)
        outcome = replay_meaning.with_origin(outcome, log.report if log else reply, self._data)
        if outcome.failure is None:
            return outcome
        failure = dataclasses.replace(outcome.failure, case=log.report if log else None)
        failure = replay_meaning.with_reply(failure, reply, self._data)
        failure = dataclasses.replace(failure, demonstration=self._demonstration(outcome))
        if preface := self._program() or self._notes():
            failure = dataclasses.replace(failure, text=f"{preface}\n\n{failure.text}")
        found = self._job.selected.found
        if found.built_in and not front_ends.named(found.name).collects_tests:
            failure = without_draw_numbers(failure)
        return dataclasses.replace(outcome, failure=failure)

    def _demonstration(self, outcome: ReplayOutcome) -> Demonstration | None:
        """Return the demonstration of a failure, which only its first replay has made."""
        key = (self._spec.check, self._data)
        if self._job.explains == "first":
            self._explained_crashes.add(outcome.fingerprint)
        if self._explained_input == key and self._explained.fingerprint == outcome.fingerprint:
            outcome = self._explained
        found = outcome.failure.demonstration if outcome.failure else None
        if found is not None and found.function:
            self._explained_input = key
            self._explained = outcome
        return found

    def _program(self) -> str:
        """Return the steps of the Hypothesis test case that ran; empty for other inputs."""
        path = self._folder / PROGRAM
        if not path.is_file():
            return ""
        text = path.read_text(encoding="utf-8", errors="replace")[:MAX_PROGRAM]
        return mask(text, cut=len(text) == MAX_PROGRAM).rstrip()

    def _notes(self) -> str:
        """Return the last notes of the check under their heading; empty if it made none."""
        path = self._folder / NOTES
        if not path.is_file():
            return ""
        with path.open(encoding="utf-8", errors="replace") as file:
            last = collections.deque(file, maxlen=MAX_NOTES)
        return mask(f"{notes.HEADING}\n  " + "  ".join(last)).rstrip() if last else ""

    def _combine_attempts(self, outcome: ReplayOutcome) -> ReplayOutcome:
        first = self._death_within_limit
        if first is None or (outcome.failure is not None and outcome.failure.type == first.type):
            return outcome
        text = f"{first.text}\nThis crash does not occur without the memory limit.\n"
        failure = dataclasses.replace(first, kind="memory", text=text)
        return ReplayOutcome(failure, fingerprint(failure, self._own))

    def _take(self, message: Message, folder: pathlib.Path) -> None:
        match message:
            case Refused(message=text, exit_code=code):
                self._outcome = ReplayOutcome(refused=text, exit_code=code)
            case InternalError(text=text):
                raise RuntimeError(f"the replay process hit an internal error:\n{text}")
            case Begun(pid=pid):
                self._pid = pid
                self._began_s = time.monotonic()
                self._usage = own_time.Usage(pid)
                if self._worker is not None and pid == self._worker.pid:
                    self._loaded_s = running.user_s(pid)  # it has imported the subject itself
                self._nudges = [*_NUDGES]
            case messages.Limits():
                self._computed = message
                self._adopt(message)
            case Loading(is_active=is_active):
                self._is_loading = is_active
                if self._pid is None:  # a backend or a setup has a deadline of its own
                    self._began_s = time.monotonic()
                else:
                    self._began_s = time.monotonic()
                    self._usage = own_time.Usage(self._pid)
                    self._loaded_s = running.user_s(self._pid)
                    self._nudges = [*_NUDGES]
            case messages.Replayed(failure=None):
                self._outcome = ReplayOutcome(caveats=caveats_in(folder))
            case messages.Replayed(failure=dict(record), fingerprint=identity):
                smaller = (folder / SMALLER).read_bytes() if self._is_leak else b""
                self._outcome = ReplayOutcome(from_record(record), identity, smaller=smaller)
            case Ended(code=code) if self._outcome is None and cause_of(code) in REPLAY_TIMERS:
                problem = timer_problem(cause_of(code))
                text = f"the input neither passed nor failed, because {problem}"
                self._outcome = ReplayOutcome(refused=text, exit_code=MissingError.exit_code)
            case Ended(code=code) if self._outcome is None and not self._shared:
                failure = self._death(code, folder)
                self._outcome = ReplayOutcome(failure, fingerprint(failure, self._own))

    def _death(self, code: int, folder: pathlib.Path) -> Failure:
        hung = len(self._nudges) < 2
        failure = failure_in(folder, code, self._spec.sys_path, hung=hung)
        if self._spec.memory_limit == "resident" and self._used_too_much:
            return dataclasses.replace(failure, kind="memory", type="MemoryError")
        return as_hang(failure) if hung else failure

    def _enforce_limits(self, worker: Worker) -> None:
        """Signal an execution that has exceeded its time limit, like `Worker.nudge_if_silent`."""
        is_unlimited = self._death_within_limit is not None or self._spec.memory_limit == "resident"
        if self._pid is not None and is_unlimited:
            self._end_if_too_big(self._pid)
        if self._pid is not None and self._is_unresponsive(self._pid):
            self._began_s = -math.inf  # waiting longer would not help
        limit_s = START_LIMIT_S if self._pid is None else self._limit_s + self._extra_s
        limit_s += SILENCE_S if self._is_loading else 0.0
        passed_s = time.monotonic() - self._began_s
        if self._pid is not None and len(self._nudges) < len(_NUDGES):
            limit_s = NUDGE_S
        if passed_s < limit_s or self._usage.own_s(passed_s) < limit_s:
            return
        if self._pid is None:
            worker.kill()
        elif self._nudges:
            if signal.SIGUSR1 in self._nudges:
                self._is_waiting = self._used_s(self._pid) < self._timeout_s
            self._began_s = time.monotonic()
            self._usage = own_time.Usage(self._pid)
            if (
                self._nudges[0] == signal.SIGUSR1
                and self._used_s(self._pid) > self._watchdog_limit_s
            ):
                self._nudges.pop(0)  # SIGUSR1 only helps with a sleeping process
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._pid, self._nudges.pop(0))

    def _is_unresponsive(self, pid: int) -> bool:
        """Return whether a fork with one input has used more CPU time than its watchdog allows."""
        is_fork = self._worker is not None and pid != self._worker.pid
        is_unwarned = signal.SIGUSR1 in self._nudges and self._outcome is None
        is_watched = is_fork and is_unwarned and self._is_single and not self._is_loading
        return is_watched and self._used_s(pid) > self._watchdog_limit_s + BEYOND_S

    def _used_s(self, pid: int) -> float:
        """Return the CPU seconds that count against the time limit of the execution."""
        return running.user_s(pid) - self._loaded_s

    def _end_if_too_big(self, pid: int) -> None:
        """Kill the process if its resident memory is too large.

        This is the only memory limit for a process whose address space is unlimited.
        """
        if host.resident_bytes(pid) > self._memory_bytes:
            running.send([pid], signal.SIGKILL if self._used_too_much else limit_signal())
            self._used_too_much = True
