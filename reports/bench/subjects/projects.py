"""Turns a released package into a project under Git, as its maintainer would have it."""

from __future__ import annotations

import ast
import contextlib
import dataclasses
import json
import pathlib
import shutil
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.jobs import environments
from fuzzfarm.reports.bench.subjects.catalog import Package
from fuzzfarm.reports.bench.suites import mutations
from fuzzfarm.reports.bench.suites.installing import PYTHON, digest
from fuzzfarm.reports.bench.suites.mutations import Fault
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

_ONLY_FILES: Final = ("--no-deps", "--only-binary", ":all:", "--python-version", "3.13")
"""The options that unpack the same wheel under any Python. Only its sources are used."""
_SITE_PACKAGES: Final = f"lib/python{PYTHON}/site-packages"
_AUTHOR: Final = ("-c", "user.name=fuzzfarm", "-c", "user.email=fuzzfarm@localhost")


@dataclasses.dataclass(frozen=True, slots=True)
class Project:
    """A folder with a package's code, and an environment with its requirements."""

    package: Package
    folder: pathlib.Path
    environment: pathlib.Path

    @property
    def python(self) -> pathlib.Path:
        """The environment's interpreter."""
        return self.environment / "bin" / "python"

    @property
    def import_path(self) -> list[str]:
        """The folders from which another interpreter can import the code."""
        return [str(self.folder), str(self.environment / _SITE_PACKAGES)]

    def faults(self) -> dict[str, Fault]:
        """Return every fault that the mutator can make, by its key."""
        found = {}
        for file in self.package.mutated:
            for fault in mutations.faults_in(file, (self.folder / file).read_text("utf-8")):
                found[f"{file}:{fault.line}:{digest(fault.new)}"] = fault
        return found

    def harmless_edit(self, faults: Sequence[Fault]) -> Fault:
        """Return an edit that adds a call without an effect before one of the faulty statements."""
        for fault in faults:
            lines = (self.folder / fault.file).read_text("utf-8").split("\n")
            old = lines[fault.first_line - 1]
            lines[fault.first_line - 1] = new = f"{old.removesuffix(old.lstrip())}id(None)\n{old}"
            with contextlib.suppress(SyntaxError):  # nothing can stand before `elif`
                ast.parse("\n".join(lines))
                return dataclasses.replace(fault, line=fault.first_line, old=old, new=new)
        raise FarmError(f"{self.package.pin} has too few faults: list further files as `mutated`")

    @contextlib.contextmanager
    def edited(self, fault: Fault) -> Iterator[Project]:
        """Provide a copy with an uncommitted fault. Its parent folder is free for other files."""
        with temporary_folder("fuzzfarm-fault-") as scratch:
            folder = scratch / "project"
            shutil.copytree(self.folder, folder, ignore=shutil.ignore_patterns("__pycache__"))
            mutations.inject([fault], folder)
            yield dataclasses.replace(self, folder=folder)

    def commit(self) -> None:
        """Commit all files."""
        commit_all(self.folder)


def commit_all(folder: pathlib.Path) -> None:
    """Commit all files of the repository in a folder."""
    git.output(folder, "add", "--all")
    options = ("--allow-empty", "--no-gpg-sign", "--no-verify", "--message", "base")
    git.output(folder, *_AUTHOR, "commit", *options)


def create(package: Package, folder: pathlib.Path, envs: pathlib.Path) -> Project:
    """Return a new project in `folder`. Raise MissingError if the package cannot be installed."""
    pin = (package.pin,)
    needs = tuple(package.needs)
    release = envs / f"files-{package.name}-{PYTHON}-{digest(pin)}"
    environments.keep(release, environments.Recipe(pin, pin, package.name, options=_ONLY_FILES), ())
    environment = envs / f"needs-{PYTHON}-{digest(needs)}"
    environments.keep(environment, environments.Recipe(needs, needs, None, _without_farm), ())
    shutil.rmtree(folder, ignore_errors=True)
    _copy_sources(package, release / _SITE_PACKAGES, folder)
    if package.adapter:
        (folder / "adapter.py").write_text(package.adapter, "utf-8")
    settings = f'[project]\nname = "{package.name}"\nversion = "{package.version}"\n'
    if package.features:
        declared = {"code": package.code, **package.features}
        pairs = ", ".join(f"{key} = {json.dumps(value)}" for key, value in declared.items())
        settings += f"\n[tool.fuzzfarm.subjects]\n{package.target} = {{ {pairs} }}\n"
    (folder / "pyproject.toml").write_text(settings, "utf-8")
    (folder / ".gitignore").write_text("__pycache__\n", "utf-8")
    git.output(folder, "init")
    project = Project(package, folder, environment)
    project.commit()
    return project


def _without_farm(site_packages: pathlib.Path) -> None:
    """Leave an environment like a user's, to which each installation lends its own code."""
    (site_packages / environments.BRING_FILE).unlink()


def _copy_sources(package: Package, installed: pathlib.Path, folder: pathlib.Path) -> None:
    for pattern in (*package.mutated, *package.copied):
        files = [file.relative_to(installed) for file in installed.glob(pattern)]
        if not files:
            raise FarmError(f"{package.pin} has no file {pattern}: correct its entry in the set")
        for file in files:
            (folder / file).parent.mkdir(parents=True, exist_ok=True)
            (folder / file).write_text((installed / file).read_text("utf-8"), "utf-8")
            # An `__init__.py` that is not listed stays empty, and so imports no further code.
            for parent in file.parents[:-1]:
                (folder / parent / "__init__.py").touch()
