"""Finds the built-in targets, those of the user's project, and those of installed packages.

This module needs only the standard library, and imports neither subjects nor engines. That keeps
listing fast, and lets workers in pinned environments use it.
"""

from __future__ import annotations

import dataclasses
import functools
import importlib
import importlib.util
import os
import pathlib
import pkgutil
import re
import sys
import types
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import SETTINGS, find_project
from fuzzfarm.targets.support.settings_tables import as_strings
from fuzzfarm.targets.support.spelling import resembles
from fuzzfarm.targets.toolkit.kinds import Check, Subject, Target, target_in
from fuzzfarm.targets.toolkit.references import import_module, is_dotted, load

NAME = re.compile(r"[a-z][a-z0-9_-]*")
"""The pattern for the names of targets, checks and subjects."""
ENTRY_POINTS = "fuzzfarm.targets"
"""The entry-point group for targets of installed packages. Each value is a target's module."""
FARM = "fuzzfarm"
"""The name of the farm's own package, which a user's target package must not have."""
BUILT_IN = f"{FARM}.targets"
FRONTENDS = f"{BUILT_IN}.frontends"
"""The package with the ways in for the user's code, each of which is a target, too."""
MACHINERY = frozenset({"discovery", "frontends", "kit", "support", "toolkit"})
"""The packages below `fuzzfarm.targets` that are not targets."""
REPLACEABLE = frozenset({"api", "cluster", "wire"})
"""The built-in targets that give way to a user's target with the same name."""
SETTINGS_FILE = "pyproject.toml"
"""The name of a broken target or a nightly job that stands for a mistake in the settings."""
DESCRIPTIONS = "FUZZ_DESCRIPTIONS"
"""The environment variable that names a folder of descriptions to use instead of importing."""


@dataclasses.dataclass(frozen=True, slots=True)
class Found:
    """A discovered target and its location.

    `corpus` is the folder with its seeds and dictionaries, which need not exist. `folder` holds its
    code. A worker has to append `sys_path` to `sys.path` before it can import `module`.
    """

    name: str
    module: str
    summary: str
    target: Target
    corpus: pathlib.Path
    folder: pathlib.Path
    sys_path: tuple[str, ...] = ()

    @property
    def built_in(self) -> bool:
        """Whether the target is part of the farm."""
        return self.module.startswith(f"{BUILT_IN}.")

    @property
    def is_replaceable(self) -> bool:
        """Whether a user's target with the same name takes the place of this one."""
        return self.built_in and self.name in REPLACEABLE

    @property
    def is_kit(self) -> bool:
        """Whether the target is a user's kit, which has no subject until one is named."""
        return all(subject.kit for subject in self.target.subjects.values())

    @property
    def runs_named_code(self) -> bool:
        """Whether the target runs code that the user names, such as a harness or a function."""
        return all(subject.describe for subject in self.target.subjects.values())

    @property
    def brings(self) -> tuple[pathlib.Path, ...]:
        """The top-level package to link into a pinned environment, if it is in site-packages."""
        top = self.module.partition(".")[0]
        if self.built_in or self.sys_path:
            return ()
        file = pathlib.Path(importlib.import_module(top).__file__ or "")
        return (file.parent if file.name == "__init__.py" else file,)


@dataclasses.dataclass(frozen=True, slots=True)
class Broken:
    """A target that cannot be loaded. `name` is its name, or that of the file that declares it."""

    name: str
    error: FarmError
    is_target: bool = True
    """Whether a target may be lost. A setting that resembles no known one is only reported."""


@dataclasses.dataclass(frozen=True, slots=True)
class Mistake:
    """An entry of the settings that cannot become a job."""

    name: str
    error: FarmError
    selection: str = SETTINGS_FILE
    """An argument of `fuzz run` that meets the mistake."""


@dataclasses.dataclass(frozen=True, slots=True)
class Registry:
    """All targets by name, built-in ones first, and separately those that cannot be loaded."""

    found: Mapping[str, Found]
    broken: tuple[Broken, ...] = ()
    mistakes: list[Mistake] | None = None
    """The bad entries that selections have skipped so far, or None if such entries raise errors."""

    def collecting(self, mistakes: list[Mistake] | None) -> Registry:
        """Return a registry that adds bad entries to a list, for which the caller must account."""
        return dataclasses.replace(self, mistakes=mistakes)

    def report(self, mistake: Mistake) -> None:
        """Add a bad entry to `mistakes` once, or raise its error if they are not collected."""
        if self.mistakes is None:
            raise mistake.error
        known = ((other.name, str(other.error)) for other in self.mistakes)
        if (mistake.name, str(mistake.error)) not in known:
            self.mistakes.append(mistake)


_Location = tuple[str, tuple[str, ...]]
"""The module of a possible target, and the folders to append to `sys.path` to import it."""


def discover(project: pathlib.Path | None = None, names: Collection[str] | None = None) -> Registry:
    """Return the built-in targets, those of the project, and those of installed packages.

    The project is the one around `project`, which defaults to the working directory. Its folders
    are appended to `sys.path`. A broken target is listed in `broken` instead of raising an error.

    With `names`, only those targets are imported, and installed packages are searched only if a
    name is still missing. If a name is found nowhere, all targets are returned.
    """
    found: dict[str, Found] = {}
    broken: list[Broken] = []
    if os.environ.get(DESCRIPTIONS):
        return _described(pathlib.Path(os.environ[DESCRIPTIONS]))
    _open_all(_locations(project or pathlib.Path.cwd()), names, found, broken)
    if names is None or not found.keys() - REPLACEABLE >= set(names):
        _open_all(_of_entry_points(), names, found, broken)
    if names is not None and not found.keys() >= set(names):
        return discover(project)  # the error message has to list all targets
    return Registry(types.MappingProxyType(found), tuple(broken))


def _described(folder: pathlib.Path) -> Registry:
    """Return the built-in targets and those described in a folder, without importing the latter."""
    from fuzzfarm.targets.discovery import descriptions

    found: dict[str, Found] = {}
    broken: list[Broken] = []
    _open_all(_built_in(), None, found, broken)
    for name, target, corpus in descriptions.targets(folder):
        if name not in found or found[name].is_replaceable:
            found[name] = Found(name, descriptions.MODULE, "", target, corpus, corpus.parent)
    return Registry(types.MappingProxyType(found), tuple(broken))


def _open_all(
    locations: Iterable[_Location | Broken],
    names: Collection[str] | None,
    found: dict[str, Found],
    broken: list[Broken],
) -> None:
    """Import the targets with these names, and add each one to `found` or `broken`."""
    for location in locations:
        if isinstance(location, Broken):
            broken.append(location)
            continue
        module, roots = location
        short = name_of(module)
        if names is not None and short not in names:
            continue
        try:
            item = open_target(module, roots)
        except FarmError as error:
            broken.append(Broken(short, error))
            continue
        if item.name in found and found[item.name].is_replaceable:
            del found[item.name]
        other = found.setdefault(item.name, item)
        if other.module != item.module:
            line = (
                f"two targets are called {item.name!r}: {other.module} ({other.folder}) "
                f"and {item.module} ({item.folder}): rename one of the folders"
            )
            broken.append(Broken(item.name, FarmError(line)))


def as_one_error(mistakes: Sequence[Mistake]) -> FarmError:
    """Return the error of a command for which these bad entries leave nothing to run."""
    return type(mistakes[0].error)("; ".join(str(mistake.error) for mistake in mistakes))


def name_of(module: str) -> str:
    """Return the name of the target that a module defines."""
    return module.rpartition(".")[2]


def open_target(module: str, sys_path: tuple[str, ...] = ()) -> Found:
    """Append `sys_path` to `sys.path`, and return the target in `module`, or raise FarmError."""
    _append(sys_path)
    package = import_module(module, f"target {module}")
    target = target_in(package)
    where = f"{module} ({package.__file__})"
    if target is None:
        raise FarmError(f"{where} defines no TARGET: add TARGET = Target(subjects=…, checks=…)")
    if not isinstance(target, Target):
        got = type(target).__name__
        raise FarmError(f"TARGET of {where} is a {got}: make it a fuzzfarm.Target")
    _check_shape(target, where)
    name = name_of(module)
    folder = pathlib.Path(package.__file__ or ".").resolve().parent
    own = module.startswith(f"{BUILT_IN}.")
    return Found(
        name=name,
        module=module,
        summary=(package.__doc__ or "").strip().partition("\n")[0].strip(),
        target=target,
        corpus=_corpus_root() / name if own else folder / "corpus",
        folder=folder,
        sys_path=sys_path,
    )


def adapter(found: Found, subject_name: str) -> Any:
    """Import a subject's adapter without calling it. Raise MissingError for a missing package."""
    subject = found.target.subjects[subject_name]
    return load(subject.adapter, f"subject {subject_name} of {found.name}")


def _locations(start: pathlib.Path) -> Iterator[_Location | Broken]:
    """Yield the locations of the built-in targets, then those of the project's targets."""
    yield from _built_in()
    yield from _of_project(start)


@functools.cache
def built_in_names() -> frozenset[str]:
    """Return the names of the built-in targets, without importing them."""
    return frozenset(name_of(module) for module, _ in _built_in())


def _built_in() -> Iterator[_Location]:
    own = [f"{BUILT_IN}.{name}" for name in _packages_below(BUILT_IN) if name not in MACHINERY]
    ways_in = [f"{FRONTENDS}.{name}" for name in _packages_below(FRONTENDS)]
    return ((module, ()) for module in sorted([*own, *ways_in], key=name_of))


def _of_project(start: pathlib.Path) -> Iterator[_Location | Broken]:
    try:
        project = find_project(start)
    except FarmError as error:
        yield Broken(SETTINGS_FILE, error)
        return
    if project is None:
        return
    file, table = project
    for key in sorted(table.keys() - SETTINGS):
        line = f"{file}: [tool.fuzzfarm] has no setting {key!r}: use {', '.join(SETTINGS)}"
        # `lost_subjects` accounts for a misspelled `subjects`.
        is_misspelled = resembles(key, set(SETTINGS) - {"subjects"})
        yield Broken(SETTINGS_FILE, FarmError(line), is_target=is_misspelled)
    line = f'{file}: tool.fuzzfarm.targets must be a list of packages: ["my_fuzz_targets"]'
    try:
        names = as_strings(table.get("targets", []), line, allows_empty=True)
    except FarmError as error:
        yield Broken(SETTINGS_FILE, error)
        return
    roots = tuple(str(root) for root in (file.parent, file.parent / "src") if root.is_dir())
    importlib.invalidate_caches()
    for name in names:
        yield from _of_package(name, file, roots)


def _of_package(
    module: str, file: pathlib.Path, roots: tuple[str, ...]
) -> Iterator[_Location | Broken]:
    """Yield a package from the `targets` setting if it is a target, or else its subpackages."""
    short = module.rpartition(".")[2]
    try:
        if not is_dotted(module) or module.partition(".")[0] == FARM:
            raise FarmError(
                f"{file}: {module!r} cannot hold targets: name an importable package of yours, "
                f"other than {FARM}"
            )
        _append(roots)
        _check_origin(module, roots)
        package = import_module(module, f"{file}: targets package {module}")
    except FarmError as error:
        yield Broken(short, error)
        return
    if hasattr(package, "TARGET"):
        yield module, roots
        return
    below = _packages_below(module)
    for name in below:
        yield f"{module}.{name}", roots
    if not below:
        line = f"{module} ({package.__file__}) defines no TARGET, and neither does a subpackage"
        yield Broken(short, FarmError(f"{line}: add one with 'fuzz new NAME'"))


def _of_entry_points() -> Iterator[_Location | Broken]:
    for module in _installed(tuple(sys.path)):
        yield module, _roots_of_installed(module)


@functools.cache
def _installed(_path: tuple[str, ...]) -> tuple[str, ...]:
    """Return the modules of target entry points. The slow search is cached per `sys.path`."""
    import importlib.metadata

    points = importlib.metadata.entry_points(group=ENTRY_POINTS)
    return tuple(point.module for point in sorted(points))


def _packages_below(module: str) -> list[str]:
    package = importlib.import_module(module)
    return sorted(
        info.name
        for info in pkgutil.iter_modules(package.__path__)
        if info.ispkg and info.name != "tests" and not info.name.startswith("_")
    )


def _roots_of_installed(module: str) -> tuple[str, ...]:
    """Return the folders that a worker must add to `sys.path` to import an installed target.

    Only a package outside site-packages, such as an editable install, needs one.
    """
    try:
        spec = importlib.util.find_spec(module.partition(".")[0])
    except ValueError:
        return ()
    if spec is None or spec.origin is None:
        return ()
    file = pathlib.Path(spec.origin)
    root = file.parent.parent if file.name == "__init__.py" else file.parent
    return () if root.name in ("site-packages", "dist-packages") else (str(root),)


def _check_origin(module: str, roots: tuple[str, ...]) -> None:
    """Raise FarmError if another package with the same name shadows the project's `module`."""
    top = module.partition(".")[0]
    candidates = [pathlib.Path(root) / top for root in roots if (pathlib.Path(root) / top).is_dir()]
    loaded = sys.modules.get(top)
    try:
        spec = loaded.__spec__ if loaded is not None else importlib.util.find_spec(top)
    except ValueError:
        spec = None
    if not candidates or spec is None or spec.submodule_search_locations is None:
        return
    taken = [pathlib.Path(location).resolve() for location in spec.submodule_search_locations]
    if not any(candidate.resolve() in taken for candidate in candidates):
        raise FarmError(
            f"package {top} of {candidates[0].parent} is hidden by another one in {taken[0]}: "
            "rename it"
        )


def _append(paths: tuple[str, ...]) -> None:
    sys.path.extend(path for path in paths if path not in sys.path)


@functools.cache
def _corpus_root() -> pathlib.Path:
    return pathlib.Path(importlib.import_module(f"{FARM}.corpus").__path__[0]).resolve()


def _check_shape(target: Target, where: str) -> None:
    """Raise FarmError if the subjects or checks are missing, misnamed or of the wrong type."""
    for plural, things, kind in (
        ("subjects", target.subjects, Subject),
        ("checks", target.checks, Check),
    ):
        if not isinstance(things, Mapping) or not things:
            raise FarmError(f"TARGET of {where} has no {plural}: give a mapping with at least one")
        for name, thing in things.items():
            if not isinstance(name, str) or NAME.fullmatch(name) is None:
                raise FarmError(
                    f"TARGET of {where}: the name {name!r} in its {plural} is invalid: "
                    "start with a-z and use only a-z0-9_-"
                )
            if not isinstance(thing, kind):
                got = type(thing).__name__
                raise FarmError(
                    f"TARGET of {where}: {name!r} in its {plural} is a {got}: "
                    f"make it a {kind.__name__}"
                )
    for name, check in target.checks.items():
        unknown = [subject for subject in check.subjects or () if subject not in target.subjects]
        if unknown or check.subjects == ():
            listed = f"the unknown subjects {unknown}" if unknown else "no subjects"
            raise FarmError(
                f"TARGET of {where}: check {name!r} lists {listed}: "
                f"choose from {', '.join(target.subjects)}"
            )
