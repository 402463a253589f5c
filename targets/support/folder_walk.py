"""Lists large folders of inputs, several times as fast as pathlib does."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator


def files_below(folder: str) -> Iterator[str]:
    """Yield the sorted relative paths of all that is below a folder, and is no folder or hidden.

    Links to folders are not followed.
    """
    entries: list[os.DirEntry[str]] = []
    with contextlib.suppress(PermissionError), os.scandir(folder) as listing:
        entries = sorted((it for it in listing if it.name[0] != "."), key=lambda it: it.name)
    for entry in entries:
        if entry.is_dir(follow_symlinks=False):
            yield from (f"{entry.name}/{name}" for name in files_below(entry.path))
        elif not (entry.is_symlink() and os.path.isdir(entry.path)):  # noqa: PTH112 - never raises
            yield entry.name
