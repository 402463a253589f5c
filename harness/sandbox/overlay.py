"""A private layer above the file system: copies of changed files, and the names of deleted ones.

A copy lies below the layer's folder, at the absolute path of its original.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import stat
from typing import Final

from fuzzfarm.targets.support.data_files import MAX_COPIED_BYTES

_DATABASE_PARTS: Final = ("-wal", "-journal")


class Overlay:
    """The layer in `folder`. All paths are absolute and free of symbolic links."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.removed: set[str] = set()
        self._copied_bytes = 0

    def find(self, real: str) -> str | None:
        """Return the private path that replaces a real one, or None. It is absent if deleted."""
        private = self.folder + real
        if real in self.removed:
            return private
        try:
            is_folder = stat.S_ISDIR(os.lstat(private).st_mode)
        except OSError:
            return None
        return None if is_folder and os.path.isdir(real) else private

    def is_folder(self, real: str) -> bool:
        """Return whether the path is a folder, as seen through the layer."""
        return os.path.isdir(self.find(real) or real)

    def names(self, folder: str) -> list[str]:
        """Return the names of the private entries of a folder."""
        try:
            names = os.listdir(self.folder + folder)
        except OSError:
            return []
        return [name for name in names if self.find(f"{folder}/{name}")]

    def take(self, real: str, *, keeps_content: bool = True) -> str | None:
        """Return the private path for a file that is about to change, and copy the file there.

        Return None if it is no regular file, or is too large.
        """
        if found := self.find(real):
            os.makedirs(os.path.dirname(found), exist_ok=True)
            return found
        private, exists = self.folder + real, os.path.lexists(real)
        if exists:
            status = os.lstat(real)
            size_bytes = status.st_size if keeps_content else 0
            is_large = self._copied_bytes + size_bytes > MAX_COPIED_BYTES
            if is_large or not stat.S_ISREG(status.st_mode):
                return None
            self._copied_bytes += size_bytes
        os.makedirs(os.path.dirname(private), exist_ok=True)
        if exists:
            # Another process that shares the layer must see no partial copy, and lose no writes.
            draft = f"{self.folder}/.{os.urandom(8).hex()}"
            shutil.copyfile(real if keeps_content else os.devnull, draft)
            os.chmod(draft, stat.S_IMODE(status.st_mode))
            os.utime(draft, ns=(status.st_atime_ns, status.st_mtime_ns))
            with contextlib.suppress(FileExistsError):
                os.link(draft, private)
            os.unlink(draft)
        return private

    def take_database(self, real: str) -> str | None:
        """Do the same as `take` for a SQLite database and its journals."""
        for suffix in _DATABASE_PARTS if self.find(real) is None else ():
            if os.path.exists(real + suffix) and not self.take(real + suffix):
                return None
        return self.take(real)
