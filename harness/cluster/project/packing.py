"""Chooses, on the user's machine, the files and the environment that a run's nodes get."""

from __future__ import annotations

import importlib.metadata
import pathlib
import sys
import tempfile
from collections.abc import Callable, Iterable, Mapping

from fuzzfarm.harness.cluster.project.manifest import Manifest
from fuzzfarm.harness.cluster.project.needs import Needs
from fuzzfarm.harness.cluster.project.package import Package, absolute
from fuzzfarm.harness.cluster.settings import TABLE, Settings
from fuzzfarm.harness.engines.source_digest import is_released
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.project_python import layout
from fuzzfarm.harness.runs.planning import Plan
from fuzzfarm.targets.discovery.requirements import installed
from fuzzfarm.targets.support import farm_packages, user_code
from fuzzfarm.targets.support.errors import FarmError


def pack(
    plan: Plan,
    needs: Mapping[str, Needs],
    settings: Settings,
    package: Package,
    warn: Callable[[str], None],
) -> Manifest:
    """Fill the package, and return its manifest.

    Raise FarmError if the files are too large, or if a program that a job runs is withheld.
    """
    root = user_code.project_root()
    project = _workspace_root(root)
    top = min(project, settings.folder, key=lambda it: len(it.parts))
    jobs = [job for job in plan.jobs if job.selected.name in needs]
    has_python = any(it.has_python for it in needs.values()) or any(map(_is_projects, jobs))
    has_python = has_python and not _is_personal(project)
    if (has_python or any(it.has_sources for it in needs.values())) and not _is_personal(top):
        package.add_project(top)
    if has_python:
        # Many libraries ignore their lock file, but it still describes the user's environment.
        for name in ("uv.lock", "poetry.lock"):
            package.add_needed(project / name)
    libraries = [path for it in needs.values() for path in it.libraries]
    needed = [path for it in needs.values() for path in it.files]
    for path in dict.fromkeys((*needed, *libraries, *plan.options.seeds, *_settings(settings))):
        package.add_needed(path)
    builds = {build for job in jobs for build in job.environment.builds}
    for build in builds:
        package.add_needed(build.folder)
        package.add_needed(plan.home.instrumented / f"{build.package}.json")
    package.add_included()
    package.read()
    _require_sent([*libraries, *(path for it in needs.values() for path in it.binaries)], package)
    if line := package.notice():
        warn(line)
    declared = layout.read(project) if has_python else None
    is_built = declared is not None and _declares_environment(declared)
    return Manifest(
        root=str(root),
        cwd=str(pathlib.Path.cwd()),
        files=package.files,
        links=package.links,
        folders=sorted({str(absolute(it)) for it in plan.options.seeds}),
        libraries=[*dict.fromkeys(str(path.parent) for path in libraries)],
        instrumented=str(plan.home.instrumented) if builds else "",
        project=str(project) if is_built else "",
        python=settings.python,
        python_version=".".join(map(str, sys.version_info[:2])),
        project_version=((declared.name and installed(declared.name)) or "0") if declared else "",
        pins=sorted({pin for job in jobs if (pin := _pin(job))}),
    )


def released_version(job: Job) -> str:
    """Return the user's version of a job's subject if it is an installed release, or else ""."""
    package = job.selected.subject.package
    if package is None or job.selected.version or job.with_ or job.environment.builds:
        return ""
    return (installed(package) or "") if is_released(package) else ""


def _pin(job: Job) -> str:
    version = released_version(job) if job.selected.is_users or _is_projects(job) else ""
    return f"{job.selected.subject.package}=={version}" if version else ""


def _is_projects(job: Job) -> bool:
    """Return whether a job's subject comes from the project's environment, not from fuzzfarm's."""
    package = job.selected.subject.package
    if package is None or job.selected.version or not installed(package):
        return False
    if not is_released(package):
        return True
    folder = pathlib.Path(str(importlib.metadata.distribution(package).locate_file("")))
    return bool(farm_packages.folders()) and folder.is_relative_to(sys.prefix)


def _workspace_root(root: pathlib.Path) -> pathlib.Path:
    """Return the folder with the lock file of a uv workspace around a project, or the project."""
    for folder in (root, *root.parents):
        if (folder / "uv.lock").is_file():
            is_workspace = layout.read(folder).table("tool", "uv", "workspace")
            return folder if is_workspace else root
        if (folder / ".git").exists():
            break
    return root


def _is_personal(folder: pathlib.Path) -> bool:
    """Return whether a folder holds all kinds of files, and is therefore never sent as a whole."""
    general = (pathlib.Path.home(), pathlib.Path(tempfile.gettempdir()), pathlib.Path("/var/tmp"))
    return any(it.resolve().is_relative_to(folder) for it in general)


def _settings(settings: Settings) -> list[pathlib.Path]:
    return [] if _is_personal(settings.folder) else [settings.folder / "pyproject.toml"]


def _declares_environment(project: layout.Layout) -> bool:
    is_managed = project.uses_uv or project.uses_poetry or project.table("dependency-groups")
    return bool(is_managed or project.is_package or project.requirement_files)


def _require_sent(programs: Iterable[pathlib.Path], package: Package) -> None:
    for path in programs:
        if why := package.withheld.get(path) or package.withheld.get(path.resolve()):
            raise FarmError(
                f"{user_code.portable(path)} is needed, but is not sent to nodes ({why}): build it "
                f"without the secret, or see `include` in [{TABLE}]"
            )
