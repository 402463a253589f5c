"""Finds the files of modules without importing them or their parent packages."""

from __future__ import annotations

import ast
import dataclasses
import functools
import importlib.machinery
import os
import pathlib
import sys
from collections.abc import Iterator, Sequence

from fuzzfarm.targets.support import user_code


@dataclasses.dataclass(frozen=True, slots=True)
class Module:
    """A module that an import would find."""

    name: str
    file: pathlib.Path | None
    """The module's file, or None if it is built in or a namespace package."""
    locations: tuple[str, ...]
    """The folders of its submodules. It has none unless it is a package."""
    folder: str = ""
    """The folder to add to `sys.path`, or "" if the module is importable without one."""

    @property
    def is_namespace(self) -> bool:
        """Whether this is a package without an `__init__.py`."""
        return self.file is None and bool(self.locations)


def search_folders(given: Sequence[str] = ()) -> tuple[str, ...]:
    """Return the folders that come before `sys.path`: those given, the project's root and `src`.

    The given folders are results of `user_code.portable`.
    """
    root = user_code.project_root()
    return tuple(map(str, (*map(user_code.located, given), root, root / "src")))


def find(name: str, folders: Sequence[str]) -> Module | None:
    """Return the module with this dotted name in one of the folders or on `sys.path`, or None."""
    top, *rest = name.split(".")
    module = _top_level(top, folders)
    for part in rest:
        if module is None:
            break
        module = _below(f"{module.name}.{part}", module.locations, module.folder)
    return module


def package_of(name: str, folders: Sequence[str], *, is_narrow: bool = False) -> str:
    """Return the outermost package of a module that is not a namespace, such as `ruamel.yaml`.

    A local folder without `__init__.py` counts as a package, unless the result `is_narrow`.
    """
    parts = name.split(".")
    for length in range(1, len(parts)):
        module = find(prefix := ".".join(parts[:length]), folders)
        if module is None or (module.folder and not is_narrow) or not module.is_namespace:
            return prefix
    return name


def module_of_file(path: pathlib.Path) -> tuple[str, pathlib.Path]:
    """Return the name under which a file is imported, and the folder that it is imported from."""
    path = pathlib.Path(os.path.abspath(path))  # noqa: PTH100 - keeps links
    parts, folder = [] if path.stem == "__init__" else [path.stem], path.parent
    while (folder / "__init__.py").is_file() and folder != folder.parent:
        parts.insert(0, folder.name)
        folder = folder.parent
    return ".".join(parts), folder


def names_near(name: str, folders: Sequence[str]) -> list[str]:
    """Return the names of the modules that exist next to where this one would be."""
    import pkgutil

    parent, _, _ = name.rpartition(".")
    if not parent:
        found = pkgutil.iter_modules([*folders, *sys.path])
        return sorted({*sys.builtin_module_names, *(module.name for module in found)})
    package = find(parent, folders)
    modules = pkgutil.iter_modules(package.locations) if package and package.locations else ()
    return [f"{parent}.{module.name}" for module in modules]


def is_loose(module: Module) -> bool:
    """Return whether a module is a local file outside any package, such as a wrapper."""
    return bool(module.folder) and "." not in module.name and not module.locations


def imports_of(module: Module) -> list[str]:
    """Return the top-level modules that a module imports."""
    return [*dict.fromkeys(_imported(syntax_of(module)))]


def with_neighbours(module: Module) -> tuple[str, ...]:
    """Return the name of a loose file's module, and of those that it imports from its folder."""
    found, waiting = {module.name: None}, [module]
    while waiting:
        for name in imports_of(waiting.pop()):
            neighbour = None if name in found else _below(name, (module.folder,), module.folder)
            if neighbour is not None and not neighbour.is_namespace:
                found[name] = None
                waiting.append(neighbour)
    return tuple(found)


@functools.cache
def syntax_of(module: Module) -> ast.Module | None:
    """Return the syntax tree of a module, or None if it has no source that compiles."""
    if module.file is None or module.file.suffix != ".py":
        return None
    try:
        return ast.parse(module.file.read_bytes())
    except (OSError, SyntaxError, ValueError, RecursionError):
        return None  # the worker reports the error when it imports the module


def _imported(tree: ast.Module | None) -> Iterator[str]:
    for node in ast.walk(tree) if tree else ():
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield node.module.partition(".")[0]


def _top_level(name: str, folders: Sequence[str]) -> Module | None:
    installed = _installed(name)
    local = [module for folder in folders if (module := _below(name, (folder,), folder))]
    regular = next((module for module in local if not module.is_namespace), None)
    if regular is None:
        return installed or next(iter(local), None)
    is_editable = installed is not None and installed.file == regular.file
    return installed if is_editable and user_code.distribution_of(name) else regular


def _installed(name: str) -> Module | None:
    """Return a top-level module as the import system would find it."""
    if name in sys.builtin_module_names:
        return Module(name, None, ())
    # The working directory is on the path of `python -m`, but not on that of a worker.
    path = [entry for entry in sys.path if entry and entry != str(pathlib.Path.cwd())]
    found = _below(name, path, "")
    if found is not None and not found.is_namespace:
        return found
    if found is not None and str(pathlib.Path.cwd()) in os.getenv("PYTHONPATH", "").split(
        os.pathsep
    ):
        # In the copy of a base, its own part of a namespace hides that of the working tree.
        return _below(name, sys.path, "")
    # An editable install may have a finder of its own.
    others = (it for it in sys.meta_path if it is not importlib.machinery.PathFinder)
    specs = (it.find_spec(name, None) for it in others if hasattr(it, "find_spec"))
    return next((_module(name, spec, "") for spec in specs if spec is not None), found)


def _below(name: str, locations: Sequence[str], folder: str) -> Module | None:
    # With a dotted name, the spec of a namespace package would look for its imported parent.
    spec = importlib.machinery.PathFinder.find_spec(name.rpartition(".")[2], list(locations))
    return None if spec is None else _module(name, spec, folder)


def _module(name: str, spec: importlib.machinery.ModuleSpec, folder: str) -> Module:
    file = pathlib.Path(spec.origin) if spec.has_location and spec.origin else None
    return Module(name, file, tuple(spec.submodule_search_locations or ()), folder)
