"""The first step of every command: find the project's environment, and continue there.

Most commands stay where they are, so this module imports only what loads at once.
"""

from __future__ import annotations

import os
import sys

from fuzzfarm.harness.planning.project_python import finding
from fuzzfarm.targets.support import farm_packages

_NEED_NO_PROJECT = frozenset(("-h", "--help", "--version"))


def enter(program: str, package: str) -> None:
    """Replace this process with the same command in the project's interpreter, if there is one.

    `package` has the module `cli` of the program. Return if the command is to go on in this
    process. Raise FarmError if the project's interpreter cannot be used.
    """
    _switch(program, package)
    if os.path.isdir(f"{finding.state_directory()}/instrumented"):
        import pathlib

        from fuzzfarm.harness.support.home import Home

        Home(pathlib.Path(finding.state_directory())).expose_instrumented()


def _switch(program: str, package: str) -> None:
    named = finding.take_option(sys.argv, "--python")
    farm_packages.prefer_own_libraries()
    if farm_packages.folders() and named is None:  # this is already the project's interpreter
        return
    if not sys.argv[1:] or not _NEED_NO_PROJECT.isdisjoint(sys.argv):
        return
    if named is None and (program == "triage" or sys.argv[1] == "replay"):
        named = finding.remembered()
    elif sys.argv[1] == "run":
        finding.remember(None)
    found = named if named is not None else finding.environment()
    if found is None:
        return
    from fuzzfarm.harness.planning.project_python import switch

    switch.continue_in(found, program, package, is_named=named is not None)


def description() -> str:
    """Return the version and the location of the interpreter that runs the code under test."""
    inside = sys.prefix.removeprefix(f"{os.getcwd()}/")
    return f"Python {sys.version.split()[0]} in {inside}"
