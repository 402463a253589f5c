"""Replays failing inputs in clean processes, a few at a time, to confirm their crashes."""

from __future__ import annotations

import collections
import dataclasses
import pathlib
from collections.abc import Callable, Generator, Hashable, Iterator, Sequence

from fuzzfarm.harness.confirmation import preceding_inputs
from fuzzfarm.harness.engines.interface import PASSES_FOR_A_FIX
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.fork_servers import subject_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Outcome, Replayer
from fuzzfarm.harness.jobs.replayers import replayer_for

_STATE_DEPENDENT = ("exception", "oracle", "death")
"""The kinds of failures that may depend on earlier inputs. The others depend on a limit."""
TRIES = 3
"""The number of attempts without a failure after which a crash is reported as flaky."""
SURE = 5
"""The number of attempts that must all fail to confirm a crash in a deterministic run."""
SURE_HANG = 3
"""The lower number of attempts for a hang, each of which takes the whole time limit."""
MANY = 3
"""The number of waiting replays above which it pays to import a subject in more processes."""


@dataclasses.dataclass(frozen=True, slots=True)
class Suspect:
    """An unconfirmed crash: an input that has not been replayed in a clean process yet."""

    job: Job
    fingerprint: str
    failure: Failure
    data: bytes
    regression: str = ""
    """The crash ID, if this is the input of an earlier crash that has not failed in this run."""
    stored: bool = False
    """Whether the crash is in the state directory, where a passing replay is recorded too."""
    earlier: Callable[[], Sequence[bytes]] = tuple
    """A function that returns the inputs that ran earlier in the same process."""
    is_needed: Callable[[], bool] = lambda: True
    """A function that returns whether the replay is still needed when it is about to start."""
    can_wait: bool = False
    """Whether it runs after all others, which suits a smaller input of a known crash."""

    @property
    def most_tries(self) -> int:
        """The number of passing attempts after which the crash is flaky; 0 skips reproduction."""
        if self.regression:
            is_random = self.job.usual_engine.capabilities.repeats_trials
            return PASSES_FOR_A_FIX if is_random and self.stored else 1
        return self.job.selected.check.reproduction_attempts(TRIES)

    @property
    def may_be_left_behind(self) -> bool:
        """Whether to search for earlier inputs that the failure depends on.

        Suites are excluded, because their scenarios take minutes each.
        """
        engine = self.job.usual_engine
        replays_sequences = engine.is_python and not engine.capabilities.is_finite
        return self.failure.kind in _STATE_DEPENDENT and replays_sequences


@dataclasses.dataclass(frozen=True, slots=True)
class Verdict:
    """The result of replaying an unconfirmed crash in clean processes.

    `failure` and `fingerprint` come from the clean process, or from the suspect if no replay
    failed. The suspect's `data` includes any inputs that must run first. `failed` out of `tries`
    executions failed.
    """

    suspect: Suspect
    failure: Failure
    fingerprint: str
    failed: int
    tries: int
    outcome: Outcome | None = None
    """The outcome of the last replay if none failed, or None if the replays did not finish."""

    @property
    def same(self) -> bool:
        """Whether a replay failed with the same fingerprint as the original failure."""
        return self.failed > 0 and self.fingerprint == self.suspect.fingerprint

    @property
    def state(self) -> str:
        """`confirmed` if all attempts failed, `unconfirmed` if there were none, or else `flaky`."""
        if self.tries == 0:
            return "unconfirmed"
        return "confirmed" if self.failed == self.tries else "flaky"


@dataclasses.dataclass(slots=True)
class _Trial:
    suspect: Suspect
    replayer: Replayer
    tries: int
    search: Generator[bytes, bool, bytes | None] | None = None
    """The search for required earlier inputs, which starts once the input has passed on its own."""
    failed: int = 0
    """The number of attempts that failed."""
    last: Verdict | None = None
    """The provisional verdict after the latest failure."""
    shown: Outcome | None = None
    """The outcome that the input showed after earlier inputs, or None if it has not failed yet."""


class Trials:
    """A queue of unconfirmed crashes, and the clean processes that are replaying some of them."""

    def __init__(self, folder: pathlib.Path, at_once: int, *, deterministic: bool = False) -> None:
        """Create a queue that runs up to `at_once` replays at a time.

        With `deterministic`, a crash is confirmed only if it fails `SURE` times in a row (a hang:
        `SURE_HANG` times), and only hang detection depends on a clock.
        """
        self._deterministic = deterministic
        self._folder = folder
        self._at_once = at_once
        self._waiting: collections.deque[Suspect] = collections.deque()
        self._later: collections.deque[Suspect] = collections.deque()
        self._running: list[_Trial] = []
        self._replayers: dict[Hashable, Replayer] = {}

    def add(self, suspect: Suspect) -> None:
        """Append an unconfirmed crash to the queue."""
        (self._later if suspect.can_wait else self._waiting).append(suspect)

    def hurry(self, at_once: int) -> None:
        """Replay new failures before earlier crashes, in up to `at_once` processes."""
        self._at_once = max(self._at_once, at_once if len(self._waiting) > MANY else 0)
        self._waiting = collections.deque(sorted(self._waiting, key=lambda it: it.stored))

    def expect(self, job: Job) -> None:
        """Import the job's subject now, so that its first replay does not have to wait for that."""
        self._free_replayer(job).prepare()

    @property
    def pending(self) -> int:
        """The number of unconfirmed crashes that have no verdict yet."""
        return len(self._waiting) + len(self._later) + len(self._running)

    @property
    def urgent(self) -> int:
        """The number of pending inputs without those that can wait, which no result depends on."""
        return len(self._waiting) + sum(not trial.suspect.can_wait for trial in self._running)

    @property
    def running(self) -> int:
        """The number of clean processes that are running."""
        return len(self._running)

    @property
    def fds(self) -> list[int]:
        """Descriptors to wait on."""
        return [fd for trial in self._running for fd in trial.replayer.fds]

    def poll(self) -> list[Verdict]:
        """Return the finished verdicts and start waiting replays, without blocking."""
        verdicts: list[Verdict] = []
        for trial in list(self._running):
            outcome = trial.replayer.poll()
            if outcome is None:
                continue
            if trial.search is not None:
                verdicts += self._continue_search(trial, outcome)
                continue
            verdicts += self._handle_outcome(trial, outcome)
        # A leak verdict may make low-priority replays unnecessary, so return it before they start.
        while (self._waiting or self._later) and len(self._running) < self._at_once:
            if not self._waiting and any(it.failure.kind == "leak" for it in verdicts):
                break
            suspect = (self._waiting or self._later).popleft()
            if not suspect.is_needed():
                continue
            if suspect.most_tries:
                self._running.append(self._start(suspect, 1))
            else:
                verdicts.append(_as_it_is(suspect))
        return verdicts

    def _handle_outcome(self, trial: _Trial, outcome: Outcome) -> Iterator[Verdict]:
        """Handle the outcome of one replay: yield the verdict, or start the next attempt."""
        self._running.remove(trial)
        if outcome.failure is not None and outcome.fingerprint is not None:
            trial.failed += 1
            if outcome.smaller:
                trial.suspect = dataclasses.replace(trial.suspect, data=outcome.smaller)
            trial.last = Verdict(
                *(trial.suspect, outcome.failure, outcome.fingerprint),
                *(trial.failed, trial.tries),
            )
            if self._is_to_fail_again(trial.last):
                trial.tries += 1
                trial.replayer.submit(trial.suspect.data)
                self._running.append(trial)
            else:
                yield trial.last
        elif trial.last is not None:
            yield dataclasses.replace(trial.last, tries=trial.tries)
        elif outcome.is_blocked and not trial.suspect.regression:
            self._dismiss(trial.suspect)
        elif trial.tries < trial.suspect.most_tries and outcome.refused is None:
            self._running.append(self._start(trial.suspect, trial.tries + 1))
        elif outcome.refused is None and trial.suspect.may_be_left_behind:
            is_server = trial.suspect.failure.server
            search = preceding_inputs.culprit if is_server else preceding_inputs.shortest
            trial.search = search(trial.suspect.earlier(), trial.suspect.data)
            self._running.append(trial)
            yield from self._continue_search(trial, None)
        else:
            tries = trial.tries if outcome.refused is None else trial.tries - 1
            if trial.suspect.stored and outcome.refused is not None:
                tries = 0  # too few replays have passed to count as a fix
            yield dataclasses.replace(_not_again(trial.suspect, tries), outcome=outcome)

    def _dismiss(self, suspect: Suspect) -> None:
        """Handle a failure that the sandbox caused. It gets no verdict, because it is no crash."""

    def _is_to_fail_again(self, last: Verdict) -> bool:
        """Return whether the input must fail once more to be confirmed."""
        enough = SURE_HANG if last.failure.kind == "hang" else SURE
        return self._deterministic and last.failed == last.tries < enough

    def _continue_search(self, trial: _Trial, outcome: Outcome | None) -> Iterator[Verdict]:
        """Continue the search for earlier inputs, and yield the verdict when it ends."""
        suspect, search = trial.suspect, trial.search
        assert search is not None, "the search for earlier inputs must have started"
        same = outcome is not None and _is_same(suspect, outcome)
        if outcome is not None and same:
            trial.shown = outcome
        try:
            trial.replayer.submit(next(search) if outcome is None else search.send(same))
        except StopIteration as end:
            self._running.remove(trial)
            if end.value is None or trial.shown is None or trial.shown.failure is None:
                yield _not_again(suspect, trial.tries)
            else:
                sequence = dataclasses.replace(suspect, data=end.value)
                yield Verdict(sequence, trial.shown.failure, trial.shown.fingerprint or "", 1, 1)

    def abandon(self) -> list[Verdict]:
        """Abort all replays, and return verdicts for the crashes that were not confirmed."""
        passed = [trial for trial in self._running if trial.search is not None]
        tried = [_not_again(trial.suspect, trial.tries) for trial in passed]
        rest = [trial.suspect for trial in self._running if trial.search is None]
        rest += (*self._waiting, *self._later)
        for replayer in self._replayers.values():
            replayer.close()
        self._replayers.clear()
        self._running.clear()
        self._waiting.clear()
        self._later.clear()
        return tried + [_not_again(suspect, 0) for suspect in rest]

    def _start(self, suspect: Suspect, tries: int) -> _Trial:
        replayer = self._free_replayer(suspect.job)
        replayer.submit(suspect.data)
        return _Trial(suspect, replayer, tries)

    def _free_replayer(self, job: Job) -> Replayer:
        """Return an idle replayer for the job.

        Checks share replayers as they share fork servers.
        """
        for number in range(self._at_once):
            key = (subject_of(job), job.selected.name if self._deterministic else "", number)
            if key not in self._replayers:
                folder = self._folder / f"replayer-{len(self._replayers)}"
                self._replayers[key] = replayer_for(job, folder, deterministic=self._deterministic)
            if not self._replayers[key].busy:
                self._replayers[key].turn_to(job)
                return self._replayers[key]
        raise AssertionError("more trials at once than replayers")  # at_once bounds both


def _is_same(suspect: Suspect, outcome: Outcome) -> bool:
    """Return whether a replay shows the suspect's failure.

    The last line of a server that dies late may be about a later input, so it may differ.
    """
    seen, found = suspect.failure, outcome.failure
    if found is not None and found.server and found.tool and not (seen.frames or found.frames):
        return (seen.server, seen.type) == (found.server, found.type)
    return outcome.fingerprint == suspect.fingerprint


def _as_it_is(suspect: Suspect) -> Verdict:
    """Return the verdict for a crash that is not replayed: the original failure confirms it."""
    return Verdict(suspect, suspect.failure, suspect.fingerprint, 1, 1)


def _not_again(suspect: Suspect, tries: int) -> Verdict:
    return Verdict(suspect, suspect.failure, suspect.fingerprint, 0, tries)
