"""Finds out whether the code of a job has changed since the latest run in its history."""

from __future__ import annotations

import contextlib
import enum
import pathlib
import shlex
from collections.abc import Iterator, Mapping

from fuzzfarm.harness.failures.meaning import digest
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.discovery.requirements import installed
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.kinds import spelled


class ChangeNearness(enum.IntEnum):
    """The nearness of the latest change to a job."""

    NONE = enum.auto()
    PACKAGE = enum.auto()
    """The change is somewhere in the code under test, as it is on most nights of a project."""
    OWN_FILE = enum.auto()
    """The change is in the file that defines the job's function, harness or tests."""


def code_of(job: Job) -> str:
    """Return the version and the digest of the code under test, or "" if it cannot be read."""
    with contextlib.suppress(OSError, FarmError):
        return f"{job.subject_version or ''} {job.source}"
    return ""


def code_with_packages(job: Job) -> str:
    """Return a digest of the code under test and of the versions of the installed packages."""
    packages = job.packages
    return digest(code_of(job) + (packages.own + packages.shared if packages else ""))


def conditions_of(job: Job) -> str:
    """Return a digest of the settings and the rules by which the job's inputs are judged."""
    check = job.selected.check
    subject = job.selected.subject
    settings = CommonSettings.of_subject(subject)
    rules = (
        sorted(settings.declarations),
        settings.only_allow,
        settings.allow,
        check.detect,
        sorted(job.contract.lacks),
    )
    return digest(repr((installed("fuzzfarm"), rules, check.memory_mib)))


def files_of(job: Job) -> dict[str, str]:
    """Return the digests of the job's own files and of its packages, by their relative paths.

    Unlike `code_of`, these can be compared in a checkout in which nothing is installed.
    """
    root = project_root().resolve()
    paths = {path.resolve() for path in _paths(job, root) if path.exists()}
    inside = sorted(path for path in paths if path.is_relative_to(root))
    return {str(path.relative_to(root)): _digest(path) for path in inside}


def change_in(files: Mapping[str, str]) -> ChangeNearness:
    """Compare an earlier result of `files_of`, which may come from anywhere, with the project."""
    root = project_root().resolve()
    change = ChangeNearness.NONE
    for name, before in files.items():
        with contextlib.suppress(OSError, ValueError):
            path = (root / name).resolve(strict=True)
            if path.is_relative_to(root) and _digest(path) != before:
                change = max(
                    change, ChangeNearness.OWN_FILE if path.is_file() else ChangeNearness.PACKAGE
                )
    return change


def _paths(job: Job, root: pathlib.Path) -> Iterator[pathlib.Path]:
    subject = job.selected.subject
    if job.engine.capabilities.tests_project:
        words = shlex.split(spelled(job.selected.subject_name).argument)
        tests = (word.partition("::")[0] for word in words)
        yield from (pathlib.Path(file) for file in tests if file.endswith(".py"))
        yield pathlib.Path.cwd()
        return
    if subject.described is not None and subject.described.source:
        yield pathlib.Path(subject.described.source)
    for module in subject.instrument:
        for folder in (root, root / "src"):
            yield folder / module.replace(".", "/")
            yield folder / f"{module.replace('.', '/')}.py"


def _digest(path: pathlib.Path) -> str:
    from fuzzfarm.harness.engines import source_digest  # it reads metadata, which is slow to import

    with contextlib.suppress(OSError):
        return source_digest.of_project(path)
    return ""
