"""Finds the packages that an exported test needs."""

from __future__ import annotations

import functools
import importlib.metadata
import re
import sys
from collections.abc import Mapping

from fuzzfarm.harness.jobs.environments import wanted_requirements
from fuzzfarm.targets.discovery.requirements import PROGRAM, installed
from fuzzfarm.targets.toolkit.kinds import for_check
from fuzzfarm.triage.export.cases import ExportCase
from fuzzfarm.triage.export.closure import Closure
from fuzzfarm.triage.export.statements import is_standard


def of_check_and_subject(case: ExportCase) -> tuple[str, ...]:
    """Return the packages and programs that the check and the subject declare."""
    return for_check(case.subject, case.pattern.subject or "", case.check).requires


def needed(case: ExportCase, closure: Closure) -> list[str]:
    """Return the pip requirements of the environment in which the crash occurred."""
    subject, with_ = case.subject, case.crash.example.requirements
    has_stand_in = case.subject.adapter.endswith("_anywhere")
    needed = ["pytest", *other_packages(case, closure).values()]
    needed += ["atheris"] if case.harness and not has_stand_in else []
    if case.examples:
        needed.append("hypothesis")
    if subject.package is not None:
        needed[1:1] = wanted_requirements(subject, case.pattern.version, with_) or [subject.package]
    else:
        needed[1:1] = [text for text in of_check_and_subject(case) if not text.startswith(PROGRAM)]
    return needed


def other_packages(case: ExportCase, closure: Closure) -> dict[str, str]:
    """Return the requirement for each third-party module, other than the subject, that is imported.

    The result is empty if the crash occurred in a separate pinned environment, because that
    environment contained only the subject's requirements.
    """
    subject, with_ = case.subject, case.crash.example.requirements
    # Without atheris, fuzzfarm or the user's own dependencies, the test must fail and not skip.
    if case.harness or case.starts_server or subject.of_target:
        return {}
    if subject.package is not None and (
        with_ or _version(subject.package, tuple(sys.path)) != case.pattern.version
    ):
        return {}
    own = {name.partition(".")[0] for name in subject.instrument}
    tops = {name.partition(".")[0] for name in closure.foreign if not is_standard(name)} - own
    if not tops:
        return {}
    providers = _providers(tuple(sys.path))
    listed = [subject.package or "", *subject.requires]
    known = {name_in(text) for text in listed}
    others: dict[str, str] = {}
    for top in sorted(tops & providers.keys()):  # a module that is not installed was not needed
        package = providers[top][0]
        if canonical(package) not in known:
            others[top] = f"{package}=={_version(package, tuple(sys.path))}"
    return others


@functools.cache
def _providers(_path: tuple[str, ...]) -> Mapping[str, list[str]]:
    """Return the distributions that provide each top-level module. This scans all of them."""
    return importlib.metadata.packages_distributions()


@functools.cache
def _version(package: str, _path: tuple[str, ...]) -> str | None:
    return installed(package)


def name_in(requirement: str) -> str:
    """Return the canonical name of the package in a requirement."""
    return canonical(re.split(r"[^\w.-]", requirement, maxsplit=1)[0])


def canonical(package: str) -> str:
    """Return the name of a package as an index compares it."""
    return re.sub(r"[-_.]+", "-", package).lower()
