"""Finds out which Python a path or an environment stands for."""

from __future__ import annotations

import pathlib
import shutil
import subprocess
import sys
from typing import Final, NamedTuple

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.processes import python_children

OLDEST: Final = (3, 11)
PROBE_LIMIT_S: Final = deadlines.scaled(60.0)
_PROBE: Final = (
    "import sys, _imp; print(); print(*sys.path, sep=':'); "
    "print(sys.implementation.name, '%d.%d.%d' % sys.version_info[:3], "
    "_imp.extension_suffixes()[0], sys.prefix)"
)
_FIX: Final = "name a working environment with --python"


class Interpreter(NamedTuple):
    """A Python interpreter with its environment."""

    executable: str
    version: str
    abi: str
    """The suffix of its extension modules. Interpreters with the same one can share packages."""
    prefix: str
    folders: tuple[str, ...]
    """The folders from which it imports."""

    @property
    def markers(self) -> dict[str, str]:
        """The values with which the marker of a requirement is evaluated for this interpreter."""
        short = self.version.rpartition(".")[0]
        return {"python_version": short, "python_full_version": self.version, "extra": ""}

    @property
    def is_current(self) -> bool:
        """Whether this process already runs in its environment."""
        return pathlib.Path(self.prefix).resolve() == pathlib.Path(sys.prefix).resolve()


def probe(given: str) -> Interpreter:
    """Return the interpreter of an environment's folder, of a path or of a program on PATH.

    Raise FarmError if there is none, and MissingError if the farm cannot run in it.
    """
    executable = _executable(given)
    try:
        done = python_children.run([executable, "-I", "-c", _PROBE], PROBE_LIMIT_S)
        done.check_returncode(executable)
        *_, path, description = ["", *done.stdout.splitlines()]
        name, version, abi, prefix = description.split(" ", 3)
        numbers = tuple(map(int, version.split(".")))
    except (OSError, subprocess.SubprocessError, ValueError) as error:
        raise FarmError(f"{executable} does not run as Python 3: {_FIX}") from error
    if name != "cpython" or numbers < OLDEST:
        raise MissingError(
            f"{given} is {name} {version}, and fuzzfarm needs CPython 3.11 or newer: create an "
            "environment with such a Python, and name it with --python"
        )
    return Interpreter(executable, version, abi, prefix, tuple(path.split(":")))


def _executable(given: str) -> str:
    if not given:
        raise FarmError("--python needs a value: name an interpreter or a virtual environment")
    path = pathlib.Path(given)
    found = shutil.which(path / "bin" / "python" if path.is_dir() else given)
    if found is None:
        raise FarmError(f"there is no Python interpreter at {given}: {_FIX}")
    # A virtual environment is recognized by the path of its link, so that is not resolved.
    return str(pathlib.Path(found).absolute())
