"""Asks `go list` which files go into a Go package or program."""

from __future__ import annotations

import functools
import os
import pathlib
import re
import subprocess
from typing import Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.toolkit.binaries.elf import Elf

_TIMEOUT_S: Final = deadlines.scaled(120.0)
_FORMAT: Final = "".join(
    "{{range ." + field + "}}{{$.Dir}}/{{println .}}{{end}}"
    for field in ("GoFiles", "CgoFiles", "CFiles", "CXXFiles", "HFiles", "EmbedFiles")
)


@functools.cache
def of_package(folder: pathlib.Path, *arguments: str) -> frozenset[pathlib.Path]:
    """Return the files of a package and its imports, or none if go fails in this folder."""
    try:
        done = subprocess.run(
            ["go", "list", "-e", "-deps", "-f", _FORMAT, *arguments],
            cwd=folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=_TIMEOUT_S,
            check=True,
        )
    except (OSError, subprocess.SubprocessError):
        return frozenset()
    return frozenset(pathlib.Path(os.fsdecode(line)).resolve() for line in done.stdout.splitlines())


def of_program(program: Elf, folder: pathlib.Path) -> frozenset[pathlib.Path]:
    """Return the files of the package that a program names as its own, with its build tags."""
    text = program.section(".go.buildinfo").decode(errors="replace")
    package = re.search(r"path\t(\w\S*)\n", text)
    if package is None:
        return frozenset()
    arguments = re.findall(r"^build\t(-tags=\S+)$", text, re.MULTILINE)
    if package[1].endswith(".test"):
        arguments.append("-test")
    return of_package(folder, *arguments, package[1].removesuffix(".test"))
