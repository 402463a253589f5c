"""Tries suspects again in clean processes, a few at a time: confirmed, another crash, or flaky."""

from __future__ import annotations

import collections
import dataclasses
import pathlib
import time
from collections.abc import Callable, Generator, Hashable, Iterator, Sequence

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.fork_servers import subject_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Outcome, Replayer
from fuzzfarm.harness.jobs.replayers import replayer_for
from fuzzfarm.harness.runs import preceding_inputs

_LEFT_BEHIND = ("exception", "oracle", "death")
"""Kinds of failures that earlier inputs may be needed for; others are near their limits."""
TRIES = 3
"""A suspect that does not fail is tried so often before it is called flaky."""
SURE = 5
"""Failures, of as many tries, that confirm a suspect where luck must not decide."""
SURE_HANG = 3
"""Failures, of as many tries, that confirm a hang there: each takes its whole time limit."""


@dataclasses.dataclass(frozen=True, slots=True)
class Suspect:
    """A sighting that has not been tried yet."""

    job: Job
    fingerprint: str
    failure: Failure
    data: bytes
    regression: str = ""
    """Crash id of a kept input, which nobody saw failing in this run yet."""
    stored: bool = False
    """The crash is in the home: that its input passes is a fact about it."""
    earlier: Callable[[], Sequence[bytes]] = tuple
    """Finds inputs that ran before it in the same process."""
    is_needed: Callable[[], bool] = lambda: True
    """Whether it is still worth a trial when its turn comes."""

    @property
    def most_tries(self) -> int:
        """Number of tries after which it is flaky if none failed; 0: it counts as it is."""
        if self.regression:
            return 1
        return self.job.selected.check.reproduction_attempts(TRIES)

    @property
    def may_be_left_behind(self) -> bool:
        """Whether earlier inputs may be needed for it; scenarios of a suite take minutes each."""
        engine = self.job.usual_engine
        replays_sequences = engine.forking is not None and not engine.capabilities.is_finite
        return self.failure.kind in _LEFT_BEHIND and replays_sequences


@dataclasses.dataclass(frozen=True, slots=True)
class Verdict:
    """What clean processes made of a suspect.

    `failure` and `fingerprint` are what the clean process showed, or the suspect's own when it
    showed nothing; the suspect's `data` has what it needs before it. `failed` of `tries` executions
    failed; `same`: with the suspect's fingerprint.
    """

    suspect: Suspect
    failure: Failure
    fingerprint: str
    failed: int
    tries: int

    @property
    def same(self) -> bool:
        """Whether it failed again, and the same way."""
        return self.failed > 0 and self.fingerprint == self.suspect.fingerprint

    @property
    def state(self) -> str:
        """`confirmed` when every try failed, else `flaky`; `unconfirmed` when none took place."""
        if self.tries == 0:
            return "unconfirmed"
        return "confirmed" if self.failed == self.tries else "flaky"


@dataclasses.dataclass(slots=True)
class _Trial:
    suspect: Suspect
    replayer: Replayer
    tries: int
    search: Generator[bytes, bool, bytes | None] | None = None
    """Looks for earlier inputs that it needs, once it passed alone."""
    failed: int = 0
    """How often it failed."""
    last: Verdict | None = None
    """What it would come to after the last failure."""
    shown: Failure | None = None
    """Failure that the suspect showed behind earlier inputs; None: none yet."""


class Trials:
    """A queue of suspects and the few clean processes that are trying some of them."""

    def __init__(self, folder: pathlib.Path, at_once: int, *, steady: bool = False) -> None:
        """`steady`: a suspect is confirmed only when it fails each of `SURE` times, or of
        `SURE_HANG` where each takes long; nothing is judged by a clock."""
        self._steady = steady
        self._folder = folder
        self._at_once = at_once
        self._waiting: collections.deque[Suspect] = collections.deque()
        self._later: collections.deque[Suspect] = collections.deque()
        self._running: list[_Trial] = []
        self._replayers: dict[Hashable, Replayer] = {}

    def add(self, suspect: Suspect, *, can_wait: bool = False) -> None:
        """Put a suspect at the end of the queue. One that `can_wait`, as a smaller input of a known
        crash, lets all others go first."""
        (self._later if can_wait else self._waiting).append(suspect)

    def expect(self, job: Job) -> None:
        """Have the job's subject imported now, so that its first suspect need not wait for that."""
        self._free_replayer(job).prepare()

    @property
    def pending(self) -> int:
        """Suspects without a verdict."""
        return len(self._waiting) + len(self._later) + len(self._running)

    @property
    def running(self) -> int:
        """Clean processes at work now."""
        return len(self._running)

    @property
    def fds(self) -> list[int]:
        """Descriptors to wait on."""
        return [fd for trial in self._running for fd in trial.replayer.fds]

    def poll(self) -> list[Verdict]:
        """Verdicts that are in; starts what can be started. Never blocks."""
        verdicts: list[Verdict] = []
        for trial in list(self._running):
            outcome = trial.replayer.poll()
            if outcome is None:
                continue
            if trial.search is not None:
                verdicts += self._look_back(trial, outcome)
                continue
            verdicts += self._heard(trial, outcome)
        # A verdict may make waiting suspects needless, so it is judged before they begin.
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

    def _heard(self, trial: _Trial, outcome: Outcome) -> Iterator[Verdict]:
        """Take what a clean process showed: the verdict, or the next try."""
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
        elif trial.tries < trial.suspect.most_tries and outcome.refused is None:
            self._running.append(self._start(trial.suspect, trial.tries + 1))
        elif outcome.refused is None and trial.suspect.may_be_left_behind:
            trial.search = preceding_inputs.shortest(trial.suspect.earlier(), trial.suspect.data)
            self._running.append(trial)
            yield from self._look_back(trial, None)
        else:
            tries = trial.tries if outcome.refused is None else trial.tries - 1
            yield _not_again(trial.suspect, tries)

    def _is_to_fail_again(self, last: Verdict) -> bool:
        """Whether one more failure is needed to be sure."""
        enough = SURE_HANG if last.failure.kind == "hang" else SURE
        return self._steady and last.failed == last.tries < enough

    def _look_back(self, trial: _Trial, outcome: Outcome | None) -> Iterator[Verdict]:
        """Go on looking for earlier inputs; the verdict at the end."""
        suspect, search = trial.suspect, trial.search
        assert search is not None, "only such a trial looks back"
        same = outcome is not None and outcome.fingerprint == suspect.fingerprint
        if outcome is not None and same:
            trial.shown = outcome.failure
        try:
            trial.replayer.submit(next(search) if outcome is None else search.send(same))
        except StopIteration as end:
            self._running.remove(trial)
            if end.value is None or trial.shown is None:
                yield _not_again(suspect, trial.tries)
            else:
                row = dataclasses.replace(suspect, data=end.value)
                yield Verdict(row, trial.shown, suspect.fingerprint, 1, 1)

    def finish(self, deadline_s: float) -> list[Verdict]:
        """Verdicts until then (monotonic seconds); what has none by then is unconfirmed."""
        verdicts: list[Verdict] = []
        while self.pending and time.monotonic() < deadline_s:
            verdicts += self.poll()
            time.sleep(0.005)
        return verdicts + self.abandon()

    def abandon(self) -> list[Verdict]:
        """End all trials at once; their suspects are unconfirmed."""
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
        """A replayer for the job. Checks share one as their workers share a prepared process."""
        for number in range(self._at_once):
            key = (subject_of(job), job.selected.name if self._steady else "", number)
            if key not in self._replayers:
                folder = self._folder / f"replayer-{len(self._replayers)}"
                self._replayers[key] = replayer_for(job, folder, steady=self._steady)
            if not self._replayers[key].busy:
                self._replayers[key].turn_to(job)
                return self._replayers[key]
        raise AssertionError("more trials at once than replayers")  # at_once bounds both


def _as_it_is(suspect: Suspect) -> Verdict:
    """The verdict on what is not tried again: the run itself was the trial."""
    return Verdict(suspect, suspect.failure, suspect.fingerprint, 1, 1)


def _not_again(suspect: Suspect, tries: int) -> Verdict:
    return Verdict(suspect, suspect.failure, suspect.fingerprint, 0, tries)
