"""Checks the libraries whose private names fuzzfarm uses, by running their adapters' self-tests."""

from __future__ import annotations

import concurrent.futures
import json
import subprocess
from collections.abc import Collection
from typing import Final

from fuzzfarm.harness.engines import library_check
from fuzzfarm.harness.engines.library_check import LibraryVerdict
from fuzzfarm.harness.jobs.prerequisites import Prerequisite
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.workers.instrumentation import sys_monitoring
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.support import deadlines, farm_packages, install_advice, progress
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.temporary_folders import temporary_folder

_SLOW: Final = ("hypothesis", "pytest", "coverage", "schemathesis")
"""The libraries whose import is too slow to check them in every project."""
_WITHOUT_FALLBACK: Final = ("pytest", "schemathesis")
"""The libraries whose jobs do not start after a failed self-test."""
TIMEOUT_S: Final = deadlines.scaled(60.0)


class _NoVerdictError(Exception):
    """A self-test has not finished, usually because its library cannot be imported."""


def of_atheris() -> Prerequisite:
    """Check atheris, without which workers get their coverage from a tracer."""
    version = requirements.installed("atheris")
    fallback = f"coverage comes from {sys_monitoring.MECHANISM}, which is slower"
    if sys_monitoring.is_atheris_old():
        remedy = install_advice.for_project(["atheris>=3"])
        return Prerequisite("atheris", "broken", f"{version} is too old; {fallback}", remedy)
    if version is None or not sys_monitoring.finds_atheris():
        state = "not installed" if version is None else f"{sys_monitoring.VARIABLE} is off"
        return Prerequisite("atheris", "ok", f"{state}; {fallback}")
    origin = ""
    if "atheris" in farm_packages.conflicts():
        origin = f" from fuzzfarm, because it cannot use the project's {version}"
        version = farm_packages.own_version("atheris") or version
    try:
        verdict = _self_test("atheris")
    except _NoVerdictError as error:
        remedy = install_advice.for_repair("atheris", version)
        return Prerequisite("atheris", "broken", f"{version}: {error}; {fallback}", remedy)
    if verdict.works:
        return Prerequisite("atheris", "ok", version + origin)
    return Prerequisite("atheris", "broken", f"{version} is not used, so {fallback}", verdict.text)


@progress.phase("testing the libraries")
def of_slow_libraries(used: Collection[str], *, everything: bool) -> list[Prerequisite]:
    """Return a line for each installed library. Test those that are used, or `everything`."""
    versions = {name: version for name in _SLOW if (version := _version(name))}

    def check(name: str) -> Prerequisite:
        version = versions[name]
        required = name in used and name in _WITHOUT_FALLBACK
        if name not in used and not everything:
            return Prerequisite(name, "ok", f"{version}; its self-test runs with --all")
        try:
            verdict = _self_test(name)
        except _NoVerdictError as error:
            remedy = install_advice.for_repair(name, version)
            return Prerequisite(name, "broken", f"{version}: {error}", remedy, required)
        if not verdict.works:
            return Prerequisite(name, "broken", f"{version} {verdict.text}", required=required)
        detail = f"{version} passes its self-test {verdict.text}".rstrip()
        return Prerequisite(name, "ok", detail, required=required)

    with concurrent.futures.ThreadPoolExecutor(len(host.cores())) as pool:
        return list(pool.map(check, versions))


def _version(name: str) -> str | None:
    """Return the version that the adapter gets. Reports use fuzzfarm's own coverage.py."""
    own = farm_packages.own_version(name) if name == "coverage" else None
    return own or requirements.installed(name)


def _self_test(name: str) -> LibraryVerdict:
    """Run a self-test in a child process, because it loads native code or patches its library."""
    command = early_start.command(library_check.__name__, name)
    try:
        with temporary_folder("fuzzfarm-doctor-") as folder:
            done = python_children.run([*command, str(folder)], TIMEOUT_S, process_group=0)
    except subprocess.TimeoutExpired:
        raise _NoVerdictError(f"its self-test took more than {TIMEOUT_S:.0f} s") from None
    try:
        return LibraryVerdict(*json.loads(done.stdout.splitlines()[-1]))
    except (IndexError, TypeError, ValueError):
        last_line = done.stderr.strip().rpartition("\n")[2]
        raise _NoVerdictError(last_line or f"exit {done.returncode}") from None
