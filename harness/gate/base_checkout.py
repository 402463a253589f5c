"""Makes a temporary copy of the base, in which commands run the base's own code."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import pathlib
import sys
from collections.abc import Iterator

from fuzzfarm.harness import early_start
from fuzzfarm.harness.changes import commits
from fuzzfarm.harness.failures.ownership import INSTALLED_FILE
from fuzzfarm.harness.gate.changes import Changes
from fuzzfarm.harness.jobs import strays
from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.checkouts import import_path
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.support.user_code import project_root


@contextlib.contextmanager
def checked_out(change: Changes) -> Iterator[pathlib.Path]:
    """Yield a temporary copy of the base. The repository and its index stay as they are.

    The folder around the copy is free for other temporary files.
    """
    with temporary_folder("fuzzfarm-base-") as scratch:
        folder = scratch / "base" / change.root.name
        with contextlib.suppress(git.GitError):
            commits.export(change.root, change.commit, change.files, folder)
        yield folder


def project_in(change: Changes, folder: pathlib.Path) -> pathlib.Path:
    """Return the project's root in a copy of the base."""
    return folder / os.path.relpath(project_root(), change.root)


def variables(change: Changes, folder: pathlib.Path) -> dict[str, str]:
    """Return the environment in which a copy of the base hides installations of the change."""
    strays.expect()
    found = early_start.variables(sys.executable)
    farm, _, others = found["PYTHONPATH"].partition(os.pathsep)
    if INSTALLED_FILE.search(f"{farm}/"):
        # fuzzfarm's folder always comes first, and the project may be installed in it as well.
        farm = str(folder.parent.with_name("farm"))
        with contextlib.suppress(FileExistsError):
            pathlib.Path(farm).mkdir()
            pathlib.Path(farm, FARM).symlink_to(pathlib.Path(early_start.ROOT, FARM))
    own = (
        import_path(project_root(), project_in(change, folder)),
        *(str(folder / it.relative_to(change.root)) for it in _package_folders(change)),
        import_path(change.root, folder),  # other projects of the repository may be installed too
    )
    return found | {"PYTHONPATH": os.pathsep.join(filter(None, (farm, *own, others)))}


def _package_folders(change: Changes) -> list[pathlib.Path]:
    """Return the folders around the changed packages that are installed.

    `sys.path` does not show them after a regular installation, or if an import hook finds them.
    """
    folders = set()
    for folder in {it.parent for it in change.files}:
        package = folder
        while package.parent != change.root and (package.parent / "__init__.py").is_file():
            package = package.parent
        is_package = package.name.isidentifier() and (package / "__init__.py").is_file()
        if is_package and package.parent.is_relative_to(change.root) and origin_of(package.name):
            folders.add(package.parent)
    return sorted(folders)


def origin_of(top: str) -> str:
    """Return the file that this process would import for a top-level module, or ""."""
    try:
        spec = importlib.util.find_spec(top)
    except (ImportError, ValueError):
        return ""
    return (spec and spec.origin) or ""
