"""Hides the Python packages that a later change has added from an earlier revision.

A revision runs in the working tree's environment. Code that uses a package only if it is installed
would otherwise show the change's bugs in the base, too.
"""

from __future__ import annotations

import pathlib
import sys
from collections.abc import Sequence
from importlib.machinery import PathFinder
from typing import Final

from fuzzfarm.harness.jobs.dependencies import python_files
from fuzzfarm.harness.jobs.dependencies.python_installed import Installed
from fuzzfarm.harness.jobs.dependencies.revision import Revision
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.harness.support.python_layout import LOCK_FILES
from fuzzfarm.targets.support import farm_packages

_FOLDER: Final = ".fuzzfarm-absent-packages"
_ABSENT: Final = b'raise ModuleNotFoundError(f"No module named {__name__!r}", name=__name__)\n'


def hiding(revision: Revision, changed: Sequence[pathlib.Path], own: Sequence[str]) -> list[str]:
    """Return a folder whose modules fail like absent ones, if the changed files add packages.

    `own` has the folders with the revision's own packages.
    """
    today = Installed.of_project(revision.today(revision.project))
    code = [str(folder / name) for folder in revision.around_project() for name in ("", "src")]
    modules = [
        module
        for package in _added(revision, changed, own, today)
        for module in today.modules_of(package)
        # The package may replace a copy in the repository, or a package of another name.
        if module not in sys.stdlib_module_names and not PathFinder.find_spec(module, [*own, *code])
    ]
    if not modules:
        return []
    folder = revision.checkout / _FOLDER
    folder.mkdir(exist_ok=True)
    for module in modules:
        write_atomic(folder / f"{module}.py", _ABSENT, durable=False)
    return [str(folder)]


def _added(
    revision: Revision, changed: Sequence[pathlib.Path], own: Sequence[str], today: Installed
) -> set[str]:
    """Return the installed packages that only the working tree needs."""
    named: set[str] = set()
    for file in changed:
        before, after = map(python_files.selecting_lines, (file, revision.today(file)))
        named |= python_files.names_in("\n".join(after - before))
    # The process that runs the revision also runs fuzzfarm, and loads each installed plugin.
    wanted = {"fuzzfarm", "pytest", *today.plugins()}
    for folder in revision.around_project():
        for file in python_files.files_in(folder):
            if file.name not in LOCK_FILES or file not in changed:  # or else `own` has all of it
                wanted |= python_files.names_in("\n".join(python_files.selecting_lines(file)))
    needed = Installed([*own, *today.folders]).needed_by(wanted)
    needed |= Installed([*own, *farm_packages.folders()]).versions.keys()
    return today.needed_by(named) - needed - today.local()
