"""Puts a folder of shims before PATH, so that a build's compilers get the flags for coverage.

A shim sees the real arguments, folder and environment of each call, even below `make` or a script.
No single variable could add flags to those of `.cargo/config.toml`, or to a plain `cc`.
"""

from __future__ import annotations

import dataclasses
import functools
import hashlib
import os
import pathlib
import re
import shlex
import sys
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.jobs.instrumenting import toolchains
from fuzzfarm.harness.jobs.instrumenting.toolchains import Scope
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.binaries import builds

_TOOL: Final = re.compile(r"cargo|go|(?:cc|c\+\+|gcc|g\+\+|clang|clang\+\+)(?:-\d+)?")


def instrumented(build: builds.Build, scope: Scope, home: pathlib.Path) -> builds.Build:
    """Return a build whose compilers add coverage. Raise FarmError if the shims cannot be made."""
    folder = (home / builds.FOLDER / "shims").absolute()
    path = os.environ.get("PATH", os.defpath)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for name in set(_tools(path)):
            _write(folder / name, _script(name, folder))
    except OSError as error:
        raise FarmError(
            f"{folder} cannot be written: {error.strerror}: choose another state directory with "
            "--home DIR"
        ) from error
    variables = {"PATH": f"{folder}{os.pathsep}{path}", toolchains.SCOPE: scope.value}
    return dataclasses.replace(build, variables={**build.variables, **variables})


@functools.cache
def version() -> str:
    """Return a digest of all that decides how the shims change a build."""
    files = (pathlib.Path(toolchains.__file__), *sorted(toolchains.RUNTIME.iterdir()))
    return hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()


def _tools(path: str) -> Iterator[str]:
    """Yield the names of the installed tools. A shim for any other would mislead `configure`."""
    for folder in filter(os.path.isdir, path.split(os.pathsep)):
        if os.access(folder, os.R_OK):
            names = (file.name for file in pathlib.Path(folder).iterdir())
            yield from filter(_TOOL.fullmatch, names)


def _script(name: str, folder: pathlib.Path) -> str:
    # The build's own PYTHONPATH belongs to the project, and may be that of another revision.
    code = (
        f"import sys; sys.path[:] = {[it for it in sys.path if it]!r}; "
        f"from {toolchains.__name__} import main; main(*sys.argv[1:])"
    )
    words = (sys.executable, "-I", "-c", code, str(folder), name)
    return f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n'


def _write(file: pathlib.Path, text: str) -> None:
    """Replace a shim in one step, because another command's build may be running it."""
    content = os.fsencode(text)
    if file.is_file() and file.read_bytes() == content:
        return
    partial = file.with_name(f".{file.name}.{os.getpid()}")
    partial.write_bytes(content)
    partial.chmod(0o755)
    partial.replace(file)
