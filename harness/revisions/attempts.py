"""Replays a crash's input in the environment of one version and gives that version a verdict."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
from collections.abc import Generator, Sequence

from fuzzfarm.harness.crashes import chance, stored_contracts
from fuzzfarm.harness.crashes.crash import SPLIT, Crash, exact_fingerprint
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import crash_id, title
from fuzzfarm.harness.failures.masked import masked
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.jobs.plan import Job, with_instrumented_builds
from fuzzfarm.harness.jobs.replay import Replayer, ReplayOutcome
from fuzzfarm.harness.jobs.replay_cases import replaying
from fuzzfarm.harness.jobs.replay_meaning import change_in
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.masking import mask

CONTROLS = 3
"""The number of seeds that are run to distinguish a version with another bug from a version that is
incompatible with the target.
"""
MAX_TRIES = 10
"""The number of replays for a crash that no replay has shown."""


class VersionVerdict(enum.StrEnum):
    """The result of trying a version: the bug is absent, present, or the version is untestable."""

    GOOD = "good"
    BAD = "bad"
    SKIP = "skip"


class OutOfTime(Exception):
    """The time limit expired before a version could be tested."""


@dataclasses.dataclass(frozen=True, slots=True)
class VersionAttempt:
    """The verdict on one version; `note` holds the reason for a skip, or another remark."""

    verdict: VersionVerdict
    note: str = ""
    failure: Failure | None = None
    """The failure of the input in this version, if it was replayed and failed."""
    is_exact: bool = False
    """Whether that failure has the fingerprint of the crash."""
    is_accepted: bool = False
    """Whether the version ran the whole input, and neither failed nor rejected it."""
    is_unfit: bool = False
    """Whether the version runs, but not with this input, as when it lacks a called function."""


def attempt(
    home: Home, crash: Crash, selected: Selected, environment: Environment
) -> VersionAttempt:
    """Run the crash's input in `environment` and return the verdict.

    A version is bad if it fails with the same fingerprint, or with the same error at another source
    location. Any other failure is a different crash, unless seeds fail in that way too. In that
    case the version is incompatible with the target and is skipped.
    """
    (found,) = attempts(home, [crash], selected, environment)
    return found


def attempts(
    home: Home,
    crashes: Sequence[Crash],
    selected: Selected,
    environment: Environment,
    *,
    deterministic: bool = False,
) -> Generator[VersionAttempt]:
    """Yield the verdict of `attempt` for each example of one crash."""
    try:
        job = job_for(home, crashes[0], selected, environment)
        with replaying(home, job, deterministic=deterministic) as replays:
            for crash in crashes:
                yield _verdict_of(crash, job, replays)
    except FarmError as error:  # for example, the adapter imports a module that this version lacks
        yield _skipped(error)


def job_for(home: Home, crash: Crash, selected: Selected, environment: Environment) -> Job:
    """Return the job that runs a crash in one version. Raise FarmError if a build fails."""
    learned = stored_contracts.at_stake(stored_contracts.of_crash(crash))
    job = Job(selected, environment, crash.example.requirements, home=home.root, learned=learned)
    job = dataclasses.replace(job, explains="none")  # only the verdict is shown
    if environment.builds:  # a git revision brings its own
        return job
    return with_instrumented_builds(job, release=environment.version)


def _skipped(error: FarmError) -> VersionAttempt:
    return VersionAttempt(VersionVerdict.SKIP, mask(str(error)).partition("; see ")[0])


def tries_of(failed: int, tries: int) -> int:
    """Return how many replays are needed to see a crash that failed in `failed` of `tries`."""
    return MAX_TRIES if tries and not failed else chance.replays_to_rule_out(failed, tries)


def _verdict_of(crash: Crash, job: Job, replays: Replayer) -> VersionAttempt:
    other: ReplayOutcome | None = None
    is_accepted = False
    for _ in range(tries_of(crash.example.failed, crash.example.tries)):
        outcome = replays.attempt(crash.data)
        if outcome.refused is not None:
            skipped = _skipped(replays.error_of(outcome))
            return dataclasses.replace(skipped, is_unfit=not outcome.is_unloadable)
        if change := change_in(outcome):
            return VersionAttempt(VersionVerdict.SKIP, change)
        if outcome.failure is None:
            is_accepted = not outcome.caveats
            continue
        if _is_known(crash, outcome):
            return VersionAttempt(VersionVerdict.BAD, failure=outcome.failure, is_exact=True)
        other = outcome
    if other is None or other.failure is None:
        return VersionAttempt(VersionVerdict.GOOD, is_accepted=is_accepted)
    failure = masked(other.failure, crash.scope)
    summary = title(failure, job.selected.subject.instrument)
    with contextlib.suppress(FarmError):  # Go rejects the empty input that stands in for seeds
        if any(replays.run(seed).fingerprint == other.fingerprint for seed in _seeds(job)):
            note = f"incompatible with the target, because seeds fail too: {summary}"
            return VersionAttempt(VersionVerdict.SKIP, note, failure)
    if _is_alike(crash.example.failure, failure):
        return VersionAttempt(
            VersionVerdict.BAD, f"fails at another source location: {summary}", failure
        )
    return VersionAttempt(VersionVerdict.GOOD, f"fails with a different crash: {summary}", failure)


def _is_known(crash: Crash, outcome: ReplayOutcome) -> bool:
    line = outcome.fingerprint or ""
    if line == exact_fingerprint(crash).partition(SPLIT)[0]:
        return True
    return crash_id(crash.target, crash.package, line) in (crash.id, *crash.aliases)


def _is_alike(one: Failure, other: Failure) -> bool:
    """Return whether two failures have the same kind, exception type and violation key.

    Such failures may differ only because a function was renamed.
    """

    def root(failure: Failure) -> tuple[str, str]:
        last = failure.chain[-1] if failure.chain else failure
        return last.type, last.about

    return one.kind == other.kind and root(one) == root(other)


def _seeds(job: Job) -> list[bytes]:
    """Return the target's smallest seeds, or one empty input if it has no seeds."""
    try:
        paths = [path for it in job.seed_folders for path in it.iterdir() if path.is_file()]
    except OSError:
        return [b""]
    sized = sorted((path.stat().st_size, path.name, path) for path in paths)
    return [path.read_bytes() for _, _, path in sized[:CONTROLS]] or [b""]
