"""Finds the earlier version of each package, the files that differ, and the means to run it."""

from __future__ import annotations

import dataclasses
import functools
import importlib.metadata
import os
import pathlib
import re
import shutil
import sys
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.changes.changed_files import Changes, changes, since
from fuzzfarm.harness.changes.checkout import Checkout, checkout_of
from fuzzfarm.harness.engines.programs.differences.comparisons import Side
from fuzzfarm.harness.engines.programs.processes import observer
from fuzzfarm.harness.jobs import checkouts, environments, strays
from fuzzfarm.harness.jobs.dependencies.revision import revision_of
from fuzzfarm.harness.jobs.other_versions import release_python
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.revisions import revision_builds
from fuzzfarm.harness.support.early_start import variables
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.frontends.pyfunction.names import canonical
from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import OtherVersion
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.file_kinds import is_compiled
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.inventory.roles import Role, names_tests
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.harvest import files

_RELEASE: Final = re.compile(r"([A-Za-z0-9][\w.-]*)==([\w.!+-]+)")


class Base(NamedTuple):
    """A release in its own environment, or a copy of a commit."""

    name: str
    python: str
    changes: Changes | None = None

    @classmethod
    def of_commit(cls, changes: Changes) -> Base:
        """Return the base of a change."""
        return cls(changes.base, sys.executable, changes)

    @property
    def checkout(self) -> Checkout | None:
        """The copy of the commit, which is made when it is first needed, or None for a release."""
        return checkout_of(self.changes) if self.changes else None

    @property
    def site_packages(self) -> pathlib.Path:
        """The folder into which a release is installed."""
        return _site_packages(self.python)

    def _installed(self) -> list[pathlib.PurePath]:
        name, path = self.name.partition("==")[0], [str(self.site_packages)]
        found = importlib.metadata.distributions(name=name, path=path)
        return [it for one in found for it in one.files or () if it.parts[0] != ".."]

    def alone(self, folder: pathlib.Path) -> pathlib.Path:
        """Copy the files of a release without its dependencies, and return their new folder."""
        for file in (it for it in self._installed() if (self.site_packages / it).is_file()):
            (folder / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(self.site_packages / file, folder / file)
        return folder

    def like(self, text: str) -> list[str]:
        """Return a selection, or one for each module if it is another release of this package."""
        found, name = _RELEASE.fullmatch(text), self.name.partition("==")[0]
        is_same = found and self.changes is None and canonical(found[1]) == canonical(name)
        return [f"{it}@{text}" for it in self.modules()] if is_same else [text]

    def modules(self) -> list[str]:
        """Return the public top-level packages and modules of a release."""
        code = [it for it in self._installed() if it.suffix == ".py"]
        packages = {it.parent.parts for it in code if it.name == "__init__.py"}
        tops = {it for it in packages if it[:-1] not in packages}
        tops |= {(it.stem,) for it in code if len(it.parts) == 1}
        public = (it for it in tops if it[0].isidentifier() and not it[-1].startswith("_"))
        names = sorted(".".join(parts) for parts in public)
        return [name for name in names if not names_tests(name)] or names


def base_of(text: str | None, home: Home) -> Base:
    """Return the base that the user has named, or that of the gate. Raise FarmError if none."""
    if text and _RELEASE.fullmatch(text):
        return Base(text, release_python(text, home.envs))
    start = pathlib.Path.cwd()
    named = ("rev-parse", "--symbolic-full-name", "--verify", "--quiet", "--end-of-options")
    full = git.output_or_empty(start, *named, text) if text else ""
    if text and not full.startswith(("refs/heads/", "refs/remotes/")):
        return Base.of_commit(since(start, text))
    # What a branch has gained since the working tree left it is not part of this change.
    found = changes(start, text, os.environ)
    if not found.commit:
        raise FarmError(
            f"there is no base, because {found.unknown}: name one, as in fuzz diff v1.2"
        )
    return Base.of_commit(found)


@dataclasses.dataclass(frozen=True)
class Pair:
    """The code of one job in both versions."""

    job: Job
    base: Base

    @functools.cached_property
    def packages(self) -> list[Package]:
        """The job's packages in the new version."""
        subject, found = self.job.selected.subject, []
        folders = subject.described.folders if subject.described else ()
        is_local = str(self.job.environment.python) == sys.executable
        if not is_local:
            folders = (str(_site_packages(str(self.job.environment.python))),)
        for name in subject.instrument:
            top, *rest = name.split(".")
            # Several distributions may have a part of one namespace.
            module = locating.find(name, folders) if rest and is_local else None
            if module and module.locations:
                found.append(Package(name, pathlib.Path(module.locations[0])))
            elif (location := files.locate(top, folders)) is not None:
                found.append(Package(name, _below(location, rest)))
        return found

    @functools.cached_property
    def locations(self) -> dict[pathlib.Path, pathlib.Path]:
        """The folder or file of each package that the base has too, with its counterpart."""
        found = {}
        for package in self.packages:
            top, *rest = package.name.split(".")
            roots = self._roots(package.import_root)
            olds = (root / name for root in roots for name in (top, f"{top}.py"))
            old = next((it for it in olds if it.is_file() or any(it.rglob("*.py"))), None)
            if old is not None:
                found[package.location] = _below(old, rest)
        return found

    def contains(self, file: pathlib.Path) -> bool:
        """Return whether a file lies in one of the job's packages."""
        return any(file.resolve().is_relative_to(it.location.resolve()) for it in self.packages)

    @property
    def needs_build(self) -> bool:
        """Whether the base cannot share the compiled modules of the working tree."""
        if not (self.base.changes and any(map(is_compiled, self.base.changes.files))):
            return False
        return any(file.suffix == ".so" for new in self.locations for file in _files(new))

    def _roots(self, new: pathlib.Path) -> list[pathlib.Path]:
        """Return the folders from which the base may import what is now imported from `new`."""
        if (checkout := self.base.checkout) is None:
            return [self.base.site_packages]
        usual = (new, *(project_root() / it for it in ("src", "", "lib")))
        return [*filter(None, map(checkout.counterpart, usual))]

    def elsewhere(self) -> dict[pathlib.Path, bytes]:
        """Return the earlier content of each file of the packages that are released or have moved.

        Git cannot compare those by their paths.
        """
        found: dict[pathlib.Path, bytes] = {}
        checkout = self.base.checkout
        for new, old in self.locations.items():
            if checkout and checkout.counterpart(new) == old:
                continue
            found |= dict.fromkeys(_files(new), b"")
            for file in _files(old):
                found[new / file.relative_to(old) if new.is_dir() else new] = file.read_bytes()
        return found

    def new_side(self, scratch: pathlib.Path) -> Side:
        """Return the means to run the new version."""
        self.job.spec(scratch).write(scratch / "new-spec.json")
        return Side(str(self.job.environment.python), str(scratch / "new-spec.json"))

    def side(self, scratch: pathlib.Path) -> Side:
        """Return the means to run the base with the new version's dependencies.

        An optional one that is absent would cause differences, too.
        """
        spec = dataclasses.replace(self.job.spec(scratch), builds=(), comparison="")
        spec.write(scratch / "base-spec.json")
        tops = {it.partition(".")[0] for it in self.job.selected.subject.instrument}
        side = Side(str(self.job.environment.python), str(scratch / "base-spec.json"))
        side = side._replace(replaces=[str(_root_of(it, tops)) for it in self.locations])
        if (checkout := self.base.checkout) is None:
            release = self.base.alone(scratch / "release")
            return side._replace(first=[str(release)], last=[str(self.base.site_packages)])
        roots = [_root_of(it, tops) for it in self.locations.values()]
        start = checkout.counterpart(pathlib.Path.cwd())
        first = [*dict.fromkeys((*map(str, roots), *checkout.import_path()))]
        return side._replace(first=first, start=str(start) if start and start.is_dir() else "")

    def before_upgrades(self, side: Side) -> Side:
        """Return the base's side with the versions that it asks for, or raise BuildError."""
        if (checkout := self.base.checkout) is None:
            return side
        own = revision_builds.python_folders(self.job, checkout)
        return side._replace(first=[*side.first, *own])

    def apart(self, side: Side, home: Home, limit_s: float) -> Side:
        """Return the base's side with its own dependencies. Raise MissingError if that fails."""
        python = self.base.python
        if (checkout := self.base.checkout) is not None:
            commit = checkout.changes.commit
            limit_s = min(limit_s, environments.INSTALL_TIMEOUT_S)
            revision = revision_of(project_root(), checkout.project, home, checkout.scratch)
            built = checkouts.prepare(revision, self.job.selected, commit, limit_s=limit_s)
            python = str(built.python)
        return side._replace(python=python, first=(), last=())


def start(
    side: Side, log: pathlib.Path, seed: str = "0", program: str = observer.__name__
) -> OtherVersion:
    """Start the process of one version, which writes its output to `log`."""
    strays.expect()
    with log.open("ab") as output:
        environment = variables(side.python) | {"PYTHONHASHSEED": seed}
        return observer.start(side, environment, program, stderr=output, process_group=0)


def _root_of(location: pathlib.Path, tops: set[str]) -> pathlib.Path:
    inside = (it for it in (location, *location.parents) if it.name.removesuffix(".py") in tops)
    return next(inside, location).parent


def _below(location: pathlib.Path, names: Sequence[str]) -> pathlib.Path:
    path = location.joinpath(*names)
    return path if path.exists() else path.with_suffix(".py")


def _site_packages(python: str) -> pathlib.Path:
    return next(pathlib.Path(python).parents[1].glob("lib/*/site-packages"))


def _files(location: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the files of a package that a call may read."""
    package = Package(location.stem, location)
    for file in sorted(location.rglob("*")) if location.is_dir() else [location]:
        parts = file.relative_to(location).parts
        if not file.is_file() or any(it.startswith(".") or it == "__pycache__" for it in parts):
            continue
        if package.entry(file).role not in (Role.TEST, Role.DOCUMENT):
            yield file
