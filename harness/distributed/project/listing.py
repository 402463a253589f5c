"""Lists the files of a project that are not ignored, with git or else by reading `.gitignore`."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Iterable, Iterator
from typing import Final

from pathspec import GitIgnoreSpec

from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.foreign_folders import is_cache, is_environment

NEVER: Final = frozenset((".git", ".hg", ".svn", ".jj", ".fuzz", "__pycache__"))
"""The names of the files and folders that are not sent, whatever the settings are."""
_CACHES: Final = (
    ".hypothesis/",
    ".pytest_cache/",
    ".mypy_cache/",
    ".ruff_cache/",
    ".tox/",
    ".nox/",
    "node_modules/",
)
_Rules = tuple[tuple[pathlib.Path, GitIgnoreSpec], ...]


def project_files(root: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the files and symbolic links below a folder that are not ignored."""
    names = _known_to_git(root)
    if not names:  # the folder has no repository, or the repository around it ignores it
        yield from _walk(root, ((root, patterns(_CACHES, "")), *_inherited(root)))
        return
    for path in (root / name for name in names):
        if path.is_dir() and not path.is_symlink():  # a submodule or a nested repository
            yield from project_files(path)
        elif os.path.lexists(path):
            yield path


def all_files(folder: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the files and symbolic links below a folder, including the ignored ones."""
    return _walk(folder, None)


def patterns(lines: Iterable[str], source: object) -> GitIgnoreSpec:
    """Parse patterns as in `.gitignore`. Raise FarmError, which names `source`, for a bad one."""
    try:
        return GitIgnoreSpec.from_lines(lines)
    except ValueError as error:
        raise FarmError(f"{source}: {one_line(error)}: correct the pattern") from error


def _known_to_git(root: pathlib.Path) -> list[str]:
    """Return the tracked files and the untracked ones that are not ignored; none without git."""
    try:
        names = git.unignored_files(root)
    except git.GitTimeoutError:
        raise FarmError(
            f"git did not list {root} within {git.LIMIT_S:.0f} s: ignore its large folders"
        ) from None
    except git.GitError:
        return []
    return sorted(set(names) - {".", "./"})  # a submodule without a checkout lists itself


def _inherited(root: pathlib.Path) -> _Rules:
    """Return the rules that a repository has for a folder, unless they ignore all of it."""
    folders = [root, *root.parents]
    top = next((it for it in folders if os.path.lexists(it / ".git")), root)
    above = reversed(folders[1 : folders.index(top) + 1])
    rules = _read(top, ".git/info/exclude") + tuple(it for one in above for it in _read(one))
    return () if root != top and _is_ignored(root, "/", rules) else rules


def _read(folder: pathlib.Path, name: str = ".gitignore") -> _Rules:
    file = folder / name
    if not file.is_file():
        return ()
    return ((folder, patterns(file.read_text("utf-8-sig", "replace").splitlines(), file)),)


def _is_ignored(path: pathlib.Path, suffix: str, rules: _Rules) -> bool:
    verdicts = (
        spec.check_file(f"{path.relative_to(folder)}{suffix}").include
        for folder, spec in reversed(rules)
    )
    return next((it for it in verdicts if it is not None), False)


def _walk(root: pathlib.Path, rules: _Rules | None) -> Iterator[pathlib.Path]:
    pending = [(root, rules)]
    while pending:
        folder, rules = pending.pop()
        rules = None if rules is None else rules + _read(folder)
        for path in sorted(folder.iterdir()):
            is_folder = path.is_dir() and not path.is_symlink()
            if path.name in NEVER or _is_ignored(path, "/" * is_folder, rules or ()):
                continue
            if not is_folder:
                yield path
            elif os.access(path, os.R_OK | os.X_OK) and not is_environment(path):
                is_left_out = rules is not None and is_cache(path)
                if not is_left_out:
                    pending.append((path, rules))
