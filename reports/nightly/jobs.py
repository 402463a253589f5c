"""The jobs of a night: data, made from the targets that there are, so that a new one is among them.

The table `[tool.fuzzfarm.nightly]` of the project says what a night runs; without it, all that the
project offers.
"""

from __future__ import annotations

import dataclasses
import math
import pathlib
import re
import shlex
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.discovery.patterns import is_path, parse
from fuzzfarm.targets.discovery.project_targets import own_targets, own_tests
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import read

MINUTES: Final = 5.0
"""Budget of a hunt, unless the project says another."""
TABLE: Final = "tool.fuzzfarm.nightly"
_UNSAFE: Final = re.compile(r"[^A-Za-z0-9_.]+")


@dataclasses.dataclass(frozen=True, slots=True)
class Job:
    """One job of a night: what a machine of its own can do."""

    name: str
    """Name that no other job of the night has; files and artifacts can have it."""
    select: tuple[str, ...]
    """Selections that `fuzz run` takes."""
    minutes: float | None
    """Budget; None: it ends by itself."""
    needs: tuple[str, ...] = ()
    """Requirements of its subject, such as `redis>=5` or `program:redis-server`."""
    thresholds: tuple[tuple[str, str], ...] = ()
    """Scenario and what it has to reach."""

    @property
    def text(self) -> str:
        """The selections as a shell takes them."""
        return shlex.join(self.select)

    @property
    def timeout_minutes(self) -> int:
        """Minutes after which a machine gives up on it: more than it takes with all set-up."""
        return 60 if self.minutes is None else int(self.minutes) + 15


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """Settings of a project for its nights."""

    select: tuple[str, ...] = ()
    minutes: float = MINUTES
    """Budget of each hunt on a machine of its own."""
    total_minutes: float = math.inf
    """Minutes for a whole night on one machine."""


def settings(start: pathlib.Path | None = None) -> Settings:
    """The table of the project around `start`; FarmError when something in it is wrong."""
    project = find_project(start or pathlib.Path.cwd())
    if project is None:
        return Settings()
    file, table = project
    where = f"{file}: [{TABLE}]"
    asked = read(Settings, table.get("nightly", {}), where)
    for key in ("minutes", "total_minutes"):
        if getattr(asked, key) <= 0:
            raise FarmError(f"{where}: {key} = {getattr(asked, key):g}: give a number above 0")
    return asked


def plan(registry: Registry, asked: Settings, scale: float = 1.0) -> list[Job]:
    """The jobs: for each target its checks together, and each of its suites by itself; where the
    project says nothing else, also its Hypothesis tests. `scale` makes budgets longer or shorter.
    """
    texts = asked.select or own_targets(registry)
    tests = () if asked.select else own_tests()
    if not texts and not tests:
        raise FarmError(
            "a night has nothing to run: this project has neither targets nor Hypothesis tests; "
            f'write [{TABLE}] and select = ["resp"], or a target: fuzz new NAME'
        )
    jobs: dict[str, Job] = {}
    for text in texts:
        for job in _of_text(text, registry, asked.minutes * scale):
            jobs.setdefault(job.name, job)
    if tests:
        jobs.setdefault("tests", Job("tests", tests, asked.minutes * scale))
    return list(jobs.values())


def _of_text(text: str, registry: Registry, minutes: float) -> Iterable[Job]:
    if is_path(text):
        yield Job(_named(text), (text,), minutes)
        return
    pattern = parse(text)
    of_targets: dict[str, list[Selected]] = {}
    for item in select([text], registry, suites=True):
        of_targets.setdefault(item.found.name, []).append(item)
    for target, items in of_targets.items():
        hunted = [item for item in items if not item.check.needs_full_name]
        if hunted:
            mine = text.replace(pattern.target, target, 1)
            yield Job(_named(mine), (mine,), minutes, _needs(hunted))
        for item in items:
            if item.check.needs_full_name:
                told = tuple(item.check.goals().items())
                mine = item.name if pattern.subject else f"{target}:{item.check_name}"
                yield Job(_named(mine), (mine,), None, _needs([item]), told)


def _needs(items: Sequence[Selected]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(text for item in items for text in item.subject.requires))


def _named(text: str) -> str:
    """A selection as a name: letters, digits and dashes."""
    return _UNSAFE.sub("-", text).strip("-.")
