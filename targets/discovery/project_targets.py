"""Finds what a project has to fuzz: its own targets and its Hypothesis tests."""

from __future__ import annotations

import fnmatch
import os
import pathlib
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from fuzzfarm.targets.discovery import default_subjects, lost_subjects, pytest_settings
from fuzzfarm.targets.discovery.hypothesis_files import Survey
from fuzzfarm.targets.discovery.ignored import is_ignored
from fuzzfarm.targets.discovery.patterns import is_glob
from fuzzfarm.targets.discovery.registry import Broken, Registry
from fuzzfarm.targets.discovery.selection import check_defaults
from fuzzfarm.targets.discovery.server_subjects import takes_servers
from fuzzfarm.targets.support.inventory.roles import is_collected
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import as_strings
from fuzzfarm.targets.support.user_code import ROOT_MARKERS
from fuzzfarm.targets.toolkit.references import load

_ASK_PYTEST: Final = "fuzzfarm.harness.jobs.suite_discovery:selected_files"
"""A collection runs the project's code, so it needs the sandbox, which is in a higher layer."""


def own_targets(registry: Registry) -> tuple[str, ...]:
    """Return selections for the targets that are not built in."""
    own = [found for found in registry.found.values() if not found.built_in]
    # A kit, and a target whose only subject is `server://NAME`, runs through the project's entries.
    only_served = {
        it.name for it in own if takes_servers(it.target) and len(it.target.subjects) == 1
    }
    return tuple(it.name for it in own if it.name not in only_served and not it.is_kit)


def broken_targets(registry: Registry, selections: Sequence[str] = ()) -> list[Broken]:
    """Return the targets that cannot be loaded, and that these selections would silently lack.

    No selection stands for the whole project. A target that is named in full raises its error.
    """
    targets = (text.partition("@")[0].partition(":")[0] for text in selections or ("*",))
    globs = [*filter(is_glob, targets)]
    return [
        broken
        for broken in registry.broken
        if broken.is_target
        and any(fnmatch.fnmatchcase(broken.name, glob) for glob in globs)
        and not is_ignored(broken.name)
    ]


def targets_of_own_code(registry: Registry) -> tuple[str, ...]:
    """Return the built-in targets and kits whose default subject is the project's own code.

    Report the mistakes in the table that selecting those targets would not meet.
    """
    for lost in lost_subjects.find():
        registry.report(lost.mistake)
    names = []
    for name, entries in default_subjects.entries().items():
        if name not in registry.found:
            continue
        if any(entry.is_code or entry.is_application for entry in entries):
            names.append(name)
        elif entries:  # `mylib.parse` for `mylib:parse` looks like the name of a built-in subject
            check_defaults(registry.found[name], entries, registry)
    return tuple(names)


def own_tests(
    warn: Callable[[str], object] = lambda _: None, *, asks_pytest: bool = True
) -> tuple[str, ...]:
    """Return the Hypothesis tests of the project, as paths from the working directory.

    The result is the project's `tests` setting, or else the files in which its pytest selects such
    tests. `warn` receives a line for each file whose tests pytest leaves out. Without
    `asks_pytest`, the files are guessed from their text. Raise FarmError if the setting is not a
    list of strings.
    """
    here = pathlib.Path.cwd().resolve()
    project = find_project(here)
    if project is None and not any((here / name).exists() for name in ROOT_MARKERS):
        return ()
    file, table = project or (here / "pyproject.toml", {})
    if "tests" not in table:
        return tuple(sorted(map(os.path.relpath, _found_tests(file.parent, warn, asks_pytest))))
    mistake = 'tool.fuzzfarm.tests must be a list of test paths, such as ["tests/test_x.py"]'
    named = as_strings(table["tests"], f"{file}: {mistake}")
    return tuple(os.path.relpath(file.parent / path) for path in named)


def _found_tests(
    root: pathlib.Path, warn: Callable[[str], object], asks_pytest: bool
) -> Iterable[pathlib.Path]:
    survey = Survey(root)
    candidates = {path for path in survey.candidates if not is_ignored(path)}
    if not asks_pytest:
        return candidates & survey.likely
    # Starting pytest takes a second or more, which is wasted if its answer is known.
    is_default = not any(map(pytest_settings.may_select, {path.parent for path in candidates}))
    if is_default:
        candidates = set(filter(is_collected, candidates))
        if all(map(survey.has_evident_test, candidates)):
            return candidates

    def leave_out(path: pathlib.Path, reason: str) -> None:
        warn(f"left out: {os.path.relpath(path)}: {reason}")

    return list(load(_ASK_PYTEST)(root, survey, candidates, leave_out))
