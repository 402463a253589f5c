"""Recognizes a package on the command line, and finds the packages of a project."""

from __future__ import annotations

import contextlib
import importlib.metadata
import json
import pathlib
import re
import sys
import urllib.parse
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.discovery.ignored import is_ignored
from fuzzfarm.targets.discovery.own_code import Options
from fuzzfarm.targets.frontends.pyfunction import WHOLE, names
from fuzzfarm.targets.frontends.pyfunction.naming import FOLDER, PACKAGE, exception_names
from fuzzfarm.targets.frontends.pyfunction.suggesting import packages
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory import declarations
from fuzzfarm.targets.support.inventory.declarations import has_metadata
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.inventory.roles import names_tests
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.toolkit.references import is_dotted

_RELEASE: Final = re.compile(r"(?:([\w.]+)@)?([A-Za-z0-9][\w.-]*)==([\w.!+-]+)")
_DEFINITION: Final = re.compile(r"(?m)^\s*(?:def|async def|class) \w+ *[(:[]|\blambda\b")
_ORIGIN: Final = "direct_url.json"
"""The file in which an installer records the folder or the wheel that it has installed."""
_OF_FUNCTIONS: Final = ("format", "inverse", "same-as", "root")


def recognize(text: str, options: Options) -> list[str]:
    """Return the selections for an import name, a distribution or a package's folder, or none."""
    if release := _RELEASE.fullmatch(text):
        module = release[1] or release[2].lower().replace("-", "_")
        pinned = {PACKAGE: [names.canonical(release[2])]}
        return [f"{_selection(module, options, pinned)}=={release[3]}"]
    path = pathlib.Path(text)
    is_folder = (path / "__init__.py").is_file()
    if not (is_folder or re.fullmatch(r"[\w.-]+", text)) or path.is_file() or not text.strip("."):
        return []
    if path.is_dir() and not any(path.rglob("*.py")):
        return []
    if names_tests(path.name) and path.name not in own_packages():
        return []
    if is_dotted(text) and text.partition(".")[0] in sys.stdlib_module_names and not path.exists():
        return [_selection(text, options, {})]
    try:
        found = packages.sources_of(str(path.absolute()) if is_folder else text)
    except FarmError:
        return []
    if path.is_dir() and not is_folder and not any(it.module == text for it in found):
        return []  # a folder of tests or of other projects
    return [it for source in found for it in of_source(source, options)]


def own_packages(options: Options | None = None, *, needs_metadata: bool = True) -> dict[str, str]:
    """Return the selection for each package of the project, by the name that `fuzz run` takes."""
    inventory = Inventory(user_code.project_root())
    found = {}
    for package in inventory.public_packages:
        folders = (it for it in package.location.parents if it.is_relative_to(inventory.root))
        is_packaged = any(map(has_metadata, (inventory.root, *folders)))
        if is_ignored(package.location) or is_ignored(package.name):
            continue
        # A service may have only a list of requirements, but a loose file there is a script.
        is_versioned = (inventory.root / ".git").exists() and package.location.is_dir()
        if is_packaged or is_versioned or not needs_metadata:
            for text in of_source(packages.source_of(package), options or {}):
                found[package.name] = text
    if not inventory.public_packages:
        for source in _built_from(inventory.root):
            if not is_ignored(source.module):
                found.update((source.module, text) for text in of_source(source, options or {}))
    return found


def _built_from(root: pathlib.Path) -> list[packages.Source]:
    """Return the installed modules of a project without Python code, such as a Rust extension."""
    for name in sorted(declarations.read(root).names):
        with contextlib.suppress(ImportError, KeyError, TypeError, ValueError, FarmError):
            origin = json.loads(importlib.metadata.distribution(name).read_text(_ORIGIN) or "")
            path = urllib.parse.unquote(urllib.parse.urlsplit(origin["url"]).path)
            if pathlib.Path(path).resolve().is_relative_to(root.resolve()):
                return packages.of_distribution(name)
    return []


def needless(selections: Mapping[str, str]) -> set[str]:
    """Return the packages in a result of `own_packages` that add no callable to the others."""
    inventory = Inventory(user_code.project_root())
    useful = {
        package.name
        for package in inventory.public_packages
        if package.name in selections
        and (_has_definitions(package) or inventory.internals_of(package.name))
    }
    # The job of a namespace also imports the installed packages that lie in it.
    inner = {
        name
        for name in useful
        if name.rpartition(".")[0] in useful
        and "._" not in name
        and FOLDER not in user_code.split_options(selections[name])[1]
    }
    return (selections.keys() - useful | inner) if useful else set()


def _has_definitions(package: Package) -> bool:
    texts = (package.signs(file).text for file in package.modules.values())
    return any(map(_DEFINITION.search, texts)) or any(package.location.rglob("*.so"))


def of_source(source: packages.Source, options: Options) -> list[str]:
    """Return the selection for a package, or none if it cannot be imported."""
    usual, folder = locating.search_folders(), str(source.top.parent)
    module = locating.find(source.module, (folder, *usual))
    if module is None:
        return []
    expected = locating.find(source.module, usual)
    is_usual = expected is not None and (expected.file, expected.locations) == (
        module.file,
        module.locations,
    )
    folders = {} if is_usual else {FOLDER: [user_code.portable(source.top.parent)]}
    return [_selection(source.module, options, folders)]


def _selection(module: str, options: Options, more: dict[str, list[str]]) -> str:
    if option := next((it for it in _OF_FUNCTIONS if options.get(it)), None):
        raise FarmError(f"--{option} applies to one function: name it, as in {module}:FUNCTION")
    kept = {key: exception_names(key, options.get(key, ())) for key in ("allow", "only-allow")}
    return f"pyfunction:{WHOLE}@name://{user_code.with_options(module, kept | more)}"
