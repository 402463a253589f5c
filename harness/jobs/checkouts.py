"""Builds environments in which the subject comes from a source folder, such as a git revision.

A folder with a build file is installed by uv. Any other folder is added to the import path as it
is. The dependencies come from the revision's lock file, if it has one. The target always comes from
the current code, not from that folder.
"""

from __future__ import annotations

import hashlib
import pathlib
import shutil
import time
from collections.abc import Sequence

from packaging.utils import canonicalize_name

from fuzzfarm.harness.jobs import environments, instrumented_packages
from fuzzfarm.harness.jobs.dependencies import python_packages
from fuzzfarm.harness.jobs.dependencies.python_installed import Installed
from fuzzfarm.harness.jobs.dependencies.revision import Revision
from fuzzfarm.harness.jobs.environments import INSTALL_TIMEOUT_S, Recipe
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.discovery.selection import Selected, same_package
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.user_code import portable
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries.builds import BuildError, until

BUILD_FILES = ("pyproject.toml", "setup.py")
_COPY = "source-of-the-subject"


def prepare(
    revision: Revision,
    selected: Selected,
    commit: str,
    with_: tuple[str, ...] = (),
    limit_s: float = INSTALL_TIMEOUT_S,
) -> Environment:
    """Return an environment that has the subject of `selected` from a revision's project.

    `commit` identifies the folder's content, so an environment built for it earlier is reused.
    Raise MissingError if the build fails, exceeds `limit_s`, or lacks the subject's modules.
    """
    subject, source, home_envs = selected.subject, revision.project, revision.cache
    package = canonicalize_name(subject.package) if subject.package else None
    needed = tuple(
        text
        for text in environments.wanted_requirements(subject, None, with_)
        if package is None or not same_package(requirements.read(text).name, package)
    )
    try:
        with until(time.monotonic() + limit_s):
            locked = python_packages.locked(revision)
    except BuildError as error:
        raise MissingError(str(error)) from None
    present = Installed(locked).versions.keys() - {_name_of(text) for text in with_}
    needed = tuple(text for text in needed if _name_of(text) not in present)
    name = f"{package or selected.subject_name} at {commit}"
    known = (*needed, name, *subject.instrument, *locked)
    digest = hashlib.sha256("\n".join(known).encode()).hexdigest()[:8]
    folder = home_envs.absolute() / f"{package or 'own'}-git-{commit[:12]}-{digest}"
    requirement = f"{subject.package} @ {source.as_uri()}" if subject.package else str(source)

    def finish(site_packages: pathlib.Path, builds: bool) -> None:
        (site_packages / "locked_packages.pth").write_text("\n".join(locked), encoding="utf-8")
        _link_source(site_packages, source, selected, builds)

    def made(*, builds: bool) -> Environment:
        recipe = Recipe(
            install=(*needed, requirement) if builds else needed,
            known=known,
            package=subject.package if builds else None,
            finish=lambda site_packages: finish(site_packages, builds),
            limit_s=limit_s,
            options=("--no-deps",) if locked else (),
        )
        environment = environments.keep(folder, recipe, environments.brought_for(selected))
        return _instrumented(environment, selected, Home(home_envs.parent), source)

    if not any((source / name).is_file() for name in BUILD_FILES):
        return made(builds=False)
    try:
        return made(builds=True)
    except MissingError:
        if subject.package is not None or subject.described is None:
            raise
    return made(builds=False)  # the code was fuzzed without a build, so it may not have one


def _name_of(requirement: str) -> str:
    return canonicalize_name(requirements.read(requirement).name)


def _instrumented(
    environment: Environment, selected: Selected, home: Home, source: pathlib.Path
) -> Environment:
    """Add the builds of `fuzz instrument`. Raise MissingError if the revision cannot be built."""
    try:
        return instrumented_packages.applied(environment, selected, home, checkout=source)
    except FarmError as error:
        raise MissingError(str(error)) from error


def require_tested_code(selected: Selected) -> None:
    """Raise FarmError if the subject is a harness that tests no other code."""
    described = selected.subject.described
    if described and not front_ends.named(selected.found.name).tests_other_code(described):
        raise FarmError(
            f"{selected.subject.summary} imports no code to test, and only that code is taken from "
            "each revision: use `git bisect run fuzz replay CRASH-ID` to bisect the harness itself"
        )


def _link_source(
    site_packages: pathlib.Path, source: pathlib.Path, selected: Selected, builds: bool
) -> None:
    """Ensure that the subject comes from the revision and the target from the current code."""
    described = selected.subject.described
    tops = sorted({name.partition(".")[0] for name in selected.subject.instrument})
    roots = [source / "src", source]
    if described is not None:  # the harness and its other packages do not come from the revision
        tops = [described.project]
        here = (pathlib.Path(portable(pathlib.Path(it))) for it in described.folders)
        roots[:0] = [source / folder for folder in here if not folder.is_absolute()]
    _forget(site_packages, selected, tops)
    if builds and all(_holds(site_packages, top) for top in tops):
        return
    root = next((root for root in roots if all(_holds(root, top) for top in tops)), None)
    if root is None:
        raise MissingError(f"the source folder lacks the subject's modules: {', '.join(tops)}")
    copy = site_packages / _COPY
    shutil.copytree(root, copy, symlinks=True, ignore=shutil.ignore_patterns(".git"))
    # The path is relative to site-packages, because the environment is moved later. The file name
    # sorts first, so that the revision takes precedence over the packages linked by fuzzfarm.
    (site_packages / "aa_source_of_the_subject.pth").write_text(f"{_COPY}\n", encoding="utf-8")
    _forget(copy, selected, tops)


def _holds(root: pathlib.Path, top: str) -> bool:
    if (root / top).is_dir() or (root / f"{top}.py").is_file():
        return True
    return any(root.glob(f"{top}.*.so")) or any(root.glob(f"{top}.so"))


def _forget(root: pathlib.Path, selected: Selected, tops: Sequence[str]) -> None:
    """Remove the revision's own copy of the target, unless the subject is in the same package."""
    top = selected.found.module.partition(".")[0]
    if top != FARM and top not in tops:
        shutil.rmtree(root / top, ignore_errors=True)
