"""Checks what every run needs: Python, atheris, uv, memory and storage."""

from __future__ import annotations

import os
import pathlib
import platform
import shutil
import sys

from fuzzfarm.harness.commands.doctor import libraries
from fuzzfarm.harness.jobs.prerequisites import Prerequisite
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import host

GIB = 1024**3
MIN_DISK_BYTES = 1 * GIB
MIN_MEMORY_BYTES = 2 * GIB


def basics(home: pathlib.Path) -> list[Prerequisite]:
    """Check the prerequisites that do not depend on what the project fuzzes."""
    return [_python(), libraries.of_atheris(), _uv(), *_machine(), *of_home(home)]


def of_home(home: pathlib.Path) -> list[Prerequisite]:
    """Check that the state directory, which need not exist yet, is writable and has free space."""
    existing = next(folder for folder in (home, *home.absolute().parents) if folder.exists())
    writable = existing.is_dir() and os.access(existing, os.W_OK | os.X_OK)
    free = shutil.disk_usage(existing).free
    return [
        Prerequisite(
            "home",
            "ok" if writable else "missing",
            f"the state directory {home} is {'writable' if writable else 'not writable'}",
            "" if writable else "choose another directory with --home or FUZZ_HOME",
            required=True,
        ),
        Prerequisite(
            "disk",
            "ok" if free >= MIN_DISK_BYTES else "missing",
            f"{free / GIB:.1f} GiB free",
            "" if free >= MIN_DISK_BYTES else "free some space, or choose another disk with --home",
        ),
    ]


def _python() -> Prerequisite:
    ours = platform.python_implementation() == "CPython"
    detail = f"{platform.python_implementation()} {platform.python_version()} on "
    detail += f"{platform.system()} {platform.machine()}, in {sys.prefix}"
    remedy = "" if ours else "fuzzfarm needs CPython"
    return Prerequisite("python", "ok" if ours else "missing", detail, remedy, required=True)


def _uv() -> Prerequisite:
    from fuzzfarm.targets.support.uv_program import find_uv

    try:
        return Prerequisite("uv", "ok", find_uv())
    except MissingError as error:
        return Prerequisite("uv", "missing", str(error))


def _machine() -> list[Prerequisite]:
    cores = len(host.cores())
    memory = host.memory_bytes()
    enough = memory >= MIN_MEMORY_BYTES
    return [
        Prerequisite("cores", "ok", f"{cores} available"),
        Prerequisite(
            "memory",
            "ok" if enough else "missing",
            f"{memory / GIB:.1f} GiB",
            "" if enough else f"a worker may need up to {MIN_MEMORY_BYTES / GIB:.0f} GiB",
        ),
    ]
