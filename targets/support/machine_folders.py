"""The folders whose names differ between machines, and so must not influence a search."""

from __future__ import annotations

import contextlib
import os
import pathlib
import sys


def without_machine_folders(text: bytes) -> bytes:
    """Remove the import path and the working, home and temporary directories from a text."""
    if b"/" not in text:
        return text
    folders = [*map(str, sys.path), os.environ.get("TMPDIR", ""), os.environ.get("HOME", "")]
    with contextlib.suppress(OSError):  # the code under test may have removed it
        folders.append(str(pathlib.Path.cwd()))
    for folder in sorted(folders, key=len, reverse=True):
        if folder.startswith("/") and folder != "/":
            text = text.replace(os.fsencode(folder), b"")
    return text
