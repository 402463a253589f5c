"""Installs the extras of fuzzfarm that the selected jobs need."""

from __future__ import annotations

import contextlib
import pathlib
import subprocess
import sys
from collections.abc import Collection, Iterator, Mapping
from typing import Final

import click

from fuzzfarm.harness.planning.planning import selected
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.nightly.jobs import settings
from fuzzfarm.targets.discovery.project_code import PartKind, with_settings
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.discovery.requirements import PROGRAM, check_requirements, has_engine
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.frontends.api import SCHEMATHESIS
from fuzzfarm.targets.frontends.project_parts import Parts
from fuzzfarm.targets.support.errors import FarmError, MissingError, MissingExtraError
from fuzzfarm.targets.toolkit.kinds import BOOFUZZ

USE_OPTIONAL_PACKAGES: Final = ("kv", "scheduler")
"""The targets that test more if the extra `subjects` is installed, but do not require it."""
_EXTRAS: Final = {SCHEMATHESIS: "api", BOOFUZZ: "wire"}
"""The extra for each requirement of a built-in target that is not in `subjects`."""


def install(extras: Collection[str], environment: Mapping[str, str]) -> None:
    """Add extras to fuzzfarm's environment. Raise MissingError if that fails."""
    names = ",".join(sorted(extras))
    sys.stderr.write(f"installing fuzzfarm[{names}] for the selected jobs\n")
    script = pathlib.Path(environment["GITHUB_ACTION_PATH"], "reports", "action", "start.sh")
    if subprocess.run([script, "extras", names], stdin=subprocess.DEVNULL, check=False).returncode:
        raise MissingError(f"cannot install fuzzfarm[{names}]: see the log above")


def needed(inputs: ActionInputs) -> set[str]:
    """Return the extras that the job lacks. This imports the project's targets.

    A mistake in the selection is left for the run to report.
    """
    extras = set()
    with contextlib.suppress(FarmError, click.ClickException):
        if inputs.arguments().get("cluster"):
            extras.add("distributed")
        registry = discover().collecting([])
        for text in _selections(inputs, registry):
            try:
                items = select(with_settings(text), registry)
            except MissingExtraError as error:
                extras.add(error.extra)
            except FarmError:  # a folder of inputs selects nothing
                continue
            else:
                if inputs.runs_jobs:
                    extras.update(extra for item in items for extra in _extras_of(item))
    return extras


def _selections(inputs: ActionInputs, registry: Registry) -> Iterator[str]:
    arguments = inputs.arguments()
    named = arguments["selections"] or ()
    if not inputs.runs_jobs:
        nightly = settings()
        yield from nightly.report_only
        named = named or nightly.select
    yield from named
    if named or arguments.get("pytest"):
        return
    if inputs.mode == "gate":  # in fuzzfarm's own repository, it selects the built-in targets
        here = pathlib.Path.cwd().resolve()
        for name, found in registry.found.items():
            if found.folder.is_relative_to(here):
                yield name
        yield from (part.selections[0] for part in Parts(registry).of(PartKind.APPLICATION))
    yield from selected((), (), warn=lambda _: None, mistakes=[])


def _extras_of(item: Selected) -> Iterator[str]:
    if not has_engine(item):
        yield _EXTRAS[str(item.check.engine_requires)]
    # The project has to install what its own code requires.
    is_built_in = not item.is_users
    if is_built_in and item.found.name in USE_OPTIONAL_PACKAGES:
        yield "subjects"
    for requirement in check_requirements(item.subject):
        if requirement in _EXTRAS:
            yield _EXTRAS[requirement]
        elif is_built_in and not requirement.startswith(PROGRAM):
            yield "subjects"
