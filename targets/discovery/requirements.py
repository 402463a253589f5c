"""Finds the unmet requirements of a subject, and explains how to install them."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support import farm_packages
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.platform import IS_LINUX, lack_of_linux
from fuzzfarm.targets.toolkit.kinds import Subject

if TYPE_CHECKING:
    from packaging.requirements import Requirement

PROGRAM = "program:"
DEBIAN = {"mariadbd": "mariadb-server", "haproxy": "haproxy"}
"""The Debian and Ubuntu package that provides each program."""
EVERYTHING = "FUZZ_REQUIRE"
"""The environment variable that, if set to `all`, makes every missing requirement an error."""
MOST_NAMED = 4
"""The number of subjects with missing packages beyond which they are only counted."""
Install = Callable[[Sequence[str]], str]
"""A function that returns the command that installs some packages."""


def check_requirements(subject: Subject, pinned: bool = False) -> list[str]:
    """Return the requirements of `subject` that this machine does not meet.

    With `pinned`, only programs are checked, because a pinned environment brings its own packages.
    """
    return [
        requirement
        for requirement in subject.requires
        if not (pinned and not requirement.startswith(PROGRAM)) and not is_met(requirement)
        if not _is_replaced(requirement, subject)
    ]


def _is_replaced(requirement: str, subject: Subject) -> bool:
    """Return whether a built-in subject gets the farm's version in place of the project's."""
    if requirement.startswith(PROGRAM) or not subject.adapter.startswith("fuzzfarm."):
        return False
    if subject.package and farm_packages.is_in_project(subject.package):
        return False
    module = read(requirement).name.lower().replace("-", "_")
    return module in farm_packages.conflicts() and module not in farm_packages.TEST_TOOLS


def is_third_party(subject: Subject) -> bool:
    """Return whether a built-in subject is a package, a program or part of the standard library."""
    is_program = any(text.startswith(PROGRAM) for text in subject.requires)
    modules = {name.partition(".")[0] for name in subject.instrument}
    is_standard = bool(modules) and modules <= sys.stdlib_module_names
    return not subject.argument and (subject.package is not None or is_program or is_standard)


def is_met(requirement: str) -> bool:
    """Return whether the required program is on PATH, or a matching distribution is installed."""
    if requirement.startswith(PROGRAM):
        return program(requirement.removeprefix(PROGRAM)) is not None
    wanted = read(requirement)
    if wanted.marker is not None and not wanted.marker.evaluate():
        return True
    version = installed(wanted.name)
    return version is not None and wanted.specifier.contains(version, prereleases=True)


def program(name: str) -> str | None:
    """Return the path of a program, or None if it is not installed.

    The search covers PATH and `/usr/sbin`, where Debian installs servers and which is only on
    root's PATH.
    """
    usual = "/usr/bin" in os.get_exec_path()
    return shutil.which(name) or (shutil.which(name, path="/usr/sbin") if usual else None)


def installed(package: str) -> str | None:
    """Return the version of a distribution in the farm's environment, or None if it is absent."""
    import importlib.metadata

    try:
        return importlib.metadata.version(package)
    except importlib.metadata.PackageNotFoundError:
        return None


def read(requirement: str) -> Requirement:
    """Parse a requirement. Raise FarmError if it is malformed, a path or a URL."""
    from packaging.requirements import InvalidRequirement, Requirement

    try:
        wanted = Requirement(requirement)
    except InvalidRequirement as error:
        reason = str(error).splitlines()[0]
        raise FarmError(
            f"malformed requirement {requirement!r}: {reason}: write e.g. 'hiredis<3'"
        ) from error
    if wanted.url is not None:
        raise FarmError(f"requirement {requirement!r} is a URL or path: name a version instead")
    return wanted


def has_engine(item: Selected) -> bool:
    """Return whether the engine of a job's check is installed.

    The engine always comes from the farm's environment, even if the subject's version is pinned.
    """
    return item.check.engine_requires is None or is_met(item.check.engine_requires)


def complaint(item: Selected, pinned: bool = False) -> str | None:
    """Return one line with a job's missing requirements and the fix, or None if it can run."""
    if line := platform_line(item):
        return line
    if not has_engine(item):
        return engine_line(item)
    missing = check_requirements(item.subject, pinned=pinned or item.version is not None)
    if not missing:
        return None
    return line_of(item.subject_name, item.found.name, missing, installer(item.is_users))


def platform_line(item: Selected) -> str:
    """Return the line for a job that needs Linux on another platform, or else ""."""
    if IS_LINUX:
        return ""
    from fuzzfarm.targets.discovery.server_subjects import entry_of  # Linux does not need it

    if (server := entry_of(item.subject)) and server.command:
        return lack_of_linux(f"starting the server {item.subject_name}")
    check = f"check {item.check_name} of {item.found.name}"
    return lack_of_linux(check) if item.check.needs_linux else ""


def installer(is_users: bool) -> Install:
    """Return the advice for the packages of the user's code, or for those of a built-in target."""
    from fuzzfarm.targets.support import install_advice  # few commands need it

    return install_advice.for_project if is_users else install_advice.for_farm


def engine_line(item: Selected, install: Install | None = None) -> str:
    """Return the line for a check whose engine is not installed."""
    requirement = item.check.engine_requires or ""
    command = (install or installer(is_users=False))([requirement])
    return f"check {item.check_name} of {item.found.name} needs {requirement}: {command}"


def line_of(
    subject_name: str, target_name: str, missing: list[str], install: Install | None = None
) -> str:
    """Return a line like `subject redis-py of resp needs redis>=5: COMMAND`."""
    programs = [entry.removeprefix(PROGRAM) for entry in missing if entry.startswith(PROGRAM)]
    packages = [entry for entry in missing if not entry.startswith(PROGRAM)]
    needs = ", ".join([*packages, *(f"program {name}" for name in programs)])
    remedies = [(install or installer(is_users=False))(packages)] if packages else []
    remedies += [f"put {' and '.join(programs)} on PATH"] if programs else []
    if debian := [DEBIAN[name] for name in programs if name in DEBIAN]:
        remedies[-1] += f" (apt install {' '.join(debian)})"
    return f"subject {subject_name} of {target_name} needs {needs}: {', and '.join(remedies)}"


def require(
    selected: Iterable[Selected], everything: bool | None = None, pinned: bool = False
) -> tuple[list[Selected], list[str]]:
    """Return the jobs that can run, and lines about the unmet requirements of the others.

    Raise MissingError instead of skipping a job if `everything` is true, if the job's subject was
    selected by name, or if no job is left. `everything` defaults to whether `FUZZ_REQUIRE` is
    `all`.

    `pinned` means that all jobs run in pinned environments (`--with`), which bring their own
    packages.
    """
    if everything is None:
        everything = os.environ.get(EVERYTHING) == "all"
    runnable: list[Selected] = []
    lacking: list[Selected] = []
    for item in selected:
        if complaint(item, pinned) is None:
            runnable.append(item)
        else:
            lacking.append(item)
    fatal = lacking
    if runnable and not everything:
        fatal = [item for item in lacking if item.named and has_engine(item)]
    if fatal:
        raise MissingError("; ".join(_complaints(fatal, pinned)))
    return runnable, _complaints(lacking, pinned)


def _complaints(items: Iterable[Selected], pinned: bool) -> list[str]:
    """Return the lines about jobs that cannot run, with one command for all missing packages.

    Separate commands would undo each other, because uv removes from a tool what is not named again.
    """
    lines: dict[str, None] = {}
    groups: dict[bool, list[tuple[Selected, list[str]]]] = {}
    for item in items:
        missing = check_requirements(item.subject, pinned or item.version is not None)
        if platform_line(item) or any(text.startswith(PROGRAM) for text in missing):
            lines[str(complaint(item, pinned))] = None
            continue
        if missing:
            groups.setdefault(item.is_users, []).append((item, missing))
        if not has_engine(item):
            groups.setdefault(False, []).append((item, []))
    return [*lines, *(_joint_line(jobs, installer(is_users)) for is_users, jobs in groups.items())]


def _joint_line(jobs: Iterable[tuple[Selected, list[str]]], install: Install) -> str:
    """Return one line for jobs with the packages that they lack. No package means the engine."""
    names: dict[tuple[str, str], dict[str, None]] = {}
    needed: list[str] = []
    for item, missing in jobs:
        kind, name = ("subject", item.subject_name) if missing else ("check", item.check_name)
        names.setdefault((kind, item.found.name), {})[name] = None
        needed += missing or [str(item.check.engine_requires)]
    owners = " and ".join(
        f"{kind}{'s' if len(group) > 1 else ''} {', '.join(group)} of {target}"
        for (kind, target), group in names.items()
    )
    packages = list(dict.fromkeys(needed))
    count = sum(map(len, names.values()))
    if count == 1:
        return f"{owners} needs {', '.join(packages)}: {install(packages)}"
    if count > MOST_NAMED:
        kinds = " and ".join(dict.fromkeys(f"{kind}s" for kind, _ in names))
        owners = f"{count} {kinds} of {', '.join(dict.fromkeys(target for _, target in names))}"
    return f"{owners} need packages: {install(packages)}"
