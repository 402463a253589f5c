"""The first step of every command: find the project's environment, and continue there.

Most commands stay where they are, so this module imports only what loads at once.
"""

from __future__ import annotations

import os
import sys

from fuzzfarm.targets.support import farm_packages

OPTION = "--python"
HELP = (
    "Run the project's code in this interpreter or environment. The default is the active "
    "virtual environment, or else .venv."
)
REMEMBERED = "python"
"""The file in the state directory that names the interpreter of the last `fuzz run --python`."""
_NEED_NO_PROJECT = frozenset(("-h", "--help", "--version"))
_TOOL_MARKERS = ("uv-receipt.toml", "pipx_metadata.json")


def enter(program: str, package: str) -> int | None:
    """Replace this process with the same command in the project's interpreter, if there is one.

    `package` has the module `cli` of the program. Return None if the command is to go on in this
    process, or else the exit code of an error that has been printed.
    """
    named = _take_option(sys.argv, OPTION)
    farm_packages.prefer_own_libraries()
    if farm_packages.folders() and named is None:  # this is already the project's interpreter
        return None
    if not sys.argv[1:] or not _NEED_NO_PROJECT.isdisjoint(sys.argv):
        return None
    if named is None and (program == "triage" or sys.argv[1] == "replay"):
        named = _remembered()
    elif sys.argv[1] == "run" and os.path.exists(_remembered_file()):
        remember(None)
    found = named if named is not None else _environment()
    if found is None:
        return None
    from fuzzfarm.harness.project_python import switch

    return switch.continue_in(found, program, package, is_named=named is not None)


def remember(python: str | None) -> None:
    """Record the interpreter in which the crashes of this state directory are to be replayed."""
    try:
        if python is None:
            os.unlink(_remembered_file())
            return
        from pathlib import Path

        from fuzzfarm.harness.home import open_home

        open_home(Path(_remembered_file()).parent)
        Path(_remembered_file()).write_text(python, encoding="utf-8")
    except OSError:  # the run itself reports a state directory that cannot be written
        return


def is_tool() -> bool:
    """Return whether `uv tool install` or pipx made the environment that the farm is in."""
    return any(os.path.exists(f"{sys.prefix}/{name}") for name in _TOOL_MARKERS)


def description() -> str:
    """Return the version and the location of the interpreter that runs the code under test."""
    inside = sys.prefix.removeprefix(f"{os.getcwd()}/")
    return f"Python {sys.version.split()[0]} in {inside}"


def _take_option(words: list[str], option: str) -> str | None:
    """Remove an option from a command line, and return its last value; None if it is absent."""
    value, at = None, 1
    while at < len(words) and words[at] != "--":
        name, equals, rest = words[at].partition("=")
        if name != option:
            at += 1
            continue
        value = rest if equals else "".join(words[at + 1 : at + 2])
        del words[at : at + (1 if equals else 2)]
    return value


def _remembered_file() -> str:
    home = _take_option(sys.argv.copy(), "--home") or os.environ.get("FUZZ_HOME") or ".fuzz"
    return os.path.join(home, REMEMBERED)


def _remembered() -> str | None:
    try:
        with open(_remembered_file(), encoding="utf-8") as file:
            python = file.read().strip()
    except (OSError, ValueError):
        return None
    return python if os.path.isfile(python) else None


def _environment() -> str | None:
    """Return the project's environment or interpreter; None if the farm is installed in it."""
    found = _active() or _dot_venv()
    if found is None:
        # A tool's own packages must not stand in for a project that has no environment.
        return str(vars(sys)["_base_executable"]) if is_tool() else None
    return None if os.path.realpath(found) == os.path.realpath(sys.prefix) else found


def _active() -> str | None:
    is_conda = os.environ.get("CONDA_DEFAULT_ENV") not in (None, "base")
    return os.environ.get("VIRTUAL_ENV") or (os.environ.get("CONDA_PREFIX") if is_conda else None)


def _dot_venv() -> str | None:
    """Return the `.venv` of the working directory, or of a project or workspace around it."""
    try:
        start = folder = os.getcwd()
    except OSError:  # the command reports a working directory that has been removed
        return None
    while True:
        is_repository = os.path.exists(f"{folder}/.git")
        is_project = folder == start or is_repository or os.path.exists(f"{folder}/pyproject.toml")
        if is_project and os.path.exists(f"{folder}/.venv/pyvenv.cfg"):
            return f"{folder}/.venv"
        if is_repository or folder == os.path.dirname(folder):
            return None
        folder = os.path.dirname(folder)
