"""Makes a temporary copy of the base, in which commands run the base's own code."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import pathlib
import shutil
import sys
from collections.abc import Iterator

from fuzzfarm.harness import early_start
from fuzzfarm.harness.failures.ownership import INSTALLED_FILE
from fuzzfarm.harness.gate.changes import Changes
from fuzzfarm.harness.gate.file_kinds import is_compiled
from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.checkouts import DEPENDENCIES, import_path
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.support.user_code import project_root

_SUBMODULE = "160000 "
"""The mode with which Git lists a submodule."""


@contextlib.contextmanager
def checked_out(change: Changes) -> Iterator[pathlib.Path]:
    """Yield a temporary copy of the base. The repository and its index stay as they are.

    The folder around the copy is free for other temporary files.
    """
    with temporary_folder("fuzzfarm-base-") as scratch:
        folder = scratch / "base" / change.root.name
        with contextlib.suppress(git.GitError):  # only a build that asks for its version needs it
            clone = ("clone", "--quiet", "--no-checkout", "--shared", "--template=", "--")
            git.output(scratch, *clone, str(change.root), str(folder))
            git.output(folder, "update-ref", "--no-deref", "HEAD", change.commit)
        (folder / ".git").mkdir(parents=True, exist_ok=True)  # it marks the root of a project
        # The repository writes the files, because only it can fetch what a partial clone lacks.
        index = {"GIT_INDEX_FILE": str(folder / ".git" / "index")}
        with contextlib.suppress(git.GitError):
            git.output(change.root, "read-tree", change.commit, variables=index)
            git.output(change.root, "checkout-index", "-a", f"--prefix={folder}/", variables=index)
        for path in (*_submodules(change), *generated(change)):
            _copy(path, folder / path.relative_to(change.root))
        yield folder


def _submodules(change: Changes) -> list[pathlib.Path]:
    """Return the submodules that are the same in the base and in the working tree."""
    if not (change.root / ".gitmodules").exists():
        return []
    entries = git.output_or_empty(change.root, "ls-tree", "-rz", change.commit).split("\0")
    paths = (change.root / it.partition("\t")[2] for it in entries if it.startswith(_SUBMODULE))
    return [path for path in paths if path not in change.files]


def generated(change: Changes) -> list[pathlib.Path]:
    """Return the ignored files and folders that the project's Python code may need to import."""
    options = ("-z", "--others", "--ignored", "--exclude-standard", "--directory")
    names = git.output_or_empty(change.root, "ls-files", *options).split("\0")[:-1]
    is_stale = any(map(is_compiled, change.files))

    def is_needed(path: pathlib.Path) -> bool:
        if path.name.startswith(".") or path.name in ("__pycache__", *DEPENDENCIES):
            return False
        if path.suffix == ".so":  # it must not bring the code of the change into the base
            source = path.with_name(f"{path.name.partition('.')[0]}.py")
            return not is_stale and not source.exists() and any(path.parent.glob("*.py"))
        if path.parent == change.root or not (path.parent / "__init__.py").is_file():
            return path.suffix == ".py"
        if path.is_dir():
            return not any(it.suffix == ".so" and is_stale for it in path.rglob("*"))
        return path.suffix == ".py" or not (is_compiled(path) or os.access(path, os.X_OK))

    return [path for path in (change.root / name for name in names) if is_needed(path)]


def _copy(path: pathlib.Path, copy: pathlib.Path) -> None:
    """Copy a file or folder, unless the base has its own or lacks the folder around it."""
    with contextlib.suppress(OSError):  # the base may run without it
        if copy.is_dir():
            copy.rmdir()  # Git leaves an empty folder for a submodule
        if os.path.lexists(copy) or not copy.parent.is_dir():
            return
        if path.is_dir():
            shutil.copytree(path, copy, True, shutil.ignore_patterns(".git", "__pycache__"))
        else:
            shutil.copy(path, copy)


def project_in(change: Changes, folder: pathlib.Path) -> pathlib.Path:
    """Return the project's root in a copy of the base."""
    return folder / os.path.relpath(project_root(), change.root)


def variables(change: Changes, folder: pathlib.Path) -> dict[str, str]:
    """Return the environment in which a copy of the base hides installations of the change."""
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
