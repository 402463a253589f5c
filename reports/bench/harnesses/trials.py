"""Runs the tools and the referee on harnesses, several runs at a time."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import multiprocessing
import os
import pathlib
import signal
import sys
from collections.abc import Generator, Sequence
from typing import Final

from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench import driver
from fuzzfarm.reports.bench.harnesses import farm, plain_atheris, referee
from fuzzfarm.reports.bench.harnesses.replays import HarnessOutcome
from fuzzfarm.reports.bench.harnesses.results import REPORTS, Output, Report, Run, Settings, Side
from fuzzfarm.reports.bench.harnesses.variants import Variant
from fuzzfarm.targets.frontends.pyharness.describing import describe
from fuzzfarm.targets.support import temporary_folders
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.support.user_code import with_options
from fuzzfarm.targets.toolkit import harvest
from fuzzfarm.targets.toolkit.binaries import companions

REFEREE_S: Final = 300.0
"""The most CPU seconds that the referee may use for the inputs of one tool."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Task:
    run: Run
    variant: Variant | None
    """The farm to run, or None for atheris."""
    settings: Settings
    folder: pathlib.Path


def run(
    wanted: Sequence[Run], variants: Sequence[Variant], settings: Settings, jobs: int
) -> Generator[tuple[Run, Side], None, None]:
    """Yield the result of each run as soon as it ends.

    Each run has a process of a pool, because `metering` counts all children of its process.
    """
    named = {variant.name: variant for variant in variants}
    with temporary_folders.temporary_folder(f"{temporary_folders.PREFIX}bench-") as scratch:
        tasks = [
            _Task(one, named.get(one.tool), settings, scratch / str(number))
            for number, one in enumerate(wanted)
        ]
        with multiprocessing.get_context("fork").Pool(jobs, _prepare_process) as pool:
            yield from pool.imap_unordered(_measure, tasks)


def _prepare_process() -> None:
    """Leave Ctrl-C to the main process, and clean up when that process ends the pool."""
    limits.die_with_parent()
    os.setpgid(0, 0)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))


def _measure(task: _Task) -> tuple[Run, Side]:
    (name, seed, _), settings, folder = task.run, task.settings, task.folder
    harness = pathlib.Path(settings.folder, name)
    try:
        seeds, flags = _companions(harness, folder / "seeds", harvests=settings.same_seeds)
    except FarmError as error:
        return task.run, Side(error=str(error))
    if (variant := task.variant) is None:
        output = plain_atheris.run([str(harness), *flags], seeds, seed, settings, folder / "tool")
    else:
        key = hashlib.sha256(repr((name, variant.python, variant.checkout)).encode()).hexdigest()
        cache = folder.with_name(f"cache-{key[:16]}")
        output = farm.Farm(variant, harness, cache).run(seed, settings, folder / "tool")
    side = judged(harness, output, seeds, folder / "referee")
    remove_tree(folder)
    return task.run, side


def _companions(
    harness: pathlib.Path, folder: pathlib.Path, *, harvests: bool
) -> tuple[list[pathlib.Path], list[str]]:
    """Write a harness's seeds to `folder`, and return them with its flags for libFuzzer."""
    subject = describe(with_options(str(harness), {}))
    assert subject.described is not None, "a harness describes its flags"
    assert subject.inputs is not None, "a harness has its own inputs"
    flags = {**subject.described.settings["flags"], "dict": subject.inputs.dictionary}
    folder.mkdir(parents=True)
    with contextlib.chdir(folder):  # the farm does not run in the user's project either
        harvested = harvest.of(subject) if harvests else []
    seeds = []
    for number, data in enumerate((*companions.collect(subject), *harvested)):
        seeds.append(folder / str(number))
        seeds[-1].write_bytes(data)
    return seeds, [f"-{name}={value}" for name, value in flags.items() if value is not None]


def judged(
    harness: pathlib.Path, output: Output, seeds: Sequence[pathlib.Path], folder: pathlib.Path
) -> Side:
    """Return a tool's figures with the referee's branches, crashes and verdicts."""
    side = output.side
    if not side.executions:
        return side
    folder.mkdir(parents=True)
    findings = [(finding.kind, finding.path) for finding in output.findings]
    inputs = {"corpus": [*seeds, *output.corpus], "findings": findings}
    (folder / referee.INPUTS).write_text(json.dumps(inputs, default=str), encoding="utf-8")
    arguments = [sys.executable, "-P", "-m", referee.__name__, str(harness), str(folder)]
    variables = {**os.environ, "PYTHONHASHSEED": "0", "TMPDIR": str(folder)}
    ran = driver.run(driver.Command(arguments, folder, variables), driver.in_total(REFEREE_S))
    if (folder / referee.OUTCOMES).exists():
        lines = (folder / referee.OUTCOMES).read_bytes().splitlines()
        side = _with_outcomes(output, [HarnessOutcome(*json.loads(line)) for line in lines])
    if (folder / referee.BRANCHES).exists():
        return dataclasses.replace(side, **json.loads((folder / referee.BRANCHES).read_bytes()))
    reason = ran.last_line or f"it exited with code {ran.exit_code}"
    return dataclasses.replace(side, referee_error="it took too long" if ran.stopped else reason)


def _with_outcomes(output: Output, outcomes: Sequence[HarnessOutcome]) -> Side:
    """Return a tool's figures with the outcomes, which may end early if the referee failed."""
    crashes, reports, unconfirmed = {}, [], 0
    for finding, outcome in zip(output.findings, outcomes, strict=False):
        if outcome.kind == "crash":
            crashes[outcome.fingerprint] = outcome.text
        if outcome.kind in REPORTS:
            reports.append(Report(outcome.kind, finding.title, True, outcome.text))
        elif finding.kind in REPORTS:
            reports.append(Report(finding.kind, finding.title, False, outcome.text))
        elif outcome.kind == "passed":
            unconfirmed += 1
    return dataclasses.replace(
        output.side, crashes=crashes, reports=tuple(reports), unconfirmed=unconfirmed
    )
