"""Plans the nightly jobs from the discovered targets, so that new targets are included
automatically.

The project's `[tool.fuzzfarm.nightly]` table selects what runs. Without the table, all of the
project's targets, harnesses, functions and Hypothesis tests run.
"""

from __future__ import annotations

import dataclasses
import itertools
import math
import pathlib
import re
import shlex
import sys
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.harness.jobs import builder
from fuzzfarm.reports.nightly.limits import is_native, margin_minutes
from fuzzfarm.targets.discovery.own_code import selections_of, suite_of, with_short_names
from fuzzfarm.targets.discovery.patterns import is_code, parse
from fuzzfarm.targets.discovery.project_code import Part, PartKind, named
from fuzzfarm.targets.discovery.project_targets import broken_targets
from fuzzfarm.targets.discovery.registry import Mistake, Registry, as_one_error
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.frontends.project_parts import Parts
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import read

MINUTES: Final = 5.0
"""Default time budget of a fuzzing job, in minutes."""
TABLE: Final = "tool.fuzzfarm.nightly"
_UNSAFE: Final = re.compile(r"[^A-Za-z0-9_.]+")
_SUITE_MINUTES: Final = 45
"""The time that a suite may take, which has no budget."""


@dataclasses.dataclass(frozen=True, slots=True)
class NightlyJob:
    """One job of a nightly run. A job can run on a separate machine."""

    name: str
    """A unique name that is safe to use for files and artifacts."""
    select: tuple[str, ...]
    """The selections to pass to `fuzz run`."""
    minutes: float | None
    """The time budget, or None for a job that runs to completion."""
    needs: tuple[str, ...] = ()
    """Requirements of the job's subjects, such as `redis>=5` or `program:redis-server`."""
    thresholds: tuple[tuple[str, str], ...] = ()
    """Pairs of a scenario's name and the threshold that it must meet."""
    builds: bool = False
    """Whether the job compiles its target or its program, which is not part of its budget."""
    scale: float = 1.0
    """The factor for the sizes of suites."""
    is_report_only: bool = False
    """Whether the job passes even if it finds new crashes."""
    reason: str = ""
    """The facts of its history that have changed its budget."""

    @property
    def arguments(self) -> tuple[str, ...]:
        """The arguments of `fuzz run`, apart from the budget."""
        arguments = self.select
        if self.scale != 1:
            arguments += ("--scale", f"{self.scale:g}")
        if self.is_report_only:
            arguments += ("--fail-on", "nothing")
        return arguments

    @property
    def text(self) -> str:
        """The selections, as users write them."""
        return with_short_names(shlex.join(self.select))

    @property
    def timeout_minutes(self) -> int:
        """The CI timeout of the job in minutes, which leaves time for set-up."""
        minutes = _SUITE_MINUTES if self.minutes is None else int(self.minutes)
        return minutes + margin_minutes(builds=self.builds)


@dataclasses.dataclass(frozen=True, slots=True)
class NightlySettings:
    """The settings in `[tool.fuzzfarm.nightly]`."""

    select: tuple[str, ...] = ()
    minutes: float | None = None
    """Time budget of each fuzzing job. Without it, the jobs share their time by their histories."""
    total_minutes: float = math.inf
    """Time budget for all jobs together."""
    plateau_minutes: float = math.inf
    """Fuzzing time without a new branch or crash after which a check stops early."""
    report_only: tuple[str, ...] = ()
    """Further selections, such as dependencies, whose crashes are filed but fail no job."""


def settings(start: pathlib.Path | None = None) -> NightlySettings:
    """Read the nightly settings of the project that contains `start`.

    Raise FarmError if invalid.
    """
    project = find_project(start or pathlib.Path.cwd())
    if project is None:
        return NightlySettings()
    file, table = project
    where = f"{file}: [{TABLE}]"
    config = read(NightlySettings, table.get("nightly", {}), where)
    for key in ("minutes", "total_minutes", "plateau_minutes"):
        if getattr(config, key) is not None and getattr(config, key) <= 0:
            raise FarmError(f"{where}: {key} = {getattr(config, key):g}: give a number above 0")
    return config


def plan(registry: Registry, config: NightlySettings, scale: float = 1.0) -> list[NightlyJob]:
    """Return the nightly jobs, with their time budgets multiplied by `scale`.

    Each target gets one job for all its fuzzing checks and one job for each suite. If the settings
    have no `select`, each harness, function and cluster of the project gets a job, and one more job
    runs its Hypothesis tests.
    """
    mistakes: list[Mistake] = []
    registry = registry.collecting(mistakes)
    project = Parts(registry, warn=lambda line: print(line, file=sys.stderr))
    parts = [] if config.select else project.default(is_one_run=False)
    broken = broken_targets(registry, config.select)
    if not (parts or broken or mistakes or config.select or config.report_only):
        raise FarmError(
            "there are no nightly jobs, because this project has no targets or Hypothesis tests: "
            "find code to test with `fuzz suggest`, create a target with `fuzz new NAME`, or "
            f'set select = ["resp"] in [{TABLE}]'
        )
    minutes = (config.minutes or MINUTES) * scale
    jobs = [job for text in config.select for job in _of_text(text, registry, minutes)]
    for part in parts:
        if part.kind in (PartKind.TARGET, PartKind.SUBJECT, PartKind.SERVER, PartKind.CLUSTER):
            jobs += _of_text(part.selections[0], registry, minutes)
        elif part.kind is not PartKind.TESTS:
            jobs.append(_of_own(part, minutes))
    if tests := tuple(part.name for part in parts if part.kind is PartKind.TESTS):
        jobs.append(NightlyJob("tests", tests, minutes))
    for target in broken:
        # Its job fails with the error, so the results show the gap and the other jobs still run.
        print(f"{target.name} cannot be loaded: {target.error}", file=sys.stderr)
        jobs.append(NightlyJob(_named(target.name), (target.name,), minutes))
    for text in config.report_only:
        for job in _of_text(text, registry, minutes):
            jobs.append(dataclasses.replace(job, is_report_only=True))
    if mistakes and not jobs:
        raise as_one_error(mistakes)
    for mistake in mistakes:
        # As for a broken target, some job has to fail, or the night would pass without the entry.
        print(f"{mistake.name} cannot be tested: {mistake.error}", file=sys.stderr)
        if all(job.select != (mistake.selection,) for job in jobs):
            jobs.append(NightlyJob(_named(mistake.selection), (mistake.selection,), minutes))
    return _unique(dataclasses.replace(job, scale=scale) for job in jobs)


def _of_own(own: Part, minutes: float) -> NightlyJob:
    return NightlyJob(
        _named(own.name), (own.name,), minutes, builds=any(map(is_native, own.selections))
    )


def _unique(jobs: Iterable[NightlyJob]) -> list[NightlyJob]:
    """Leave out repeated jobs, and number different jobs whose names are equal."""
    unique: dict[str, NightlyJob] = {}
    for job in {job.select: job for job in jobs}.values():
        names = (
            f"{job.name}-{number}" if number > 1 else job.name for number in itertools.count(1)
        )
        name = next(name for name in names if name not in unique)
        unique[name] = dataclasses.replace(job, name=name)
    return list(unique.values())


def _of_text(text: str, registry: Registry, minutes: float) -> Iterable[NightlyJob]:
    if code := named(text):
        yield from (_of_own(own, minutes) for own in code)
        if suite_of(text) in selections_of(text):  # the folder holds Hypothesis tests, too
            yield NightlyJob(_named(text), (suite_of(text),), minutes)
        return
    if selections_of(text) != (text,):  # a path to tests
        yield NightlyJob(_named(text), (text,), minutes)
        return
    pattern = parse(text)
    of_targets: dict[str, list[Selected]] = {}
    try:
        selected = select([text], registry, suites=True)
    except FarmError as error:
        if not is_code(text):
            raise
        registry.report(Mistake(text, error, text))  # the code may have been renamed
        return
    for item in selected:
        of_targets.setdefault(item.found.name, []).append(item)
    for target, items in of_targets.items():
        fuzzed = [item for item in items if not item.check.needs_full_name]
        if fuzzed:
            selection = text.replace(pattern.target, target, 1)
            builds = any(map(builder.own_build, fuzzed))
            yield NightlyJob(
                _named(selection), (selection,), minutes, _needs(fuzzed), builds=builds
            )
        for item in items:
            if item.check.needs_full_name:
                goals = tuple(item.check.goals().items())
                selection = item.name if pattern.subject else f"{target}:{item.check_name}"
                builds = bool(builder.own_build(item))
                yield NightlyJob(
                    _named(selection), (selection,), None, _needs([item]), goals, builds=builds
                )


def _needs(items: Sequence[Selected]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(text for item in items for text in item.subject.requires))


def _named(text: str) -> str:
    """Convert a selection to a job name by replacing unsafe characters with dashes."""
    return _UNSAFE.sub("-", text).strip("-.")
