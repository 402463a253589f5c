"""Lends the farm's packages to a process that runs in the project's interpreter.

The project's packages always win. The farm's are found last, and only for the farm's own code, so
an optional import in the code under test finds exactly what it finds under plain pytest.
This module runs at the start of each such process, so it imports only modules that load at once.
"""

from __future__ import annotations

import os
import sys
from importlib.machinery import ModuleSpec, PathFinder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from importlib.metadata import Distribution, DistributionFinder
    from types import FrameType

VARIABLE = "FUZZ_PACKAGES"
"""The variable with the prefix of the project's environment, followed by the farm's folders."""
TEST_TOOLS = frozenset(
    (
        *("atheris", "boofuzz", "fuzzfarm", "hypothesis", "pytest"),
        *("_hypothesis_globals", "_hypothesis_pytestplugin", "_pytest"),
    )
)
"""The modules and distributions that tests and targets may use even if the project lacks them."""
SUPERVISOR_LIBRARIES = frozenset(
    (
        *("click", "coverage", "github", "hypothesis", "jinja2", "markupsafe", "obstore"),
        *("packaging", "prometheus_client", "pygal", "pyrage", "requests", "rich", "unearth"),
        *("urllib3", "uv", "cryptography", "dask", "distributed", "pathspec", "psutil"),
    )
)
"""The libraries of the farm's commands. A command runs no code under test, so it uses its own."""
_FARM, _LIBRARY, _PROJECT = range(3)


def folders() -> list[str]:
    """Return the folders of the farm's packages; none unless this is a project's interpreter."""
    prefix, *found = os.environ.get(VARIABLE, "").split(os.pathsep)
    return found if prefix == sys.prefix else []


def lend() -> None:
    """Let this process fall back on the farm's packages."""
    if found := folders():
        sys.meta_path.append(_Fallback(found))


def prefer_own_libraries() -> None:
    """Make this command use the farm's versions of its libraries instead of the project's."""
    if found := folders():
        sys.meta_path.insert(0, _OwnLibraries(found))


class _Finder:
    def __init__(self, found: list[str]) -> None:
        self._folders = found
        self._prefixes = tuple(f"{folder}/" for folder in found)

    def _importer(self) -> int:
        """Return whether the farm, one of its libraries or the project called the import system."""
        frame: FrameType | None = sys._getframe()
        for is_inside in (False, True):  # other finders may stand between this one and importlib
            while frame is not None and _is_import_system(frame) == is_inside:
                frame = frame.f_back
        names = {} if frame is None else frame.f_globals
        module = str(names.get("__name__"))
        if module.startswith("fuzzfarm."):
            return _FARM
        is_ours = str(names.get("__file__")).startswith(self._prefixes)
        # `pytest.importorskip` imports on behalf of a test.
        return _LIBRARY if is_ours and module != "_pytest.outcomes" else _PROJECT


class _Fallback(_Finder):
    """The last finder, which is asked only for what the project lacks."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, _target: object = None
    ) -> ModuleSpec | None:
        """Return the farm's copy of a top-level module, if the importer may have it."""
        if path is not None or (name not in TEST_TOOLS and self._importer() == _PROJECT):
            return None
        return PathFinder.find_spec(name, self._folders)

    def find_distributions(self, context: DistributionFinder.Context) -> Iterator[Distribution]:
        """Yield the farm's distributions. pytest sees only the plug-ins of the test tools."""
        if context.path is not sys.path or self._gives_way():
            return iter(())
        from importlib.metadata import distributions

        importer = self._importer()
        sees_all = importer == _FARM or (importer == _LIBRARY and context.name is not None)
        names = [context.name]
        if not sees_all:
            names = [name for name in sorted(TEST_TOOLS) if context.name in (None, name)]
        return (found for name in names for found in distributions(name=name, path=self._folders))

    def _gives_way(self) -> bool:
        """Return whether another finder of distributions follows, and put a successor after it.

        The backport `importlib_metadata`, which dask imports, moves the search for the project's
        distributions to the end of `sys.meta_path`. The search in progress reaches the successor.
        """
        finders = [it for it in sys.meta_path if hasattr(it, "find_distributions")]
        if not any(isinstance(it, _Fallback) for it in finders[-1:]):
            sys.meta_path.append(_Fallback(self._folders))
            return True
        return finders[-1] is not self


class _OwnLibraries(_Finder):
    """The first finder of a command."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, _target: object = None
    ) -> ModuleSpec | None:
        """Return the farm's copy of one of its libraries, or of a module that one imports."""
        if path is not None or name in sys.stdlib_module_names or name == "fuzzfarm":
            return None
        if name not in SUPERVISOR_LIBRARIES and self._importer() != _LIBRARY:
            return None
        return PathFinder.find_spec(name, self._folders)


def _is_import_system(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).startswith(("importlib", "_frozen_importlib"))
