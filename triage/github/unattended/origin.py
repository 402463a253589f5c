"""Reads from an issue which job found its crash, and checks whether that job still exists.

Others may have edited the issue. Its text is therefore only compared with names, and never run.
"""

from __future__ import annotations

import dataclasses
import os
import re
from typing import Final

from fuzzfarm.harness.crashes import subject_identity
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.lifecycle import is_local
from fuzzfarm.harness.crashes.renamed_tests import current_name
from fuzzfarm.harness.output.presentation.checkout_paths import repository_root
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.registry import DESCRIPTIONS, Registry
from fuzzfarm.targets.frontends.pytest import node_ids
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.project_folders import ROOT_MARKERS
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.user_code import project_root

# The issues of earlier versions have these facts only in their visible text.
_JOB: Final = re.compile(r"^Found by fuzzfarm as `crash-\w+` with `([^`\n]{1,300})`", re.MULTILINE)
_TEST: Final = re.compile(r"^test: (\w[\w./-]{0,200}\.py::[^\r\n]{1,300})", re.MULTILINE)
_LOCAL: Final = "Run this in a checkout"
_VERSION: Final = re.compile(r"==[\w.!+-]+| \(version [^)]*\)")

_TARGET: Final = re.compile(r"([\w-]+):[\w-]+@\S+")
_FILE: Final = re.compile(r"(\w[\w./-]{0,200}\.py)(?::\S+)?")
_FUNCTION: Final = re.compile(r"(\w{1,99}(?:\.\w{1,99})*):(\w+)[\w.]*")


@dataclasses.dataclass(frozen=True, slots=True)
class CrashOrigin:
    """The job and the test that found a crash. Each is empty if it is unknown."""

    job: str
    test: str
    is_local: bool
    """Whether the job ran code of the checkout."""


def job_name(selection: str) -> str:
    """Return a selection as users write it, without the version of its subject."""
    return _VERSION.sub("", short_form(selection))


def of_issue(body: str) -> CrashOrigin:
    """Return the origin of the crash that an issue describes."""
    job = _JOB.search(body)
    test = _TEST.search(body)
    return CrashOrigin(
        _VERSION.sub("", job[1]) if job else "", test[1] if test else "", _LOCAL in body
    )


def of_crash(crash: Crash) -> CrashOrigin:
    """Return the origin of a stored crash, with the name that its code or test has now."""
    crash = subject_identity.followed(crash)
    example = crash.example
    case = example.failure.case
    test = current_name(case.test, case.meaning) if case and case.test else ""
    return CrashOrigin(job_name(example.replay_selection), test, is_local(example.source))


def missing_part(origin: CrashOrigin, registry: Registry) -> str:
    """Return the test, file, function or target if the project certainly lacks it, or else ""."""
    root = project_root()
    name = origin.job.partition(" ")[0]
    if not origin.is_local or not any((root / marker).exists() for marker in ROOT_MARKERS):
        return ""
    if origin.test and node_ids.file_of_test(origin.test):
        return "" if node_ids.has_test(origin.test) else origin.test
    if file := _FILE.fullmatch(origin.test.partition("::")[0] or name):
        return "" if _has_file(file[1]) else file[1]
    # The publishing job has neither the project's packages nor its targets that fail to import.
    if os.environ.get(DESCRIPTIONS):
        return ""
    if function := _FUNCTION.fullmatch(name):
        return "" if _may_define(function[1], function[2]) else name
    if target := _TARGET.fullmatch(name):
        is_known = target[1] in registry.found or registry.broken or _has_module(target[1])
        return "" if is_known else target[1]
    return ""


def _has_file(file: str) -> bool:
    """Return whether this project has a file, or another project of the repository does."""
    if os.path.lexists(project_root() / file):
        return True
    repository = repository_root()
    listed = git.output_or_empty(repository, "ls-files", "-z", "--", f"*/{file}", file)
    return any(os.path.lexists(repository / name) for name in listed.split("\0")[:-1])


def _has_module(name: str) -> bool:
    path = name.replace(".", "/")
    module = locating.find(name, locating.search_folders())
    if module is not None and not module.is_namespace:  # `__pycache__` outlasts a deleted package
        return True
    return _has_file(f"{path}.py") or _has_file(f"{path}/__init__.py")


def _may_define(name: str, function: str) -> bool:
    module = locating.find(name, locating.search_folders())
    if module is None or module.file is None or module.file.suffix != ".py":
        return _has_module(name)
    source = module.file.read_text("utf-8", "replace")
    return bool(re.search(rf"\b{function}\b|import \*|__getattr__|globals\(\)", source))
