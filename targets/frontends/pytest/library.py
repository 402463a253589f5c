"""Finds the installed packages that a suite tests, if its project has no code of its own."""

from __future__ import annotations

import ast
import pathlib
import sys
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.targets.frontends.pytest.distribution import TOOLS
from fuzzfarm.targets.support.inventory.package_files import is_test

_PLUGINS: Final = ("pytest_", "hypothesis_")


def installed_under_test(
    test_modules: Iterable[str], is_project: Callable[[str], bool]
) -> tuple[str, ...]:
    """Return the third-party packages that the tests and their helpers import.

    Return none if they import code of the project, because the packages are then its dependencies.
    `is_project` takes the name of a module.
    """
    waiting = list(dict.fromkeys(test_modules))
    seen, packages = set(waiting), set()
    while waiting:
        for name in sorted(_imports(waiting.pop()) - seen):
            seen.add(name)
            top = name.partition(".")[0]
            if top in TOOLS or name not in sys.modules:
                continue
            if is_project(name):
                if not _is_helper(name):
                    return ()
                waiting.append(name)
            elif top not in sys.stdlib_module_names and not top.startswith(_PLUGINS):
                packages.add(top)
    return tuple(sorted(packages))


def _is_helper(name: str) -> bool:
    """Return whether a module of the project belongs to its tests."""
    uses_tools = any(imported.partition(".")[0] in TOOLS for imported in _imports(name))
    return uses_tools or is_test(name, _file_of(name))


def _file_of(name: str) -> str:
    return getattr(sys.modules.get(name), "__file__", None) or ""


def _imports(name: str) -> set[str]:
    """Return the full names that the import statements of a loaded module refer to."""
    try:
        tree = ast.parse(pathlib.Path(_file_of(name)).read_bytes())
    except (OSError, SyntaxError, ValueError):  # the module is compiled, or has no file
        return set()
    package = (sys.modules[name].__package__ or "").split(".")
    names: set[str] = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names.update(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            parents = package[: len(package) + 1 - node.level] if node.level else []
            base = ".".join(filter(None, [*parents, node.module]))
            names.update([base, *(f"{base}.{alias.name}" for alias in node.names)])
    return names
