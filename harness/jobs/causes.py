"""Gives each bug that fails one assertion a crash of its own.

The first bug has the assertion's ID. Each further one has the same fingerprint, and its suspected
line as the owner in its ID. That line depends on the passing inputs, so later inputs find their
crash by a comparison with the stored examples (see `workers.analysis.causes`).
"""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import pathlib
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash, exact_fingerprint
from fuzzfarm.harness.crashes.examples import with_witnesses
from fuzzfarm.harness.failures.assertions import checking_frames
from fuzzfarm.harness.failures.case_report import Cause
from fuzzfarm.harness.jobs import replay_cases, single_task
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer
from fuzzfarm.harness.jobs.witness_replays import FailedInput
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol import causes as protocol
from fuzzfarm.harness.workers.protocol.causes import CausesRequest, FoundCause
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

MOST_CRASHES: Final = 8
"""The number of crashes of one assertion. The inputs of further causes join the first one."""
LIMIT_S: Final = deadlines.scaled(30.0)
"""The wall-clock seconds after which no further input of an assertion is examined."""
MOST_SAMPLES: Final = 30
LARGEST_BYTES: Final = 1 << 16
_PYTHON: Final = "fuzzfarm.harness.workers.analysis.causes"


class Bug(NamedTuple):
    """The inputs that have one cause."""

    inputs: list[bytes]
    crash: Crash | None = None
    """The stored crash, or None for a new one."""
    owner: str = ""
    example: FailedInput | None = None
    """A small input with its suspects, which a clean process has confirmed, for a new crash."""


def crashes_like(home: Home, failed: FailedInput) -> list[Crash]:
    """Return the stored crashes with the fingerprint of a failure, the oldest first."""
    job = failed.job
    stored = (crash for crash in store.crashes(home) if isinstance(crash, Crash))
    alike = [
        crash
        for crash in stored
        if (crash.target, crash.package) == (job.selected.found.name, job.package)
        and exact_fingerprint(crash) == failed.fingerprint
    ]
    return sorted(alike, key=lambda crash: (bool(crash.example.owner), crash.first_s))


def bugs_of(home: Home, failed: FailedInput, inputs: Iterable[bytes]) -> list[Bug]:
    """Sort some inputs that fail the assertion of `failed`, and store the known crashes' suspects.

    The first bug takes the inputs that cannot be examined, so none is left out.
    """
    known = crashes_like(home, failed)
    bugs = [Bug([], crash, crash.example.owner) for crash in known]
    examples = [crash.data for crash in known]
    wanted = [*dict.fromkeys(inputs)]
    listed = [*examples, *(it for it in wanted if it not in examples and len(it) <= LARGEST_BYTES)]
    with replay_cases.replaying(home, failed.job) as replayer:
        for at, found in enumerate(_analysed(home, failed, known, listed)):
            members = [listed[member] for member in found.members if listed[member] in wanted]
            if at < len(known):
                bugs[at].inputs.extend(members)
                _keep_suspects(home, known[at], found, failed, replayer)
            elif len(bugs) < MOST_CRASHES:
                owner = _owner(found.suspects, [bug.owner for bug in bugs])
                if example := _confirmed(failed, (found.reduced, *members), found, replayer):
                    bugs.append(Bug(members, None, owner, example._replace(owner=owner)))
    bugs = bugs or [Bug([])]
    for data in wanted:
        if not any(data in bug.inputs for bug in bugs):
            own = (bug for bug in bugs if bug.crash and bug.crash.data == data)
            next(own, bugs[0]).inputs.append(data)
    return bugs


def _analysed(
    home: Home, failed: FailedInput, known: Sequence[Crash], inputs: Sequence[bytes]
) -> list[FoundCause]:
    """Return the causes that the job's tracer finds, or none if it cannot run."""
    job = failed.job
    described = job.selected.subject.described
    if described and CommonSettings.of(described.settings).has_mutator:
        return []  # the harness may rightly fail on variants that its own mutator would not make
    frames = checking_frames(failed.failure)
    # Without a tracer, the bugs of an assertion stay one crash, which still fails the run.
    with contextlib.suppress(FarmError), temporary_folder("causes-", home.runs) as folder:
        tracer = job.usual_engine.tracer
        selected, task = tracer(job.selected, home.root) if tracer else (job.selected, [_PYTHON])
        request = CausesRequest(
            failed.fingerprint,
            inputs,
            [crash.example.failure.cause for crash in known],
            [frame.file.rpartition("/")[2] for frame in frames],
            [frame.function for frame in frames],
            time.monotonic() + LIMIT_S,
        )
        protocol.write_request(folder, request)
        limit_s = 2 * LIMIT_S + job.selected.check.timeout_s
        traced = dataclasses.replace(job, selected=selected)
        answer = single_task.run(traced, task, _samples(home, job, folder), folder, limit_s)
        return protocol.from_answer(answer) if answer else []
    return []


def _samples(home: Home, job: Job, folder: pathlib.Path) -> list[pathlib.Path]:
    """Copy some seeds and corpus inputs, which a run may prune meanwhile, and return the files."""
    folders = (*job.seed_folders, home.corpus(job.selected.found.name, job.corpus))
    listed = itertools.zip_longest(*(sorted(source.glob("[!.]*")) for source in folders))
    copies: list[pathlib.Path] = []
    for path in itertools.islice(filter(None, itertools.chain.from_iterable(listed)), MOST_SAMPLES):
        with contextlib.suppress(OSError):
            if path.stat().st_size <= LARGEST_BYTES:
                (copy := folder / f"sample-{len(copies)}").write_bytes(path.read_bytes())
                copies.append(copy)
    return copies


def _owner(suspects: Cause | None, taken: Sequence[str]) -> str:
    """Return the part of a new crash's ID that distinguishes it, which is empty for the first."""
    if not taken:
        return ""
    lines = [f"{file}: {code}" for file, code in suspects.key] if suspects else []
    names = itertools.chain(lines, (f"cause {number}" for number in itertools.count(2)))
    return next(name for name in names if name not in taken)


def _confirmed(
    failed: FailedInput, inputs: Iterable[bytes], found: FoundCause, replayer: Replayer
) -> FailedInput | None:
    """Return the first of the inputs that fails the assertion in a clean process."""
    for data in itertools.islice(inputs, 3):
        outcome = replayer.attempt(data)
        if outcome.failure and outcome.fingerprint == failed.fingerprint:
            failure = dataclasses.replace(outcome.failure, cause=found.suspects)
            return FailedInput(failed.job, data, failure)
    return None


def _keep_suspects(
    home: Home, crash: Crash, found: FoundCause, failed: FailedInput, replayer: Replayer
) -> None:
    """Store the suspects of a crash. At first, its reduced input also becomes its example.

    An example that triggers two bugs would go on failing after the fix of one.
    """
    if found.suspects is None:
        return
    failure = dataclasses.replace(crash.example.failure, cause=found.suspects)
    example = dataclasses.replace(crash.example, failure=failure)
    is_first = crash.example.failure.cause is None and not crash.issues
    smaller = None
    if is_first and len(found.reduced) < len(crash.data):
        smaller = _confirmed(failed, [found.reduced], found, replayer)
    if smaller:
        example = smaller.as_crash(home, crash.id).example

    def updated(known: Crash) -> Crash:
        displaced = [known.example.witness] if smaller else []
        return dataclasses.replace(with_witnesses(known, displaced), example=example)

    store.add(home, crash.id, updated)


def failures_of(home: Home, failed: FailedInput, bugs: Sequence[Bug]) -> Iterator[FailedInput]:
    """Yield a confirmed failure for each bug that has an input, with the owner of its crash."""
    with replay_cases.replaying(home, failed.job) as replayer:
        for bug in bugs:
            smallest = sorted(bug.inputs, key=len)
            if own := bug.example or _confirmed(failed, smallest, FoundCause(()), replayer):
                yield own._replace(owner=bug.owner)
