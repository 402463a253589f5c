"""Restarts a command in the project's interpreter, without changing the project's environment.

The command itself moves there, and not only its workers, because it imports the project's targets
and reads the versions of its packages.
"""

from __future__ import annotations

import contextlib
import hashlib
import importlib.machinery
import json
import os
import pathlib
import signal
import sys
import urllib.parse

from fuzzfarm.harness.planning.project_python import conflicts, finding
from fuzzfarm.harness.planning.project_python.interpreter import Interpreter, probe
from fuzzfarm.harness.support import early_start, signals
from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.targets.support import farm_packages, status_line
from fuzzfarm.targets.support.errors import FarmError, MissingError

_PROGRAM = "import sys; sys.argv[0] = {!r}; from {}.cli import main; sys.exit(main())"


def continue_in(given: str, program: str, package: str, *, is_named: bool) -> None:
    """Replace this process with the command in the given environment.

    Return if the farm is installed there. Raise FarmError if the environment cannot be used.
    """
    try:
        if not is_named and _has_project():
            return
        python = probe(given)
        if is_named and sys.argv[1] == "run":
            finding.remember(python.executable)
        if python.is_current:
            return
        variables = variables_for(python)
    except FarmError:
        signals.release()  # a signal may have caused the error, by ending a child process
        raise
    status_line.stop()
    # The new process unblocks these signals once it has its handlers.
    signal.pthread_sigmask(signal.SIG_BLOCK, signals.ENDING)
    if signals.received():
        raise KeyboardInterrupt
    words = [python.executable, "-P", "-c", _PROGRAM.format(program, package), *sys.argv[1:]]
    os.execve(python.executable, words, variables)


def variables_for(python: Interpreter) -> dict[str, str]:
    """Return the environment variables with which an interpreter can import the farm.

    Raise MissingError if the packages that the farm needs cannot be provided for it.
    """
    cache = code_cache.folder()
    if cache is None:
        raise MissingError("there is no writable cache folder: set XDG_CACHE_HOME to one")
    own = farm_packages.folders() or _site_packages()
    folders = own
    if python.abi != importlib.machinery.EXTENSION_SUFFIXES[0]:
        from fuzzfarm.harness.planning.project_python import packages

        folders = [str(packages.provide(python, own, cache / code_cache.PACKAGES))]
    variables = {name: value for name, value in os.environ.items() if name != "VIRTUAL_ENV"}
    variables |= farm_packages.variables(python.prefix, folders, conflicts.find(python, folders))
    variables["PYTHONPATH"] = _joined(_import_folder(cache), os.environ.get("PYTHONPATH"))
    # Tests may start the project's own programs, and the farm needs its uv.
    scripts = (pathlib.Path(python.executable).parent, pathlib.Path(sys.executable).parent)
    is_virtual = pathlib.Path(python.prefix, "pyvenv.cfg").exists()
    path = os.environ.get("PATH", os.defpath)
    variables["PATH"] = _joined(scripts[0] if is_virtual else None, path, scripts[1])
    return variables | ({"VIRTUAL_ENV": python.prefix} if is_virtual else {})


def _joined(*paths: object) -> str:
    return os.pathsep.join(str(path) for path in paths if path)


def _site_packages() -> list[str]:
    return [path for path in sys.path if path.endswith("-packages") and pathlib.Path(path).is_dir()]


def _import_folder(cache: pathlib.Path) -> pathlib.Path:
    """Return a folder that holds a link to the farm and nothing else."""
    farm = pathlib.Path(early_start.ROOT, "fuzzfarm").resolve()
    folder = cache / code_cache.LINKS / hashlib.sha256(bytes(farm)).hexdigest()[:16]
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with contextlib.suppress(FileExistsError):
            (folder / "fuzzfarm").symlink_to(farm)
    except OSError as error:
        raise MissingError(f"{folder}: {error.strerror}; set XDG_CACHE_HOME") from error
    return folder


def _has_project() -> bool:
    """Return whether the project around the working directory is installed next to the farm."""
    here = pathlib.Path.cwd().resolve()
    for folder in _site_packages():
        for file in pathlib.Path(folder).glob("*.dist-info/direct_url.json"):
            with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
                url = urllib.parse.urlsplit(json.loads(file.read_bytes())["url"])
                is_folder = url.scheme == "file" and not finding.is_tool()
                if is_folder and here.is_relative_to(urllib.parse.unquote(url.path)):
                    return True
    return False
