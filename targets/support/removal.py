"""Removes folders that fuzzed code or a server has filled, whatever their depth and permissions."""

from __future__ import annotations

import contextlib
import os
import pathlib
import stat
from collections.abc import Iterator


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
    current = _enter(folder, None)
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
            except IsADirectoryError:
                with contextlib.suppress(OSError):
                    here = os.fstat(current)
                    current = _replace(current, _enter(name, current))
                    above.append((here, name, names))
                    names = iter(())  # in case the folder cannot be listed
                    names = _names(current)
            except OSError:
                continue
    finally:
        os.close(current)


def _enter(name: str | pathlib.Path, parent: int | None) -> int:
    """Open a folder for listing and removing, and give its owner the permissions for that."""
    handle = os.open(name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=parent)
    try:
        status = os.fstat(handle)
        if parent is not None and status.st_dev != os.fstat(parent).st_dev:
            raise OSError("another file system is mounted there")
        if status.st_mode & stat.S_IRWXU != stat.S_IRWXU:
            # The descriptor names the folder itself, even if a link has replaced it by now.
            pathlib.Path(f"/proc/self/fd/{handle}").chmod(status.st_mode | stat.S_IRWXU)
        return os.open(".", os.O_RDONLY, dir_fd=handle)
    finally:
        os.close(handle)


def _names(folder: int) -> Iterator[str]:
    return iter(os.listdir(folder))


def _replace(old: int, new: int) -> int:
    os.close(old)
    return new
