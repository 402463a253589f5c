"""Finds the packages that an import name, a distribution name or a path stands for."""

from __future__ import annotations

import contextlib
import dataclasses
import gc
import importlib.metadata
import os
import pathlib
import re
from collections.abc import Iterator, Sequence

from fuzzfarm.targets.discovery.own_code import names_target
from fuzzfarm.targets.frontends.pyfunction.suggesting import symbols
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.declarations import has_metadata
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.inventory.roles import names_tool
from fuzzfarm.targets.support.user_code import distribution_of, project_root
from fuzzfarm.targets.toolkit.harvest.files import locate


@dataclasses.dataclass(frozen=True, slots=True)
class Source:
    """A package or module to search."""

    module: str
    """The dotted name of the module."""
    top: pathlib.Path
    """The folder or file of its top-level package."""
    distribution: str | None = None


def sources_of(text: str | None) -> list[Source]:
    """Return the packages that the text names, or the project's own. Raise FarmError if none."""
    root = project_root()
    if text is None:
        return _in_project(root)
    path = pathlib.Path(text)
    is_name = all(part.isidentifier() for part in text.split("."))
    if is_name and not (text.endswith(".py") and path.is_file()):
        top = text.partition(".")[0]
        location = _imported(top)
        # A checkout that is named like its package looks like a namespace package.
        is_checkout = path.is_dir() and bool(_in_project(path.absolute()))
        if is_checkout and any(source.module == text for source in _in_project(root)):
            is_checkout = has_metadata(path)
        if location is not None and not is_checkout:
            return [Source(text, location, distribution_of(top))]
    if text and path.exists():
        found = _at(path.resolve())
        if not found:
            raise FarmError(f"{text} has no Python packages or modules: name the folder with them")
        return found
    # The member of a workspace need not be installed.
    return [source for source in _in_project(root) if source.module == text] or of_distribution(
        text
    )


def name_for_run(module: str, file: pathlib.Path) -> str:
    """Return a module's name, or else its path if `fuzz run` would take the name otherwise."""
    top = module.partition(".")[0]
    location = _imported(top)
    is_found = location is not None and file.resolve().is_relative_to(location.resolve())
    if file.suffix != ".py" or (is_found and not names_target(module)):
        return module
    return os.path.relpath(file)


def source_of(package: Package) -> Source:
    """Return the source for a package of the inventory."""
    top, dot, _ = package.name.partition(".")
    return Source(package.name, package.import_root / top if dot else package.location)


def symbols_of(tops: Sequence[pathlib.Path], code: list[pathlib.Path]) -> symbols.Package:
    """Return the modules of some top-level packages, given their source files."""
    return symbols.Package(pair for top in tops for pair in _modules(top, code))


@contextlib.contextmanager
def without_collections() -> Iterator[None]:
    """Pause the garbage collector, which would scan the syntax trees again and again."""
    was_collecting = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_collecting:
            gc.enable()


def _modules(top: pathlib.Path, code: list[pathlib.Path]) -> Iterator[tuple[str, pathlib.Path]]:
    """Yield the dotted names and the files of the modules in a top-level package."""
    name = top.name.partition(".")[0]
    for stub in (top.parent / f"{name}.pyi", top.parent / f"{name}-stubs" / "__init__.pyi"):
        if stub.is_file():
            yield name, stub
    for file in code:
        if file.is_relative_to(top):
            parts = file.relative_to(top.parent).with_suffix("").parts
            if all(part.isidentifier() for part in parts):
                yield ".".join(parts).removesuffix(".__init__"), file


def _imported(top: str) -> pathlib.Path | None:
    root = project_root()
    return locate(top, tuple(map(str, (pathlib.Path.cwd(), root, root / "src"))))


def _at(path: pathlib.Path) -> list[Source]:
    if path.is_dir() and not (path / "__init__.py").is_file():
        return _in_project(path)
    if path.is_file() and path.suffix != ".py":
        return []
    top = path = path.parent if path.name == "__init__.py" else path
    while (top.parent / "__init__.py").is_file():
        top = top.parent
    return [Source(".".join(path.relative_to(top.parent).with_suffix("").parts), top)]


def _in_project(root: pathlib.Path) -> list[Source]:
    """Return the packages and modules in a project's folder, except for tests and scripts."""
    if (root / "__init__.py").is_file() and root != project_root():
        return []
    return [source_of(package) for package in Inventory(root).public_packages]


def of_distribution(name: str) -> list[Source]:
    """Return the public modules of an installed distribution. Raise FarmError if it has none."""
    try:
        distribution = importlib.metadata.distribution(name)
    except (importlib.metadata.PackageNotFoundError, ValueError):
        raise FarmError(
            f"{name!r} is not a module, an installed distribution or a folder: install the "
            "package in this environment, or give the path of its source"
        ) from None
    code = (it for it in distribution.files or () if it.suffix in (".py", ".so"))
    tops = {it.parts[0].partition(".")[0] for it in code}
    tops.update((distribution.read_text("top_level.txt") or "").split())
    tops = tops or {re.sub(r"[-.]", "_", name.lower())}  # an editable installation lists no code
    public = (
        it for it in sorted(tops) if it.isidentifier() and it[0] != "_" and not names_tool(it)
    )
    found = [Source(it, path, distribution.name) for it in public if (path := locate(it))]
    if not found:
        raise FarmError(f"{name} has no public modules that can be found: give its import name")
    return found
