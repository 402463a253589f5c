"""Finds the packages that an import name, a distribution name or a path stands for."""

from __future__ import annotations

import dataclasses
import importlib.metadata
import os
import pathlib
import re
from typing import Final

from fuzzfarm.targets.discovery.own_code import names_target
from fuzzfarm.targets.frontends.pyfunction.seeds.files import is_test, locate
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import distribution_of, project_root

_NO_LIBRARY: Final = re.compile(
    r"[._].*|(?:setup|noxfile|tasks|fabfile|manage|hatch_build|build|dist|docs?|tools|scripts?"
    r"|bench(?:marks?)?|fuzz(?:ing|ers?|_\w+)?|\w+_fuzzer)(?:\.py)?"
)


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
        if location is not None and not (path.is_dir() and _in_project(path.absolute())):
            return [Source(text, location, distribution_of(top))]
    if text and path.exists():
        found = _at(path.resolve())
        if not found:
            raise FarmError(f"{text} has no Python packages or modules: name the folder with them")
        return found
    return _of_distribution(text)


def name_for_run(module: str, file: pathlib.Path) -> str:
    """Return a module's name, or else its path if `fuzz run` would take the name otherwise."""
    top = module.partition(".")[0]
    location = _imported(top)
    is_found = location is not None and file.resolve().is_relative_to(location.resolve())
    if file.suffix != ".py" or (is_found and not names_target(module)):
        return module
    return os.path.relpath(file)


def is_library(path: pathlib.Path) -> bool:
    """Return whether the name of a file or folder may be that of a project's own package."""
    inner = pathlib.PurePath(path.name, "x" if path.is_dir() else "")
    is_other = _NO_LIBRARY.fullmatch(path.name) or is_test(inner)
    return not is_other and path.name.removesuffix(".py").isidentifier()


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
    if (root / "__init__.py").is_file():
        return _at(root) if root == project_root() else []
    found: list[Source] = []
    for folder in (root, root / "src", root / "lib", root / "python"):
        if not folder.is_dir() or (folder / "__init__.py").is_file():
            continue
        for path in sorted(folder.iterdir()):
            is_code = path.suffix == ".py" or (path / "__init__.py").is_file()
            if folder != root and path.is_dir():  # it may be a namespace package
                is_code = any(path.rglob("*.py"))
            if is_code and is_library(path):
                found.append(Source(path.stem, path))
    return found


def _of_distribution(name: str) -> list[Source]:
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
    public = (it for it in sorted(tops) if it.isidentifier() and not _NO_LIBRARY.fullmatch(it))
    found = [Source(it, path, distribution.name) for it in public if (path := locate(it))]
    if not found:
        raise FarmError(f"{name} has no public modules that can be found: give its import name")
    return found
