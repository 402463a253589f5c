"""Keeps bytecode from standing in for a source file that has been edited since.

Python and pytest compare only a source's size and the second of its modification time. They miss an
edit of equal size within that second, or one that keeps the time, as `cp -p` and some archives do.
A replay would then judge the old code. The time of a file's last status change cannot be set, so
bytecode is used only if it was written after that time.
"""

from __future__ import annotations

import importlib.machinery
import os
from typing import Any, Final

_STANDARD_LIBRARY: Final = os.__file__.removesuffix("os.py")


def is_installed(source: str) -> bool:
    """Return whether a source file belongs to an installed package or to the standard library."""
    is_package = "/site-packages/" in source or "/dist-packages/" in source
    return is_package or source.startswith(_STANDARD_LIBRARY)


def is_stale(bytecode: str, source: str) -> bool:
    """Return whether a source file may have changed since its bytecode was written.

    Installed code is exempt, because installers and container images change its status.
    """
    if is_installed(source):
        return False
    try:
        changed_ns = os.stat(source).st_ctime_ns  # noqa: PTH116 - pathlib would slow each import
        written_ns = os.stat(bytecode).st_mtime_ns  # noqa: PTH116 - pathlib would slow each import
    except OSError:  # the caller notices a missing file itself
        return False
    return changed_ns >= written_ns


def reject_on_import() -> None:
    """Make later imports compile a source again if its bytecode is stale."""
    loader: Any = importlib.machinery.SourceFileLoader
    if "get_data" in vars(loader):
        return
    usual = loader.get_data

    def get_data(self: importlib.machinery.SourceFileLoader, path: str) -> bytes:
        if str(path).endswith(".pyc") and is_stale(path, self.path):
            raise FileNotFoundError(path)
        data: bytes = usual(self, path)
        return data

    loader.get_data = get_data
