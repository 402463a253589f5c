"""Replays failing inputs in clean processes, a few at a time, to confirm their crashes.

A verdict may need one replay or a hundred, and a replay may take a whole time limit. To keep one
crash from delaying the others, a trial returns to the queue after each replay, and a slow replay
lets the next one start in a further process.
"""

from __future__ import annotations

import dataclasses
import enum
import itertools
import pathlib
import time
from collections.abc import Hashable, Iterator

from fuzzfarm.harness.crashes import chance
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.meaning import attached
from fuzzfarm.harness.jobs import replay_meaning
from fuzzfarm.harness.jobs.fork_servers import subject_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer, ReplayOutcome
from fuzzfarm.harness.jobs.replayers import replayer_for
from fuzzfarm.harness.runs.confirmation import fatal_inputs, preceding_inputs
from fuzzfarm.harness.runs.confirmation.final_ranks import FinalRanks
from fuzzfarm.harness.runs.confirmation.suspects import ReplayPurpose, Suspect, Verdict
from fuzzfarm.harness.workers.timing.activities import Activity
from fuzzfarm.targets.toolkit import doubts

SURE = 5
"""The number of attempts that must all fail to confirm a crash in a deterministic run."""
SURE_HANG = 3
"""The lower number of attempts for a failure that takes a whole limit on time or memory."""
LONG_LIMIT_S = 20.0
"""The time limit that no input exceeds by bad luck, so that one attempt confirms a hang."""
MANY = 3
"""The number of waiting replays above which it pays to import a subject in more processes."""
SLOW_S = 1.0
"""The wall-clock seconds after which a replay no longer keeps new failures waiting."""
MOST_SLOW = 2
"""The number of such replays that may run in addition to the usual number."""
RARE_S = 30.0
RARE_IN_GATE_S = 120.0
"""The seconds of replays after which a trial stops looking for a failure that happens by chance."""


class _Stage(enum.IntEnum):
    """The purpose of a trial's next replay, with the most urgent first."""

    FIRST = enum.auto()
    FURTHER = enum.auto()
    """Another attempt, or the search for earlier inputs that make the input fail."""
    SHORTENING = enum.auto()
    """The removal of earlier inputs from a confirmed crash, or the shrinking of a fatal input."""
    OPTIONAL = enum.auto()


@dataclasses.dataclass(slots=True, eq=False)
class _Trial:
    suspect: Suspect
    data: bytes
    """The input of the current or next replay."""
    stage: _Stage
    turn: int
    """The position in the queue, among the trials of one stage."""
    submitted_s: float = 0.0
    began_s: float = 0.0
    """The time at which the current replay began, after any import of the subject."""
    tries: int = 0
    spent_s: float = 0.0
    """The seconds that its replays have taken, without imports."""
    search: preceding_inputs.Search | None = None
    """The search for required earlier inputs, which starts once the input has passed on its own."""
    failed: int = 0
    """The number of attempts that failed."""
    last: Verdict | None = None
    """The provisional verdict after the latest failure."""

    @property
    def is_urgent(self) -> bool:
        """Whether the result of the run depends on the verdict."""
        return self.stage < _Stage.SHORTENING

    @property
    def activity(self) -> Activity:
        """The kind of work that the current replay is."""
        if self.stage is _Stage.SHORTENING:
            return Activity.SHRINKING
        if self.suspect.regression in ("", *ReplayPurpose):
            return Activity.CONFIRMING
        return Activity.OPEN_CRASHES


class Trials:
    """A queue of unconfirmed crashes, and the clean processes that are replaying some of them."""

    def __init__(self, folder: pathlib.Path, at_once: int, *, deterministic: bool = False) -> None:
        """Create a queue that runs up to `at_once` replays at a time.

        With `deterministic`, a crash is confirmed only if it fails `SURE` times in a row (a hang:
        `SURE_HANG` times), and only hang detection depends on a clock.
        """
        self._deterministic = deterministic
        self._ranks = FinalRanks(has_base=deterministic)
        self._folder = folder
        self._at_once = at_once
        self._turns = itertools.count()
        self._is_hurried = False
        self._waiting: list[_Trial] = []
        self._running: dict[_Trial, Replayer] = {}
        self._replayers: dict[Hashable, Replayer] = {}
        self._import_s: dict[Replayer, float] = {}
        """The seconds for which the first input of each replayer has waited for the subject."""
        self._shrunk: set[tuple[str, str, bool]] = set()
        """The job and fingerprint of each fatal input that was shrunk, and if it had a doubt."""

    def add(self, suspect: Suspect) -> None:
        """Append an unconfirmed crash to the queue."""
        stage = _Stage.OPTIONAL if suspect.can_wait else _Stage.FIRST
        self._waiting.append(_Trial(suspect, suspect.data, stage, next(self._turns)))

    def hurry(self, at_once: int) -> None:
        """Replay new failures before earlier crashes, in up to `at_once` processes."""
        if self.urgent - len(self._running) > MANY:
            self._at_once = max(self._at_once, at_once)
        self._is_hurried = True

    def expect(self, job: Job) -> None:
        """Import the job's subject now, so that its first replay does not have to wait for that."""
        self._free_replayer(job).prepare()

    @property
    def _open_trials(self) -> list[_Trial]:
        return [*self._running, *self._waiting]

    @property
    def pending(self) -> int:
        """The number of inputs that have no final verdict yet."""
        return len(self._waiting) + len(self._running) + self._ranks.pending

    @property
    def urgent(self) -> int:
        """The number of pending inputs without those that can wait, which no result depends on."""
        return sum(trial.is_urgent for trial in self._open_trials) + self._ranks.pending

    @property
    def slow_rechecks(self) -> int:
        """The number of urgent inputs that belong to stored crashes, once one of them is slow."""
        stored = [trial for trial in self._open_trials if trial.is_urgent and trial.suspect.stored]
        is_slow = any(trial in self._running and self._is_slow(trial) for trial in stored)
        return len(stored) if is_slow else 0

    @property
    def is_deterministic(self) -> bool:
        """Whether the replays are those of a gate."""
        return self._deterministic

    @property
    def is_shortening(self) -> bool:
        """Whether a confirmed crash may still have a needlessly large input."""
        return any(trial.stage is _Stage.SHORTENING for trial in self._open_trials)

    @property
    def running(self) -> int:
        """The number of clean processes that are running."""
        return len(self._running)

    @property
    def fds(self) -> list[int]:
        """Descriptors to wait on."""
        return [fd for replayer in self._running.values() for fd in replayer.fds]

    def poll(self) -> list[Verdict]:
        """Return the new verdicts and start waiting replays, without blocking."""
        verdicts: list[Verdict] = []
        for trial, replayer in list(self._running.items()):
            if replayer.is_starting:
                trial.began_s = time.monotonic()
            outcome = replayer.poll()
            if not replayer.is_starting:
                self._import_s.setdefault(replayer, trial.began_s - trial.submitted_s)
            if outcome is None:
                continue
            del self._running[trial]
            trial.spent_s += time.monotonic() - trial.began_s
            self._charge(trial.suspect.job, trial.activity, time.monotonic() - trial.submitted_s)
            if trial.search is not None:
                verdicts += self._continue_search(trial, outcome)
            elif _had_other_values(trial.suspect, outcome):
                self._queue_with_values(trial)
            else:
                verdicts += self._handle_outcome(trial, outcome)
        while self._waiting:
            trial = min(self._waiting, key=self._position)
            # A leak verdict may make optional replays unnecessary, so return it before they start.
            has_leak = any(verdict.failure.kind == "leak" for verdict in verdicts)
            if not self._has_room(trial) or (has_leak and trial.stage is _Stage.OPTIONAL):
                break
            self._waiting.remove(trial)
            if not trial.suspect.is_needed():
                continue
            if trial.suspect.most_tries:
                self._start(trial)
            else:
                verdicts.append(_without_replay(trial.suspect))
        return self._ranks.passed(verdicts)

    def _position(self, trial: _Trial) -> tuple[int, ...]:
        """Return a sort key that puts the trial to run next first."""
        if self._deterministic and trial.tries:
            return ()  # its verdict must come before the next trial begins
        if not trial.is_urgent:
            return _Stage.OPTIONAL, trial.turn
        if self._is_hurried and trial.suspect.stored:
            return _Stage.SHORTENING, trial.turn
        return trial.stage, trial.turn

    def _has_room(self, trial: _Trial) -> bool:
        """Return whether a replay may start. The last further process is kept for new failures."""
        further = 0
        if trial.is_urgent and not self._deterministic:
            most = MOST_SLOW if trial.stage is _Stage.FIRST else MOST_SLOW - 1
            further = min(sum(map(self._is_slow, self._running)), most)
        return len(self._running) < self._at_once + further

    def _is_slow(self, trial: _Trial) -> bool:
        """Return whether a replay has taken longer than it would to start a further process."""
        patience_s = max(SLOW_S, self._import_s.get(self._running[trial], 0.0))
        return trial.suspect.job.runs_in_parallel and time.monotonic() - trial.began_s > patience_s

    def _queue_again(self, trial: _Trial, data: bytes) -> None:
        trial.data = data
        trial.turn = next(self._turns)
        trial.stage = max(trial.stage, _Stage.FURTHER)
        self._waiting.append(trial)

    def _queue_with_values(self, trial: _Trial) -> None:
        """Repeat an attempt with the worker's values, which all further attempts get too."""
        data = attached(trial.suspect.data, trial.suspect.values)
        trial.suspect = dataclasses.replace(trial.suspect, data=data, values=None)
        self._queue_again(trial, data)

    def _handle_outcome(self, trial: _Trial, outcome: ReplayOutcome) -> Iterator[Verdict]:
        """Handle the outcome of one replay: yield the verdict, or queue the next attempt."""
        trial.tries += 1
        suspect = trial.suspect
        may_go_on = outcome.refused is None and not suspect.is_spare()
        may_go_on &= suspect.replays == 1 or self._has_patience(trial)
        if outcome.failure is not None and outcome.fingerprint is not None:
            trial.failed += 1
            if outcome.smaller:
                suspect = trial.suspect = dataclasses.replace(suspect, data=outcome.smaller)
            trial.last = Verdict(
                suspect, outcome.failure, outcome.fingerprint, trial.failed, trial.tries
            )
            if self._is_to_fail_again(trial, trial.last):
                self._queue_again(trial, suspect.data)
            else:
                yield trial.last
                yield from self._begin_shrinking(trial, trial.last)
        elif trial.last is not None:  # it has both failed and passed, and so is flaky
            trial.last = dataclasses.replace(trial.last, tries=trial.tries)
            if may_go_on and self._is_to_fail_again(trial, trial.last):
                self._queue_again(trial, suspect.data)
            else:
                yield trial.last
        elif outcome.is_blocked and not suspect.regression:
            self._dismiss(suspect)
        elif may_go_on and trial.tries < suspect.most_tries:
            self._queue_again(trial, suspect.data)
        elif may_go_on and suspect.may_be_left_behind:
            # It passes by itself, so try it after the inputs that preceded it in its worker.
            trial.search = preceding_inputs.sufficient(
                suspect.earlier(),
                suspect.data,
                repeats=SURE - 1 if self._deterministic else preceding_inputs.SURE,
                of_server=bool(suspect.failure.server),
                writes=suspect.writes(),
            )
            yield from self._continue_search(trial, None)
        else:
            # A replay that could not start is no evidence that the input passes.
            tries = trial.tries if outcome.refused is None else trial.tries - 1
            if suspect.stored and outcome.refused is not None:
                tries = 0  # too few replays have passed to count as a fix
            yield dataclasses.replace(_not_reproduced(suspect, tries), outcome=outcome)

    def _begin_shrinking(self, trial: _Trial, verdict: Verdict) -> Iterator[Verdict]:
        """Queue the first smaller form of a new, confirmed input that ends its process."""
        suspect = verdict.suspect
        key = (suspect.job.selected.name, verdict.fingerprint, bool(doubts.of(suspect.data)))
        if suspect.regression or verdict.failed < verdict.tries or key in self._shrunk:
            return
        if shrink := fatal_inputs.shrinker_for(suspect.job, verdict.failure):
            self._shrunk.add(key)
            trial.suspect = dataclasses.replace(suspect, fingerprint=verdict.fingerprint)
            trial.stage = _Stage.SHORTENING
            trial.search = fatal_inputs.shrunk(suspect.data, shrink, verdict.failure.kind)
            yield from self._continue_search(trial, None)

    def _charge(self, job: Job, activity: Activity, spent_s: float) -> None:
        """Account for the time of a replay. Only the jobs of a run have accounts."""

    def _dismiss(self, suspect: Suspect) -> None:
        """Handle a failure that the sandbox caused. It gets no verdict, because it is no crash."""

    def _has_patience(self, trial: _Trial) -> bool:
        """Return whether a trial may go on looking for a failure that happens by chance."""
        limit_s = RARE_IN_GATE_S if self._deterministic else RARE_S
        return trial.spent_s < limit_s and not trial.suspect.is_spare()

    def _is_to_fail_again(self, trial: _Trial, last: Verdict) -> bool:
        """Return whether the input must fail once more, to confirm it or to measure its rate."""
        if last.failed >= sure_tries(last.suspect.job, last.failure):
            return False
        if last.failed < last.tries:  # the rate decides how often other code has to pass
            return self._has_patience(trial) and last.tries < chance.MOST_REPLAYS
        if last.suspect.regression and last.suspect.is_spare():  # it only adds a witness
            return False
        return self._deterministic or last.suspect.replays > 1

    def _continue_search(self, trial: _Trial, outcome: ReplayOutcome | None) -> Iterator[Verdict]:
        """Continue the search for earlier inputs, and yield any verdict when it ends."""
        search = trial.search
        assert search is not None, "the search for earlier inputs must have started"
        same = outcome is not None and _is_same(trial.suspect, outcome)
        if same and outcome is not None and outcome.failure is not None:
            sequence = dataclasses.replace(trial.suspect, data=trial.data)
            trial.last = Verdict(sequence, outcome.failure, outcome.fingerprint or "", 1, 1)
        try:
            self._queue_again(trial, next(search) if outcome is None else search.send(same))
        except StopIteration as end:
            yield from self._end_search(trial, trial.last if end.value is not None else None)

    def _end_search(self, trial: _Trial, found: Verdict | None) -> Iterator[Verdict]:
        """Yield the result of a search, and begin to shorten a sequence that it has confirmed."""
        if trial.stage is _Stage.SHORTENING:
            if found is not None:
                yield dataclasses.replace(found, is_shortened=True)
            return
        if found is None:
            yield _not_reproduced(trial.suspect, trial.tries)
            return
        yield found
        trial.stage = _Stage.SHORTENING
        trial.search = preceding_inputs.shortened(
            found.suspect.data, of_server=bool(found.failure.server)
        )
        yield from self._continue_search(trial, None)

    def abandon(self) -> list[Verdict]:
        """Abort all replays, and return what is known about their inputs."""
        verdicts = []
        for trial in sorted(self._open_trials, key=lambda trial: (not trial.search, trial.stage)):
            if trial.stage is _Stage.SHORTENING and trial.last is not None:
                verdict = dataclasses.replace(trial.last, is_shortened=True, is_cut_short=True)
            elif trial.last is not None and trial.search is None:
                verdict = trial.last
            else:
                verdict = _not_reproduced(trial.suspect, trial.tries if trial.search else 0)
            verdicts.append(verdict)
        for replayer in self._replayers.values():
            replayer.close()
        self._replayers.clear()
        self._running.clear()
        self._waiting.clear()
        return self._ranks.finish(verdicts)

    def _start(self, trial: _Trial) -> None:
        replayer = self._running[trial] = self._free_replayer(trial.suspect.job)
        trial.submitted_s = trial.began_s = time.monotonic()
        replayer.submit(trial.data)

    def _free_replayer(self, job: Job) -> Replayer:
        """Return an idle replayer for the job.

        Checks share replayers as they share fork servers.
        """
        for number in range(self._at_once + MOST_SLOW):
            key = (subject_of(job), job.selected.name if self._deterministic else "", number)
            if key not in self._replayers:
                folder = self._folder / f"replayer-{len(self._replayers)}"
                self._replayers[key] = replayer_for(job, folder, deterministic=self._deterministic)
            if not self._replayers[key].busy:
                self._replayers[key].turn_to(job)
                return self._replayers[key]
        raise AssertionError("more trials at once than replayers")  # `_has_room` bounds both


def _had_other_values(suspect: Suspect, outcome: ReplayOutcome) -> bool:
    """Return whether a replay has missed a failure because its choices gave other values."""
    if suspect.values is None or outcome.fingerprint == suspect.fingerprint:
        return False
    return outcome.refused is None and replay_meaning.has_changed(suspect.values, outcome)


def _is_same(suspect: Suspect, outcome: ReplayOutcome) -> bool:
    """Return whether a replay shows the suspect's failure.

    The last line of a server that dies late may be about a later input, so it may differ.
    """
    seen = suspect.failure
    found = outcome.failure
    if found is not None and found.server and found.tool and not (seen.frames or found.frames):
        return (seen.server, seen.type) == (found.server, found.type)
    return outcome.fingerprint == suspect.fingerprint


def _without_replay(suspect: Suspect) -> Verdict:
    """Return the verdict for a crash that is not replayed: the original failure confirms it."""
    return Verdict(suspect, suspect.failure, suspect.fingerprint, 1, 1)


def _not_reproduced(suspect: Suspect, tries: int) -> Verdict:
    return Verdict(suspect, suspect.failure, suspect.fingerprint, 0, tries)


def sure_tries(job: Job, failure: Failure) -> int:
    """Return the number of attempts that confirm a failure in a deterministic run."""
    if failure.kind == "hang" and job.selected.check.timeout_s >= LONG_LIMIT_S:
        return 1
    return SURE_HANG if failure.kind in ("hang", "memory") else SURE
