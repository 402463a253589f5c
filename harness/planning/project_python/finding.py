"""Finds the project's environment: from an option, the variables, `.venv` or an earlier run.

Every command starts with this, so the module imports only what loads at once.
"""

from __future__ import annotations

import os
import sys

from fuzzfarm.targets.support.project_folders import nearest

REMEMBERED = "python"
"""The file in the state directory that names the interpreter of the last `fuzz run --python`."""
_TOOL_MARKERS = ("uv-receipt.toml", "pipx_metadata.json")


def remember(python: str | None) -> None:
    """Record the interpreter in which the crashes of this state directory are to be replayed."""
    try:
        if python is None:
            os.unlink(_remembered_file())
            return
        from pathlib import Path

        from fuzzfarm.harness.support.home import open_home

        open_home(Path(_remembered_file()).parent)
        Path(_remembered_file()).write_text(python, encoding="utf-8")
    except OSError:  # the run itself reports a state directory that cannot be written
        return


def is_tool() -> bool:
    """Return whether `uv tool install` or pipx made the environment that the farm is in."""
    return any(os.path.exists(f"{sys.prefix}/{name}") for name in _TOOL_MARKERS)


def take_option(words: list[str], option: str) -> str | None:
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


def state_directory() -> str:
    """Return the state directory that the command will use."""
    home = take_option(sys.argv.copy(), "--home") or os.environ.get("FUZZ_HOME")
    return home or nearest(".fuzz")


def _remembered_file() -> str:
    return os.path.join(state_directory(), REMEMBERED)


def remembered() -> str | None:
    """Return the interpreter that `remember` recorded, if it still exists."""
    try:
        with open(_remembered_file(), encoding="utf-8") as file:
            python = file.read().strip()
    except (OSError, ValueError):
        return None
    return python if os.path.isfile(python) else None


def environment() -> str | None:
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
