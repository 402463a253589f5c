"""Reads the files of one crash, from its folder or from memory during an import."""

from __future__ import annotations

import dataclasses
import errno
import os
import pathlib
import stat
from collections.abc import Mapping
from typing import Protocol

from fuzzfarm.harness.failures.failure import MAX_TEXT

MAX_JSON_BYTES = 16 << 20
"""The maximum size of a `crash.json`. Each run adds only a few hundred bytes."""
TRACE_BYTES = 4 * MAX_TEXT
"""The maximum number of bytes that are read from a traceback file."""


class Files(Protocol):
    """The source of a crash's files.

    Its methods raise OSError or ValueError if a file cannot be read.
    """

    @property
    def folder(self) -> pathlib.Path:
        """The folder of the crash, whose name is the crash ID."""

    def facts(self) -> bytes:
        """Return the content of `crash.json`, which may have at most `MAX_JSON_BYTES`."""

    def trace(self) -> bytes:
        """Return the first `TRACE_BYTES` of `trace.txt`, or b"" if there is no such file."""

    def up_to(self, name: str, size_bytes: int) -> bytes | None:
        """Return the content of the file `name` if it has at most this size.

        Otherwise return None without reading it.
        """


@dataclasses.dataclass(frozen=True, slots=True)
class OnDisk:
    """The files of a crash in a folder on disk."""

    folder: pathlib.Path

    def facts(self) -> bytes:
        """Return the content of `crash.json`."""
        path = self.folder / "crash.json"
        return _checked_facts(path.read_bytes() if _size_bytes(path) <= MAX_JSON_BYTES else None)

    def trace(self) -> bytes:
        """Return the beginning of `trace.txt`."""
        path = self.folder / "trace.txt"
        try:
            _size_bytes(path)
            with path.open("rb") as stream:
                return stream.read(TRACE_BYTES)
        except FileNotFoundError:
            return b""

    def up_to(self, name: str, size_bytes: int) -> bytes | None:
        """Return the content of a file if it has at most this size, and otherwise None."""
        path = self.folder / name
        try:
            return path.read_bytes() if _size_bytes(path) <= size_bytes else None
        except FileNotFoundError:
            return None


@dataclasses.dataclass(frozen=True, slots=True)
class InMemory:
    """The files of a crash in memory, by name, as `folder` would contain them."""

    folder: pathlib.Path
    content: Mapping[str, bytes]

    def facts(self) -> bytes:
        """Return the content of `crash.json`."""
        if "crash.json" not in self.content:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
        data = self.content["crash.json"]
        return _checked_facts(data if len(data) <= MAX_JSON_BYTES else None)

    def trace(self) -> bytes:
        """Return the beginning of `trace.txt`."""
        return self.content.get("trace.txt", b"")[:TRACE_BYTES]

    def up_to(self, name: str, size_bytes: int) -> bytes | None:
        """Return the content of a file if it has at most this size, and otherwise None."""
        data = self.content.get(name)
        return data if data is not None and len(data) <= size_bytes else None


def _checked_facts(data: bytes | None) -> bytes:
    if data is None:
        raise ValueError(f"the file is larger than {MAX_JSON_BYTES >> 20} MiB")
    return data


def _size_bytes(path: pathlib.Path) -> int:
    """Return the size of a regular file.

    Raise ValueError for a pipe or device, which could be read for ever.
    """
    status = path.stat()
    if not stat.S_ISREG(status.st_mode):
        raise ValueError(f"{path.name} is not a regular file")
    return status.st_size
