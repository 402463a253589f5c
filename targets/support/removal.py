"""Removes folders that fuzzed code or a server has filled, whatever their depth and permissions."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Iterator

from fuzzfarm.targets.support.platform import host


def remove_tree(folder: pathlib.Path, last: str = "") -> bool:
    """Remove a folder with all its content, and return whether it is gone.

    Symbolic links are not followed, and other file systems are not entered. The file named `last`
    is removed only after everything else, so it still marks a folder whose removal was cut short.
    """
    with contextlib.suppress(OSError):  # the result reports what could not be removed
        _empty(folder, last)
        if os.listdir(folder) == [last]:  # noqa: PTH208 - only the names are needed
            (folder / last).unlink()
        folder.rmdir()
    return not os.path.lexists(folder)


def _empty(folder: pathlib.Path, spared: str) -> None:
    """Remove the content of a folder, using neither recursion nor one descriptor for each level."""
    current = host.enter_folder(os.fspath(folder), None)
    above: list[tuple[os.stat_result, str, Iterator[str]]] = []
    try:
        names: Iterator[str] = (name for name in _names(current) if name != spared)
        while (name := next(names, None)) is not None or above:
            if name is None:
                expected, name, names = above.pop()
                current = _replace(current, os.open("..", os.O_RDONLY, dir_fd=current))
                if not os.path.samestat(os.fstat(current), expected):
                    return  # a subfolder was moved meanwhile, so this is not our folder
                with contextlib.suppress(OSError):
                    os.rmdir(name, dir_fd=current)
                continue
            try:
                os.unlink(name, dir_fd=current)
            except (IsADirectoryError, PermissionError):  # macOS raises the second for a folder
                with contextlib.suppress(OSError):
                    here = os.fstat(current)
                    current = _replace(current, host.enter_folder(name, current))
                    above.append((here, name, names))
                    names = iter(())  # in case the folder cannot be listed
                    names = _names(current)
            except OSError:
                continue
    finally:
        os.close(current)


def _names(folder: int) -> Iterator[str]:
    return iter(os.listdir(folder))


def _replace(old: int, new: int) -> int:
    os.close(old)
    return new
