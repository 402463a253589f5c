"""Chooses, on the user's machine, the files and the environment that a run's nodes get."""

from __future__ import annotations

import dataclasses
import importlib.metadata
import os
import pathlib
import sys
import tempfile
from collections.abc import Callable, Iterable, Mapping, Sequence

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from fuzzfarm.harness.distributed.project.manifest import Manifest
from fuzzfarm.harness.distributed.project.needs import Needs
from fuzzfarm.harness.distributed.project.package import Package, absolute
from fuzzfarm.harness.distributed.settings import TABLE, DistributedSettings
from fuzzfarm.harness.engines.source_digest import installed_from, is_released
from fuzzfarm.harness.jobs.instrumented_packages import BuildRecord, records
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.planning.project_python.installer import TEST_SETS
from fuzzfarm.harness.support import python_layout
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.requirements import installed
from fuzzfarm.targets.support import farm_packages, user_code
from fuzzfarm.targets.support.errors import FarmError


def pack(
    plan: Plan,
    needs: Mapping[str, Needs],
    settings: DistributedSettings,
    package: Package,
    warn: Callable[[str], None],
) -> Manifest:
    """Fill the package, and return its manifest.

    Raise FarmError if the files are too large, or if a program that a job runs is withheld.
    """
    root = user_code.project_root()
    jobs = [job for job in plan.jobs if job.selected.name in needs]
    project = _python_project(root, jobs, needs)
    top = min(_workspace_root(root), settings.folder, key=lambda it: len(it.parts))
    has_sources = project is not None or any(it.has_sources for it in needs.values())
    records = _build_records(plan.home, jobs)
    folders = [top] * has_sources + [path for it in needs.values() for path in it.projects]
    folders += (user_code.located(it.path) for it in records if it.path)
    for folder in dict.fromkeys(folders):
        if _is_personal(folder):
            warn(f"only the files that jobs name are sent from {folder}: give your code a folder")
        elif folder.is_dir():
            package.add_project(folder)
    libraries = [path for it in needs.values() for path in it.libraries]
    builds = sorted({build.folder for job in jobs for build in job.environment.builds})
    needed = [*(path for it in needs.values() for path in it.files), *libraries, *builds]
    needed += (it for it in folders if it.is_file())  # the source archive of a build
    for path in dict.fromkeys((*needed, *plan.options.seeds, *_settings(settings, project))):
        package.add_needed(path)
    package.add_included()
    package.read()
    _require_sent([*libraries, *(path for it in needs.values() for path in it.binaries)], package)
    if line := package.notice():
        warn(line)
    searched = map(absolute, filter(None, os.getenv("PYTHONPATH", "").split(os.pathsep)))
    return Manifest(
        root=str(root),
        cwd=str(pathlib.Path.cwd()),
        files=package.files,
        links=package.links,
        folders=sorted({str(absolute(it)) for it in plan.options.seeds}),
        libraries=[*dict.fromkeys(str(path.parent) for path in libraries)],
        import_folders=[str(it) for it in searched if has_sources and it.is_relative_to(top)],
        environments=sorted({str(path) for it in needs.values() for path in it.environments}),
        builds=[*map(str, builds)],
        build_records=[*map(dataclasses.asdict, records)],
        project=str(project.root) if project else "",
        python=settings.python,
        python_version=".".join(map(str, sys.version_info[:2])),
        project_version=_project_version(root) if project else "",
        sets=_installed_sets(project) if project else (),
        pins=sorted({pin for job in jobs if (pin := _pin(job))}),
    )


def unsent_source(job: Job, manifest: Manifest) -> str:
    """Return why nodes would test other code than the user has installed, or an empty string."""
    package = job.selected.subject.package
    source = installed_from(package) if package and not job.selected.version else None
    if source is None or job.environment.builds:
        return ""
    if not source.is_dir() and manifest.project:  # the project names the archive or the URL
        return ""
    if manifest.project and any(name.startswith(f"{source.resolve()}/") for name in manifest.files):
        return ""
    origin = source if source.exists() else "a URL"
    return (
        f"your {package} was installed from {origin}, which is not sent: start the run in its "
        f"project, add it to `include` in [{TABLE}], or pin a release with ==VERSION"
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
            is_workspace = python_layout.read(folder).table("tool", "uv", "workspace")
            return folder if is_workspace else root
        if (folder / ".git").exists():
            break
    return root


def _is_personal(folder: pathlib.Path) -> bool:
    """Return whether a folder holds all kinds of files, and is therefore never sent as a whole."""
    general = (pathlib.Path.home(), pathlib.Path(tempfile.gettempdir()), pathlib.Path("/var/tmp"))
    return any(it.resolve().is_relative_to(folder) for it in general)


def _settings(
    settings: DistributedSettings, project: python_layout.ProjectLayout | None
) -> list[pathlib.Path]:
    """Return the files with settings, and the lock files, which many libraries ignore."""
    own = [settings.folder / name for name in ("pyproject.toml", "uv.toml")]
    locks = [project.root / name for name in python_layout.LOCK_FILES] if project else []
    return locks if _is_personal(settings.folder) else [*own, *locks]


def _python_project(
    root: pathlib.Path, jobs: Sequence[Job], needs: Mapping[str, Needs]
) -> python_layout.ProjectLayout | None:
    """Return the project whose environment the jobs need, or None if the node's own will do."""
    is_needed = any(it.has_python for it in needs.values()) or any(map(_is_projects, jobs))
    if not is_needed or _is_personal(root):
        return None
    project = python_layout.read(_workspace_root(root))
    is_managed = project.uses_uv or project.uses_poetry or project.table("dependency-groups")
    return project if is_managed or project.is_package or project.requirement_files else None


def _project_version(root: pathlib.Path) -> str:
    """Return the installed version of the project. Any version will do if it is not installed."""
    name = python_layout.read(root).name
    return (installed(name) if name else None) or "0"


def _installed_sets(project: python_layout.ProjectLayout) -> list[str]:
    """Return the project's extras and groups whose packages the user's environment all has."""
    own = [it for it in sys.path if it.startswith(sys.prefix)]
    present = {
        canonicalize_name(it.name or "") for it in importlib.metadata.distributions(path=own)
    }

    def is_installed(texts: object) -> bool:
        try:
            listed = texts if isinstance(texts, list) else ()
            wanted = [Requirement(it) for it in listed if isinstance(it, str)]
            names = {canonicalize_name(it.name) for it in wanted if _applies(it)}
        except ValueError:  # the installer reports a malformed requirement
            return False
        return bool(names) and names <= present

    tables = (project.table("project", "optional-dependencies"), project.table("dependency-groups"))
    found = {name for table in tables for name, texts in table.items() if is_installed(texts)}
    return sorted(found - set(TEST_SETS))


def _applies(requirement: Requirement) -> bool:
    return requirement.marker is None or requirement.marker.evaluate()


def _build_records(home: Home, jobs: Sequence[Job]) -> list[BuildRecord]:
    """Return the records of the instrumented packages in use, each fixed to the user's build."""
    pinned_first = sorted(jobs, key=lambda job: job.selected.version is None)
    builds = {build.package: build for job in pinned_first for build in job.environment.builds}
    return [
        dataclasses.replace(
            it, version=used.version, build=used.folder.name, follows_installed=False
        )
        for it in (records(home) if builds else ())
        if (used := builds.get(it.package))
    ]


def _require_sent(programs: Iterable[pathlib.Path], package: Package) -> None:
    for path in programs:
        if why := package.withheld.get(path) or package.withheld.get(path.resolve()):
            raise FarmError(
                f"{user_code.portable(path)} is needed, but is not sent to nodes ({why}): build it "
                f"without the secret, or see `include` in [{TABLE}]"
            )
