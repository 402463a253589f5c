"""Minimizes an input of one job, and confirms the failure in fresh processes before and after.

For speed, candidates first share one process. If a result then does not fail in a fresh process, it
is discarded, and each later candidate gets its own process. No state directory is needed:
`minimize_job` takes a job and bytes, and returns a `MinimizeResult`.
"""

from __future__ import annotations

import contextlib
import dataclasses
import math
import pathlib
import time
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fuzzfarm.harness.crashes import stored_meanings
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.harness.workers.protocol.batches import CAPACITY, WantedFailure
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.stored_choices import bound_of
from fuzzfarm.targets.toolkit import dictionaries, doubts, input_sequences
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.triage.minimize.clean_replays import CleanReplayers
from fuzzfarm.triage.minimize.formats.inputs import Rows
from fuzzfarm.triage.minimize.own_mutator import OwnMutator, has_own_mutator
from fuzzfarm.triage.minimize.pool import CandidatePool, ExecutionMode
from fuzzfarm.triage.minimize.problem import Hints, Pass
from fuzzfarm.triage.minimize.reducer import passes
from fuzzfarm.triage.minimize.replay_pool import ReplayPool
from fuzzfarm.triage.minimize.search import BytesProblem, TimeIsUp, shortlex

if TYPE_CHECKING:
    from fuzzfarm.triage.minimize.formats.cases import Cases, Outlines
    from fuzzfarm.triage.minimize.formats.dialogs import Dialogs
    from fuzzfarm.triage.minimize.formats.go_values import GoValues
    from fuzzfarm.triage.minimize.formats.programs import Programs

TRIES = 3
"""The number of replays after which the original input counts as not failing."""
REPLAYS = 10
"""The number of replays of the minimized input."""
SHORT_HANG_S = 0.1
"""The lowest CPU limit, in seconds, that stands in for a hang while a hang is minimized."""
FAST_HANG_S = 1.0
"""The CPU seconds that a candidate may use if the crash is not a hang."""
SURELY = 1.25
"""The factor by which a minimized hang must exceed the time limit, to hang on other machines
too."""


@dataclasses.dataclass(frozen=True, slots=True)
class MinimizeOptions:
    """The settings of a minimization. `seconds` is wall-clock time and includes the replays."""

    seconds: float = 60.0
    parallel: int = dataclasses.field(default_factory=lambda: len(host.cores()))
    replays: int = REPLAYS
    """The number of replays of the minimized input."""
    resume: bytes | None = None
    """The result of an earlier, unfinished call. Minimization resumes from it if it still fails."""
    splits: tuple[str, ...] = ()
    """The `triage split` texts of this crash. The parts that they split off are other crashes."""
    by_kind: bool = False
    """Whether any failure of the same kind is accepted.

    If the subject has only one bug, another symptom of that bug may have a smaller input.
    """
    clock: Callable[[], float] = time.monotonic
    """The clock that measures `seconds`."""


@dataclasses.dataclass(frozen=True, slots=True)
class OtherCrash:
    """A different crash that a candidate triggered, confirmed in a fresh process."""

    data: bytes
    fingerprint: str
    failure: Failure


@dataclasses.dataclass(frozen=True, slots=True)
class MinimizeResult:
    """The result of a minimization: `failed` of `tries` fresh replays of `data` showed the crash.

    `failure` is the failure of those replays, or None if all passed. If `failed` is 0, it is a
    different failure. `complete` is false if the time limit or the user stopped the minimization.
    """

    data: bytes
    original_bytes: int
    fingerprint: str
    failure: Failure | None
    failed: int
    tries: int
    complete: bool
    executions: int
    seconds: float
    others: tuple[OtherCrash, ...] = ()
    interrupted: bool = False
    is_opaque: bool = False
    """Whether the input is a test case that only Hypothesis can shrink, or that was rebuilt."""
    has_slipped: bool = False
    """Whether a smaller test case was discarded, because it has another cause."""

    @property
    def reproducible(self) -> bool:
        """Whether a replay showed the crash."""
        return self.failed > 0


@dataclasses.dataclass(frozen=True, slots=True)
class MinimizeProgress:
    """The smallest candidate so far, and the executions and seconds spent."""

    data: bytes
    executions: int
    seconds: float


Reporter = Callable[[MinimizeProgress], None]
Order = Callable[[bytes], Any]


def minimize_job(
    job: Job,
    data: bytes,
    folder: pathlib.Path,
    fingerprint: str | None = None,
    options: MinimizeOptions | None = None,
    report: Reporter = lambda _: None,
) -> MinimizeResult:
    """Find the smallest input that fails with `fingerprint`, or else in the same way as `data`.

    `folder` is a scratch folder for this call alone. Ctrl-C ends the search early with the best
    input so far. Raise FarmError if the job cannot run.
    """
    if len(data) > CAPACITY // 4:
        raise FarmError(
            f"the input has {len(data)} bytes: at most {CAPACITY // 4} can be minimized"
        )
    with contextlib.ExitStack() as stack:
        work = _Minimization(job, folder, options or MinimizeOptions(), report, stack)
        return work.run(data, fingerprint)


class _Minimization:
    """One minimization, with its processes, its clock and its smallest confirmed input."""

    def __init__(
        self,
        job: Job,
        folder: pathlib.Path,
        options: MinimizeOptions,
        report: Reporter,
        stack: contextlib.ExitStack,
    ) -> None:
        self._clock = options.clock
        self._began_s = self._clock()
        self._options = options
        self._report = report
        self._check = job.selected.check
        self._own = job.selected.subject.instrument
        folder.mkdir(parents=True, exist_ok=True)
        self._pool = _pool(job, folder / "pool", options)
        stack.callback(self._pool.close)
        self._clean = CleanReplayers(job, folder / "clean")
        stack.callback(self._clean.close)
        self._job = job
        self._mutator: OwnMutator | None = None
        if has_own_mutator(job):
            self._mutator = OwnMutator(job, folder / "mutator", self._is_search_late)
            stack.callback(self._mutator.close)
        self._passes: tuple[Pass[bytes], ...] = ()
        self._want = WantedFailure(splits=options.splits, by_kind=options.by_kind)
        self._wanted_fingerprint = ""
        self._confirmed_input = b""
        """The smallest input that failed in a fresh process."""

    def run(self, data: bytes, fingerprint: str | None) -> MinimizeResult:
        """Reproduce the crash, reduce its input, and count how often the result fails."""
        self._pool.start()  # the pool starts up while the original input is replayed
        outcomes = self._reproduce(data, fingerprint)
        last = outcomes[-1]
        identity = self._fingerprint(last)
        self._wanted_fingerprint = fingerprint or identity or ""
        self._confirmed_input = data
        if last.failure is None or identity != self._wanted_fingerprint:
            return self._result(data, data, outcomes, complete=False, interrupted=False)
        if not self._options.by_kind:
            self._want = dataclasses.replace(self._want, weakness=last.failure.weakness)
        self._pool.until_s = self._began_s + self._options.seconds - self._reserve_s(last.failure)
        is_rebuilt = stored_meanings.is_rebuilt(last.failure)
        if is_rebuilt or _is_opaque(self._job, data):
            replays = self._clean.repeat(data, self._options.replays, 1, self._is_late)
            result = self._result(data, data, replays, complete=not is_rebuilt, interrupted=False)
            return dataclasses.replace(result, is_opaque=True)
        # An outline costs one execution, which for a hang takes the whole time limit.
        outline = None if last.failure.kind in ("hang", "death") else self._clean.outline
        order = self._choose_passes(input_sequences.split(data), outline)
        resume = self._options.resume
        if resume is not None and resume != data:
            self._confirm(resume)
        search = BytesProblem(self._pool, self._confirmed_input, self._report_progress, order)
        complete = interrupted = False
        try:
            complete = self._reduce(search, last.failure.kind)
        except TimeIsUp:
            pass
        except KeyboardInterrupt:
            interrupted = True
        if not complete and search.current != self._confirmed_input:
            self._confirm(search.current)
        replays = self._clean.repeat(
            self._confirmed_input,
            1 if interrupted else self._options.replays,
            self._options.parallel if last.failure.kind == "hang" else 1,
            self._is_late,
        )
        return self._result(
            data, self._confirmed_input, replays, complete=complete, interrupted=interrupted
        )

    def _is_late(self) -> bool:
        return self._clock() > self._began_s + self._options.seconds

    def _is_search_late(self) -> bool:
        return self._clock() > self._pool.until_s

    def _choose_passes(self, inputs: Sequence[bytes], outline: Outlines | None) -> Order | None:
        """Choose the passes for these inputs, and return their sort key, or None for shortlex."""
        structure = format_of(self._job).structure
        cases = structure(self._job, inputs[-1], outline) if structure else None
        self._passes = passes(_hints(self._job)) if cases is None else cases.passes()
        if self._mutator is not None:
            self._passes = (self._mutator.reduce,)
        order = None if cases is None else cases.order
        if len(inputs) == 1:
            return order
        row = Rows(self._passes, order or shortlex)
        self._passes = row.passes()
        return row.order

    def _reproduce(self, data: bytes, fingerprint: str | None) -> list[ReplayOutcome]:
        """Replay the input in fresh processes until the crash occurs, at most `TRIES` times."""
        outcomes: list[ReplayOutcome] = []
        for _ in range(TRIES):
            outcomes.append(self._clean.run(data))
            seen = self._fingerprint(outcomes[-1])
            if seen is not None and (not fingerprint or seen == fingerprint):
                break
        return outcomes

    def _reduce(self, search: BytesProblem, kind: str) -> bool:
        """Reduce `_confirmed_input`, and return whether the reduction has finished."""
        want = dataclasses.replace(self._want, fingerprint=self._wanted_fingerprint)
        # A sequence builds up state, to which earlier candidates in a shared process would add.
        needs_own_process = len(input_sequences.split(self._confirmed_input)) > 1
        for way in _execution_modes(kind, want, self._check.timeout_s):
            if needs_own_process and not way.apart:
                continue
            self._pool.way = way
            search.restart(self._confirmed_input)
            if self._pool.find(iter([self._confirmed_input]), True) is None:
                continue  # the input does not fail in this execution mode
            if self._reduce_in(search, slow=kind == "hang"):
                return True
        return False

    def _reduce_in(self, search: BytesProblem, *, slow: bool) -> bool:
        """Reduce in the pool's current execution mode; return False if a result is not confirmed.

        A result is confirmed in a fresh process after every cycle of passes. If that is `slow`, it
        is confirmed only after the first successful pass, to detect a problem early, and at the
        end.
        """
        needs_early_check = slow
        while True:
            before = search.current
            for reduction in self._passes:
                reduction(search)
                if needs_early_check and search.current != before:
                    if not self._confirm(search.current):
                        return False
                    needs_early_check = False
            is_finished = search.current == before
            is_unconfirmed = search.current != self._confirmed_input
            if is_unconfirmed and (is_finished or not slow) and not self._confirm(search.current):
                return False
            if is_finished:
                return True

    def _confirm(self, data: bytes) -> bool:
        """Return whether the input fails as convincingly in a fresh process, and if so keep it."""
        outcome = self._clean.run(data)
        if outcome.failure is None or self._fingerprint(outcome) != self._wanted_fingerprint:
            return False
        if outcome.failure.weakness > self._want.weakness:
            return False
        self._confirmed_input = data
        return True

    def _report_progress(self, data: bytes) -> None:
        self._report(MinimizeProgress(data, self._pool.executions, self._clock() - self._began_s))

    def _reserve_s(self, failure: Failure) -> float:
        """Return the seconds to reserve for the final replays. Each hang takes its full limit."""
        if failure.kind != "hang":
            return min(1.0, self._options.seconds / 3)
        rounds = 1 + math.ceil(self._options.replays / self._options.parallel)
        return min(rounds * self._check.timeout_s, self._options.seconds / 3)

    def _result(
        self,
        original: bytes,
        data: bytes,
        outcomes: Sequence[ReplayOutcome],
        *,
        complete: bool,
        interrupted: bool,
    ) -> MinimizeResult:
        same = [
            outcome
            for outcome in outcomes
            if self._fingerprint(outcome) == self._wanted_fingerprint
        ]
        shown = same or [outcome for outcome in outcomes if outcome.failure is not None]
        return MinimizeResult(
            data=data,
            original_bytes=len(original),
            fingerprint=self._wanted_fingerprint,
            failure=shown[0].failure if shown else None,
            failed=len(same),
            tries=len(outcomes),
            complete=complete,
            executions=self._pool.executions,
            seconds=self._clock() - self._began_s,
            others=tuple(self._others()) if same and not interrupted else (),
            interrupted=interrupted,
        )

    def _fingerprint(self, outcome: ReplayOutcome) -> str | None:
        failure = outcome.failure
        return None if failure is None else self._want.name_of(failure, self._own)

    def _others(self) -> Iterator[OtherCrash]:
        """Yield the other crashes that candidates triggered and that a fresh process confirms."""
        known = {self._wanted_fingerprint}
        for data in sorted(self._pool.others.values(), key=lambda data: (len(data), data)):
            if self._is_late():
                return
            outcome = self._clean.run(data)
            fingerprint = self._fingerprint(outcome)
            if outcome.failure is not None and fingerprint is not None and fingerprint not in known:
                known.add(fingerprint)
                yield OtherCrash(data, fingerprint, outcome.failure)


def _execution_modes(kind: str, want: WantedFailure, timeout_s: float) -> Iterator[ExecutionMode]:
    """Yield the execution modes for candidates, from the fastest to the most faithful."""
    # Most crashes need neither measurements, nor the full time limit, nor a process of their own.
    quick = dataclasses.replace(want, measure=False)
    limit_s = min(FAST_HANG_S, timeout_s)
    if kind == "hang":
        limit_s = min(max(SHORT_HANG_S, timeout_s / 20), timeout_s)
    yield ExecutionMode(dataclasses.replace(quick, limit_s=limit_s), apart=False)
    if kind == "hang":
        while limit_s < timeout_s:
            yield ExecutionMode(dataclasses.replace(quick, limit_s=limit_s), apart=True)
            limit_s *= 4
        timeout_s *= SURELY
    else:
        yield ExecutionMode(dataclasses.replace(want, limit_s=limit_s), apart=False)
    yield ExecutionMode(dataclasses.replace(quick, limit_s=timeout_s), apart=True)
    yield ExecutionMode(dataclasses.replace(want, limit_s=timeout_s), apart=True)


def _pool(job: Job, folder: pathlib.Path, options: MinimizeOptions) -> CandidatePool | ReplayPool:
    """Return the processes that try candidates: the engine's own if it has such a program."""
    minimize = job.usual_engine.minimize
    if minimize is None:
        return ReplayPool(job, folder, options.parallel, options.clock)
    return CandidatePool(
        lambda: minimize(job.setting), job.spec(folder), options.parallel, options.clock
    )


def _is_opaque(job: Job, data: bytes) -> bool:
    """Return whether an input is a test case that is not stored as choices."""
    inputs = job.usual_engine.inputs
    case = data.partition(b"\0")[2] if inputs.test_name else data
    return inputs.is_choices and bound_of(case) is not None


def _go_values(job: Job, _data: bytes, _outline: Outlines | None) -> GoValues:
    from fuzzfarm.triage.minimize.formats.go_values import GoValues

    return GoValues(passes(_hints(job)))


def _programs(_job: Job, data: bytes, _outline: Outlines | None) -> Programs | None:
    from fuzzfarm.triage.minimize.formats.programs import Programs

    return Programs() if data.startswith(doubts.HEAD) else None


def _dialogs(_job: Job, _data: bytes, _outline: Outlines | None) -> Dialogs:
    from fuzzfarm.triage.minimize.formats.dialogs import Dialogs

    return Dialogs()


def _cases(job: Job, data: bytes, outline: Outlines | None) -> Cases:
    from fuzzfarm.triage.minimize.formats.cases import Cases

    name, end, _ = data.partition(b"\0")
    return Cases(name + end if job.usual_engine.inputs.test_name else b"", outline)


class FormatSupport(NamedTuple):
    """The way in which the inputs of one format are minimized."""

    structure: (
        Callable[[Job, bytes, Outlines | None], Cases | Dialogs | GoValues | Programs | None] | None
    ) = None
    """A function that returns the passes for an input, or None for the passes over plain bytes."""
    minimizer: str = ""
    """A reference to a function that replaces `minimize_job`, for a search of its own."""


FORMATS: Final = {
    "bytes": FormatSupport(),
    "choices": FormatSupport(_cases),
    "go": FormatSupport(_go_values),
    "messages": FormatSupport(_dialogs),
    "programs": FormatSupport(_programs),
    "schedules": FormatSupport(minimizer="fuzzfarm.triage.minimize.schedules:minimize_schedule"),
}
"""The formats by `InputFormat.name`."""


def format_of(job: Job) -> FormatSupport:
    """Return the way in which the job's inputs are minimized."""
    return FORMATS[job.usual_engine.inputs.name]


def _hints(job: Job) -> Hints:
    """Return the job's dictionary words and the check's own tokenizer, if it has one."""
    selected = job.selected
    known: set[bytes] = set()
    with contextlib.suppress(FarmError):  # the dictionary is optional
        known.update(dictionaries.read(job.dictionary) if job.dictionary is not None else ())
    words = tuple(sorted(known, key=lambda word: (-len(word), word)))
    if job.inputs.tokens is None:
        return Hints(words)
    what = f"check {selected.check_name} of {selected.found.name}"
    return Hints(words, load(job.inputs.tokens, what))
