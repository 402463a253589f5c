"""Runs one tool of `fuzz bench choices` at a time, in the environment that the case needs."""

from __future__ import annotations

import dataclasses
import hashlib
import json
import pathlib
import sys
from typing import Final

from fuzzfarm.harness.jobs import environments
from fuzzfarm.reports.bench import driver, rivals
from fuzzfarm.reports.bench.choices import cases
from fuzzfarm.reports.bench.choices.cases import Case, Plant
from fuzzfarm.reports.bench.choices.referee import RESULT, Spec
from fuzzfarm.targets.support.errors import MissingError

OURS: Final = "ours"
REQUIREMENTS: Final[dict[str, tuple[str, ...]]] = {
    OURS: (),
    "hypothesis": (),
    "atheris": (),
    "hypofuzz": rivals.HYPOFUZZ,
}
"""The extra requirements of each tool, in addition to fuzzfarm's own Hypothesis and atheris."""
RIVALS: Final = tuple(side for side in REQUIREMENTS if side != OURS)
_START_S: Final = 60.0
"""The CPU seconds allowed in addition to the limit, which the referee counts after the start."""


@dataclasses.dataclass(frozen=True, slots=True)
class Result:
    """The result of one run: CPU seconds until the bug (or None), test cases run, and any
    problem."""

    seconds: float | None
    executions: int
    note: str = ""


def environment_of(case: Case, side: str, envs: pathlib.Path, version: str = "") -> pathlib.Path:
    """Return the Python interpreter in which a tool runs a case.

    `version` selects another, unmodified version of the case's package. Raise MissingError if the
    environment cannot be created.
    """
    wanted = tuple(sorted(text for text in (version or case.package, *REQUIREMENTS[side]) if text))
    if not wanted:
        return pathlib.Path(sys.executable)
    planted = None if version else case.plant
    known = wanted if planted is None else (*wanted, planted.file, planted.new)
    digest = hashlib.sha256("\n".join(known).encode()).hexdigest()[:8]
    package = (version or case.package or side).partition("==")[0]

    def finish(site_packages: pathlib.Path) -> None:
        if planted is not None:
            change(case.package, planted, site_packages)

    recipe = environments.Recipe(wanted, known, package, finish)
    return environments.keep(envs / f"choices-{package}-{digest}", recipe, ()).python


def change(package: str, plant: Plant, folder: pathlib.Path) -> None:
    """Apply a replacement to a package in `folder`. Raise MissingError if that fails."""
    try:
        cases.replace(plant, folder)
    except (OSError, ValueError) as error:
        raise MissingError(f"{package} cannot be patched: {error}") from error


def run(case: Case, side: str, spec: Spec, envs: pathlib.Path) -> Result:
    """Run one tool on one case with one seed, until it finds the bug or uses up its time."""
    try:
        python = environment_of(case, side, envs)
    except MissingError as error:
        return Result(None, 0, str(error)[:200])
    folder = pathlib.Path(spec.folder)
    module = f"fuzzfarm.reports.bench.choices.sides.{side}"
    command = rivals.command(python, module, spec.write(), lambda _: (folder / RESULT).exists())
    ran = driver.run(command, driver.in_total(spec.limit_s + _START_S))
    try:
        record = json.loads((folder / RESULT).read_text(encoding="utf-8"))
    except FileNotFoundError:
        return Result(None, 0, f"exited without a result: {ran.last_line}"[:200])
    note = f"{record['others']} other failures" if record["others"] else ""
    return Result(record["found_s"], record["executions"], note)
