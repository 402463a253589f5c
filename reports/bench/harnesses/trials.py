"""Runs both tools and the referee on harnesses, several trials at a time."""

from __future__ import annotations

import dataclasses
import json
import multiprocessing
import os
import pathlib
import signal
import sys
from collections.abc import Generator, Sequence
from typing import Final

from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench.harnesses import farm, metering, plain_atheris, referee
from fuzzfarm.reports.bench.harnesses.results import Output, Settings, Side, Trial
from fuzzfarm.targets.frontends.pyharness.describing import describe
from fuzzfarm.targets.support import temporary_folders
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.support.user_code import corpus_name, with_options
from fuzzfarm.targets.toolkit.binaries import companions

REFEREE_S: Final = 300.0
"""The most CPU seconds that the referee may use for the inputs of one tool."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Task:
    harness: str
    seed: int
    settings: Settings
    scratch: pathlib.Path


def run(
    wanted: Sequence[tuple[str, int]], settings: Settings, jobs: int
) -> Generator[Trial, None, None]:
    """Yield a trial for each pair of a harness's name and a random seed, as soon as it ends.

    Each trial runs in a process of a pool, because `metering` counts all children of its process.
    """
    with temporary_folders.temporary_folder(f"{temporary_folders.PREFIX}bench-") as scratch:
        tasks = [_Task(harness, seed, settings, scratch) for harness, seed in wanted]
        with multiprocessing.get_context("fork").Pool(jobs, _prepare_process) as pool:
            yield from pool.imap_unordered(_trial, tasks)


def _prepare_process() -> None:
    """Leave Ctrl-C to the main process, and clean up when that process ends the pool."""
    limits.die_with_parent()
    os.setpgid(0, 0)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))


def _trial(task: _Task) -> Trial:
    harness = pathlib.Path(task.settings.folder, task.harness)
    name = corpus_name(task.harness, task.harness)
    folder = task.scratch / f"{name}-{task.seed}"
    try:
        seeds, flags = _companions(harness, folder / "seeds")
    except FarmError as error:
        unusable = Side(error=str(error))
        return Trial(task.harness, task.seed, unusable, unusable)
    ours = farm.run(harness, task.seed, task.settings, folder / "farm", task.scratch / name)
    theirs = plain_atheris.run(
        [str(harness), *flags], seeds, task.seed, task.settings, folder / "atheris"
    )
    trial = Trial(
        task.harness,
        task.seed,
        judged(harness, ours, seeds, folder / "farm-referee"),
        judged(harness, theirs, seeds, folder / "atheris-referee"),
    )
    remove_tree(folder)
    return trial


def _companions(
    harness: pathlib.Path, folder: pathlib.Path
) -> tuple[list[pathlib.Path], list[str]]:
    """Write a harness's seeds to `folder`, and return them with its flags for libFuzzer."""
    subject = describe(with_options(str(harness), {}))
    assert subject.described is not None, "a harness describes its flags"
    assert subject.inputs is not None, "a harness has its own inputs"
    flags = {**subject.described.settings["flags"], "dict": subject.inputs.dictionary}
    folder.mkdir(parents=True)
    seeds = []
    for number, data in enumerate(companions.collect(subject)):
        seeds.append(folder / str(number))
        seeds[-1].write_bytes(data)
    return seeds, [f"-{name}={value}" for name, value in flags.items() if value is not None]


def judged(
    harness: pathlib.Path, output: Output, seeds: Sequence[pathlib.Path], folder: pathlib.Path
) -> Side:
    """Return a tool's figures with the referee's branches and crashes."""
    side = output.side
    if not side.executions:
        return side
    folder.mkdir(parents=True)
    inputs = {"corpus": [*seeds, *output.corpus], "crashes": output.crashes}
    (folder / referee.INPUTS).write_text(json.dumps(inputs, default=str), encoding="utf-8")
    arguments = [sys.executable, "-P", "-m", referee.__name__, str(harness), str(folder)]
    variables = {**os.environ, "PYTHONHASHSEED": "0", "TMPDIR": str(folder)}
    last = [b""]

    def read(line: bytes) -> None:
        last[0] = line.strip() or last[0]

    ran = metering.run(metering.Command(arguments, folder, variables), lambda _: REFEREE_S, read)
    confirmed = [json.loads(path.read_bytes()) for path in sorted(folder.glob("crash-*.json"))]
    unconfirmed = side.unconfirmed + len(output.crashes) - len(confirmed)
    side = dataclasses.replace(side, crashes=dict(confirmed), unconfirmed=unconfirmed)
    if (folder / referee.BRANCHES).exists():
        return dataclasses.replace(side, **json.loads((folder / referee.BRANCHES).read_bytes()))
    reason = last[0].decode(errors="replace") or f"it exited with code {ran.exit_code}"
    return dataclasses.replace(side, referee_error="it took too long" if ran.stopped else reason)
