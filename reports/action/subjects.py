"""Installs the third-party subjects of the built-in targets, if the selection needs them."""

from __future__ import annotations

import contextlib
import pathlib
import subprocess
import sys
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.requirements import PROGRAM, check_requirements
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support.errors import FarmError, MissingError

USE_OPTIONAL_PACKAGES: Final = ("kv", "scheduler")
"""The targets that test more if the extra `subjects` is installed, but do not require it."""


def install(inputs: ActionInputs, environment: Mapping[str, str]) -> None:
    """Add the extra `subjects` to the farm's environment, where the project does not see it."""
    if inputs.mode == "merge" or not are_needed(inputs):
        return
    sys.stderr.write("installing the subjects of the built-in targets\n")
    script = pathlib.Path(environment["GITHUB_ACTION_PATH"], "reports", "action", "start.sh")
    if subprocess.run([script, "subjects"], stdin=subprocess.DEVNULL, check=False).returncode:
        raise MissingError("cannot install the subjects of the built-in targets: see the log above")


def are_needed(inputs: ActionInputs) -> bool:
    """Return whether a selected built-in target uses a package that the farm lacks."""
    return any(
        item.found.name in USE_OPTIONAL_PACKAGES
        or not all(text.startswith(PROGRAM) for text in check_requirements(item.subject))
        for item in _built_in_jobs(inputs)
    )


def _built_in_jobs(inputs: ActionInputs) -> Iterator[Selected]:
    # The working folder is outside the project, whose targets cannot be imported here.
    registry = discover(inputs.folder)
    words = list(inputs.select)
    if inputs.mode == "gate":  # in the farm's own repository, the gate selects them by default
        here = pathlib.Path.cwd().resolve()
        words += [name for name, one in registry.found.items() if one.folder.is_relative_to(here)]
    for word in words:
        # Options, test files and the project's own targets select nothing here.
        with contextlib.suppress(FarmError):
            yield from select([word], registry)
