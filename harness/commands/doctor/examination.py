"""Combines the checks of `fuzz doctor`."""

from __future__ import annotations

import os
import pathlib
import platform
import shutil
import sys

from fuzzfarm.harness.commands.doctor import libraries, project, servers, toolchains
from fuzzfarm.harness.jobs import sandbox_probe
from fuzzfarm.harness.jobs.prerequisites import Prerequisite
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import host

GIB = 1024**3
MIN_DISK_BYTES = 1 * GIB
MIN_MEMORY_BYTES = 2 * GIB


def examine(home: pathlib.Path, registry: Registry, *, everything: bool) -> list[Prerequisite]:
    """Check the basics and the project. With `everything`, add what the project does not use."""
    basics, protections = basic_checks(home), sandbox_probe.protections()
    of_project, used = project.of_project(registry)
    of_libraries = libraries.of_slow_libraries(used, everything=everything)
    found = [*basics, *of_libraries, *protections]
    known = {item.detail for item in found}
    found += [item for item in of_project if item.detail not in known]
    if not everything:
        return found
    others = [
        servers.of_partitions(),
        servers.of_valkey(),
        project.of_cluster_extra(),
        *toolchains.of_toolchains(),
        *of_subjects(registry),
    ]
    checked = {item.what for item in found}
    return [*found, *(item for item in others if item.what not in checked)]


def of_subjects(registry: Registry) -> list[Prerequisite]:
    """Check whether the requirements of each subject are met."""
    findings = []
    for found in registry.found.values():
        install = requirements.installer(is_users=not found.built_in)
        for name, subject in found.target.subjects.items():
            what = f"{found.name}@{name}"
            if missing := requirements.check_requirements(subject):
                detail = requirements.line_of(name, found.name, missing, install)
                findings.append(Prerequisite(what, "missing", detail))
                continue
            version = requirements.installed(subject.package) if subject.package else None
            detail = f"{subject.package} {version}" if version else "no package needed"
            findings.append(Prerequisite(what, "ok", detail))
    return findings


def basic_checks(home: pathlib.Path) -> list[Prerequisite]:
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
