"""Finds the tests and documents of a subject's package, without importing it."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
import re
import shlex
import sys
from collections.abc import Mapping
from typing import Any

from fuzzfarm.targets.frontends.pyfunction.programs.recording import commands, stored
from fuzzfarm.targets.frontends.pyfunction.settings import TABLE, FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.roles import suggests_tests
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.harvest import files
from fuzzfarm.targets.toolkit.kinds import Subject


def of(subject: Subject, version: str | None) -> tuple[str, dict[str, Any]] | None:
    """Return a digest of all that a recording depends on, and the task of the recorder.

    Return None if nothing is to be recorded. The task has no `root` if there are no tests to run.
    """
    settings = FunctionSettings.of_subject(subject)
    top = settings.module.partition(".")[0]
    if top in sys.stdlib_module_names or not settings.record_seconds or not subject.described:
        return None
    location = files.locate(top, subject.described.folders)
    found = files.of_packages([location] if location else [])
    task: dict[str, Any] = {
        "seconds": settings.record_seconds,
        "tests": [*map(str, (*found.tests, *found.scripts))],
        "documents": [*map(str, found.documents)],
        "root": "",
    }
    with_examples = [file for file in found.code if ">>>" in files.text_in(file)]
    paths = [*task["tests"], *map(str, (*found.data, *found.documents, *with_examples))]
    paths += map(str, sorted(pathlib.Path(__file__).parent.glob("*.py")))
    if location and (root := files.checkout_of(location)):
        paths += (str(root / name) for name in commands.FILES)
        if _named_command(settings) or found.tests or commands.are_configured(root):
            task["root"] = str(root)
    elif location and found.tests:
        task |= {"root": str(location.parent), "installed": str(location)}
    state = files.state_of(paths), settings.test_command
    key = (stored.FORMAT, settings.own, version, settings.record_seconds, state)
    return hashlib.sha256(ascii(key).encode()).hexdigest()[:16], task


def commands_of(task: Mapping[str, Any], settings: FunctionSettings) -> list[commands.Command]:
    """Return the commands that may run the tests of a task, of which there may be none."""
    if not task["root"]:
        return []
    if "installed" in task:
        return commands.of_installed(pathlib.Path(task["installed"]))
    if command := _named_command(settings):
        return [command]
    return commands.of_project(pathlib.Path(task["root"]), settings.django)


def _named_command(settings: FunctionSettings) -> commands.Command | None:
    """Return the setting `test-command`, if there is one. Raise FarmError if it cannot be used."""
    if not settings.test_command:
        return None
    with contextlib.suppress(ValueError):  # a quote is not closed
        if command := commands.parsed(shlex.split(settings.test_command)):
            return command
    raise FarmError(
        f"test-command in [{TABLE}] must start pytest, or a Python module or script: write it "
        'like "python -m unittest discover -s checks"'
    )


def in_project(package: str) -> dict[str, Any]:
    """Return the part of a task that runs this project's tests of a third-party package, if any."""
    root = project_root()
    imports = re.compile(rf"(?m)^\s*(from|import) {re.escape(package)}\b")
    tests = [
        f"{os.path.realpath(file)}::*"
        for file in files.listed(root, [])
        if file.suffix == ".py"
        and suggests_tests(file.relative_to(root))
        and imports.search(files.text_in(file))
    ]
    if not tests:
        return {}
    return {"wishes": {"only": tests}, "root": str(root)}
