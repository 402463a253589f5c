"""Finds the files of this checkout that the paths in a stored crash stand for.

A crash keeps the paths of the machine that found it. They are translated only for display, so that
crash IDs and merges do not depend on the checkout.
"""

from __future__ import annotations

import os
import pathlib
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.origin import links
from fuzzfarm.targets.support.user_code import project_root

_DEPENDENCY: Final = re.compile(
    r"/(?:(?:site|dist)-packages|lib(?:64)?/python3[.\w]*|node_modules|rustc|rustlib|pkg/mod"
    r"|registry/src|git/checkouts|usr/(?:local/)?(?:include|lib|go))/"
)
"""The folders of toolchains and package managers. Every crate, for example, has a `src/lib.rs`."""
_MOST_PARTS: Final = 30


def repository_root() -> pathlib.Path:
    """Return the top folder of the Git checkout, or else that of the project."""
    project = project_root()
    folders = (project, *project.parents)
    return next((folder for folder in folders if os.path.lexists(folder / ".git")), project)


def relative(file: str, root: pathlib.Path, module: str = "") -> str:
    """Return the path of a stored file in this checkout, or "" if it belongs to none of its files.

    The result is relative to `root`, or to the repository if the file is not below `root`.
    """
    path = pathlib.Path(os.path.normpath(file))
    if path.is_relative_to(root):
        return str(path.relative_to(root))
    found = next(_counterparts(path, root, module), None)
    if found is None:
        return ""
    return str(found.relative_to(root if found.is_relative_to(root) else repository_root()))


def _counterparts(path: pathlib.Path, root: pathlib.Path, module: str) -> Iterator[pathlib.Path]:
    """Yield the files whose relative path is an ending of `path`, the longest ending first."""
    if _DEPENDENCY.search(str(path)):
        return
    parts = [part for part in path.parts[-_MOST_PARTS:] if part not in (path.anchor, "..")]
    # The module `other.utils` is not the project's `utils.py`.
    packages = module.count(".") if path.suffix == ".py" else 0
    shortest = 1 + packages + (path.name == "__init__.py")
    if not path.is_absolute():
        shortest = max(len(parts), 1)
    folders = dict.fromkeys((project_root(), root, repository_root()))
    for length in range(len(parts), shortest - 1, -1):
        yield from filter(os.path.isfile, (folder.joinpath(*parts[-length:]) for folder in folders))


def of_installed(file: str, root: pathlib.Path) -> str:
    """Return the source of a file below `site-packages` if the project has it, or else `file`."""
    return relative(f"src/{file}", root) or relative(file, root) or file


def translated(text: str, failure: Failure, root: pathlib.Path) -> str:
    """Return a text about a failure with relative paths in place of those of another checkout."""
    folders, repository = {}, repository_root()
    files = {frame.file: frame.module for link in links(failure) for frame in link.frames}
    for file, module in files.items():
        is_foreign = file.startswith("/") and not file.startswith(f"{repository}/")
        if is_foreign and (local := relative(file, root, module)):
            theirs, ours = file.split("/"), local.split("/")
            while ours and len(theirs) > 2 and theirs[-1] == ours[-1]:
                del theirs[-1], ours[-1]
            folders["/".join([*theirs, ""])] = "/".join([*ours, ""])
    if not folders:
        return text
    longest_first = "|".join(map(re.escape, sorted(folders, key=len, reverse=True)))
    return re.sub(rf"(?<![\w./-])(?:{longest_first})", lambda found: folders[found[0]], text)
