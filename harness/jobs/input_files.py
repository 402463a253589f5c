"""Lists the input files in folders, and replays many of them on one job."""

from __future__ import annotations

import collections
import itertools
import os
import pathlib
import stat
from collections.abc import Callable, Iterable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes import input_records
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer, ReplayOutcome
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import input_sequences

LARGEST_BYTES: Final = 64 << 20
"""The maximum size of a file that is accepted as an input."""
MOST_AHEAD: Final = 1024
"""The number of inputs that are offered to a replayer at once."""
FIRST_ALONE: Final = 8
"""The number of inputs that each get a clean process, before those that pass may share one.

A few files cost little, and are often named because they once failed.
"""
_NO_INPUTS: Final = frozenset((".gitkeep", ".gitignore", ".gitattributes", ".keep", ".DS_Store"))


class Input(NamedTuple):
    """An input with its name. `problem` is the reason why it could not be read, if so."""

    name: str
    data: bytes
    problem: str = ""
    warning: str = ""
    """A way in which the input may not mean what its author expects."""


def files_in(paths: Iterable[pathlib.Path]) -> list[pathlib.Path]:
    """Return the paths, with each folder replaced by the files below it, and each file only once.

    Like libFuzzer, this skips hidden folders. Raise FarmError if a folder cannot be listed.
    """
    found: dict[pathlib.Path, pathlib.Path] = {}
    for path in paths:
        for file in _below(path, set()) if path.is_dir() else [path]:
            found.setdefault(file.absolute(), file)
    return list(found.values())


def _below(folder: pathlib.Path, visited: set[pathlib.Path]) -> Iterator[pathlib.Path]:
    visited.add(folder.resolve())
    try:
        for path in sorted(folder.iterdir()):
            if not path.is_dir():
                yield from [path] if path.name not in _NO_INPUTS else ()
            elif not path.name.startswith(".") and path.resolve() not in visited:
                yield from _below(path, visited)
    except OSError as error:
        raise FarmError(f"{folder}: {error.strerror}; name a readable folder") from error


def read(file: pathlib.Path) -> Input:
    """Return the input in a file. This never blocks, not even on a named pipe."""
    try:
        status = file.stat()
        if not stat.S_ISREG(status.st_mode):
            problem = "it is not a regular file"
        elif status.st_size > LARGEST_BYTES:
            problem = (
                f"it has {status.st_size:,} bytes, but the limit for an input is "
                f"{LARGEST_BYTES >> 20} MiB"
            )
        else:
            return Input(os.fspath(file), input_records.with_meaning(file, file.read_bytes()))
    except OSError as error:
        problem = error.strerror or "it cannot be read"
    return Input(os.fspath(file), b"", problem)


def checked(job: Job, item: Input, *, is_seed: bool = False) -> Input:
    """Return the input, with a problem if the job would ignore it and so seem to pass."""
    inputs = job.usual_engine.inputs
    if item.problem:
        return item
    if inputs.test_name is not None and not inputs.test_name(item.data):
        return item._replace(problem="it is not a stored test case of a Hypothesis test")
    review = inputs.review or (lambda *_: "")
    try:
        warnings = [review(it, job.selected, is_seed) for it in input_sequences.split(item.data)]
    except ValueError as error:
        return item._replace(problem=str(error))
    return item._replace(warning=next(filter(None, warnings), ""))


def replayed(
    job: Job,
    replayer: Replayer,
    inputs: Iterable[Input],
    is_stopped: Callable[[], bool] = lambda: False,
    *,
    is_alone: Callable[[Input], bool] = lambda _: False,
) -> Iterator[tuple[Input, ReplayOutcome]]:
    """Yield each input with its outcome, in order, until `is_stopped` returns True.

    An input that cannot be run has a `refused` outcome. One that `is_alone` shares no process, and
    has caveats if it passes. Raise FarmError or MissingError if the subject cannot be loaded.
    """
    rest, ahead = (checked(job, item) for item in inputs), 1
    done = 0
    waiting = collections.deque[Input]()
    while True:
        size_bytes = sum(len(it.data) for it in waiting)
        while len(waiting) < ahead and size_bytes < LARGEST_BYTES and (item := next(rest, None)):
            waiting.append(item)
            size_bytes += len(item.data)
        if not waiting:
            return
        if problem := waiting[0].problem:
            yield waiting.popleft(), ReplayOutcome(refused=problem, exit_code=FarmError.exit_code)
            continue
        first = itertools.islice(waiting, ahead)
        together = [*itertools.takewhile(lambda it: not (it.problem or is_alone(it)), first)]
        replayer.submit_any([it.data for it in together or [waiting[0]]])
        while (outcome := replayer.poll_briefly()) is None:
            if is_stopped():
                return
        if outcome.is_unloadable:
            raise replayer.error_of(outcome)
        for _ in range(outcome.passed_before):
            yield waiting.popleft(), ReplayOutcome()
        yield waiting.popleft(), outcome
        if is_stopped():
            return
        done += outcome.passed_before + 1
        passed = outcome.passed_before + (outcome.failure is None and outcome.refused is None)
        # An input that does not pass runs twice if it shares a process.
        ahead = min(8 * passed, MOST_AHEAD) if passed and done >= FIRST_ALONE else 1
