"""Lends the farm's packages to a process that runs in the project's interpreter.

The code under test always gets the project's packages. The farm's are found last, and only for the
farm's own code, so an optional import finds exactly what it finds under plain pytest. If the
project's version of a package conflicts with the farm's requirements, see `private_copies`.
This module runs at the start of each such process, so it imports only modules that load at once.
"""

from __future__ import annotations

import os
import sys
from importlib.machinery import ModuleSpec, PathFinder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence
    from importlib.metadata import Distribution, DistributionFinder
    from types import FrameType

VARIABLE = "FUZZ_PACKAGES"
"""The variable with the prefix of the project's environment, followed by the farm's folders."""
_CONFLICTS = "FUZZ_CONFLICTS"
"""The variable with a word `MODULE=IMPORTER,...` for each result of `conflicts`."""
_PREFERRED = "FUZZ_PREFERRED"
"""The variable with the modules that a worker and its servers take from the farm."""
TEST_TOOLS = frozenset(
    (
        "atheris",
        "boofuzz",
        "fuzzfarm",
        "hypothesis",
        "pytest",
        "_hypothesis_globals",
        "_hypothesis_pytestplugin",
        "_pytest",
    )
)
"""The modules and distributions that tests and targets may use even if the project lacks them."""
SUPERVISOR_LIBRARIES = frozenset(
    (
        "click", "coverage", "github", "hypothesis", "jinja2", "markupsafe", "obstore",
        "packaging", "prometheus_client", "pygal", "pyrage", "requests", "rich", "unearth",
        "urllib3", "uv", "cryptography", "dask", "distributed", "pathspec", "psutil",
        "dotenv", "elftools", "tomlkit", "_hypothesis_globals", "sortedcontainers",
    )
)  # fmt: skip
"""The libraries of the farm's commands. A command runs no code under test, so it uses its own."""
_IMPORT_SYSTEM = ("importlib", "_frozen_importlib", "fuzzfarm.targets.support.private_copies")
_FARM, _LIBRARY, _PROJECT = range(3)


def folders() -> list[str]:
    """Return the folders of the farm's packages; none unless this is a project's interpreter."""
    prefix, *found = os.environ.get(VARIABLE, "").split(os.pathsep)
    return found if prefix == sys.prefix else []


def variables(
    prefix: str, lent: Sequence[str], importers: Mapping[str, Collection[str]]
) -> dict[str, str]:
    """Return the variables that give the interpreter in `prefix` its folders and conflicts."""
    words = sorted(f"{name}={','.join(sorted(users))}" for name, users in importers.items())
    return {VARIABLE: os.pathsep.join([prefix, *lent]), _CONFLICTS: " ".join(words), _PREFERRED: ""}


def conflicts() -> dict[str, list[str]]:
    """Return the project's modules in unsuitable versions, each with those that need a copy."""
    words = os.environ.get(_CONFLICTS, "").split() if folders() else []
    pairs = (word.partition("=") for word in words)
    return {name: users.split(",") if users else [] for name, _, users in pairs}


def lend() -> None:
    """Let this process fall back on the farm's packages."""
    if found := folders():
        sys.meta_path.append(_Fallback(found))
        _prefer(os.environ.get(_PREFERRED, "").split())
        if "atheris" in conflicts():  # the instrumentation depends on its internals
            _prefer(["atheris"])
        if any(conflicts().values()):
            from fuzzfarm.targets.support.private_copies import Redirection

            Redirection(found, conflicts(), _is_shared).install()


def prefer_own_libraries() -> None:
    """Make this command use the farm's versions of its libraries instead of the project's."""
    if found := folders():
        direct = {name for name, users in conflicts().items() if "fuzzfarm" in users}
        sys.meta_path.insert(0, _OwnLibraries(found, SUPERVISOR_LIBRARIES | direct))


def prefer_own_hypothesis() -> None:
    """Use the farm's Hypothesis if the project's is unsuitable. The project's tests must not."""
    if "hypothesis" in conflicts():
        _prefer(("hypothesis", "_hypothesis_globals"))


def prefer_own_versions(package: str | None) -> None:
    """Settle all conflicts in the farm's favour, unless the project has the package under test.

    An adapter and its subject then share one copy of each dependency, with its usual name.
    """
    if conflicts() and (package is None or not is_in_project(package)):
        os.environ[_PREFERRED] = " ".join(conflicts())
        _prefer(conflicts())


def is_in_project(package: str) -> bool:
    """Return whether a project with its own environment has some version of a distribution."""
    from importlib.metadata import distributions

    return bool(folders()) and any(distributions(name=package, path=sys.path.copy()))


def own_version(package: str) -> str | None:
    """Return the version of a distribution that the farm lends, or None if it has none."""
    from importlib.metadata import distributions

    return next((found.version for found in distributions(name=package, path=folders())), None)


def _prefer(names: Collection[str]) -> None:
    if names:
        # The finders that instrument modules must stay in front.
        sys.meta_path.insert(sys.meta_path.index(PathFinder), _Preferred(folders(), names))


def _is_shared(name: str) -> bool:
    """Return whether a library of the farm that imports this name gets the farm's version."""
    finders = [finder for finder in sys.meta_path if isinstance(finder, _Preferred)]
    if module := sys.modules.get(name):
        return any(finder.holds(vars(module).get("__file__")) for finder in finders)
    return any(isinstance(finder, _OwnLibraries) or name in finder.names for finder in finders)


class _Finder:
    def __init__(self, found: list[str]) -> None:
        self._folders = found
        self._prefixes = tuple(f"{folder}/" for folder in found)

    def holds(self, file: object) -> bool:
        """Return whether a module's file is in one of the farm's folders."""
        return str(file).startswith(self._prefixes)

    def _importer(self) -> int:
        """Return whether the farm, one of its libraries or the project called the import system."""
        frame: FrameType | None = sys._getframe()
        for is_inside in (False, True):  # other finders may stand between this one and importlib
            while frame is not None and _is_import_system(frame) == is_inside:
                frame = frame.f_back
        names = {} if frame is None else frame.f_globals
        module = str(names.get("__name__"))
        if module == "__main__":  # a module that runs with `-m`, such as a reference server
            module = getattr(names.get("__spec__"), "name", module)
        if module.startswith("fuzzfarm."):
            return _FARM
        is_ours = self.holds(names.get("__file__"))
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


class _Preferred(_Finder):
    """A finder that hides the project's version of some modules."""

    def __init__(self, found: list[str], names: Collection[str]) -> None:
        super().__init__(found)
        self.names = names

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, _target: object = None
    ) -> ModuleSpec | None:
        """Return the farm's copy of one of those modules."""
        if path is not None or name not in self.names:
            return None
        return PathFinder.find_spec(name, self._folders)


class _OwnLibraries(_Preferred):
    """The first finder of a command."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, _target: object = None
    ) -> ModuleSpec | None:
        """Return the farm's copy of one of its libraries, or of a module that one imports."""
        if path is not None or name in sys.stdlib_module_names or name == "fuzzfarm":
            return None
        if name not in self.names and self._importer() != _LIBRARY:
            return None
        return PathFinder.find_spec(name, self._folders)


def _is_import_system(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).startswith(_IMPORT_SYSTEM)
