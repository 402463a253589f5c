"""Keeps the input being executed in a memory-mapped file, which survives a process crash.

The file has 8 bytes for the input's length, 8 bytes for the number of executions started (both
little endian), and space for the longest input. The child updates the file before each execution.
The supervisor reads it after the child has died.
"""

from __future__ import annotations

import mmap
import os
import pathlib
import weakref

COUNT_AT = 8
HEADER_BYTES = 16
NAME = "last-input"
REPLACED = 71
"""The exit code with which a worker asks to be replaced, after it has called `forget`."""
_created: list[mmap.mmap] = []
_mapped: weakref.WeakSet[mmap.mmap] = weakref.WeakSet()


def create(folder: pathlib.Path, capacity_bytes: int) -> mmap.mmap:
    """Create the file for an input of up to `capacity_bytes`, and return a shared mapping of it."""
    with (folder / NAME).open("w+b") as file:
        size_bytes = HEADER_BYTES + capacity_bytes
        file.truncate(size_bytes)
        _created[:] = [mmap.mmap(file.fileno(), size_bytes)]
    _mapped.add(_created[0])
    return _created[0]


def mappings() -> list[mmap.mmap]:
    """Return the mappings of such files that are still in use."""
    return [memory for memory in _mapped if not memory.closed]


def running() -> bytes:
    """Return the input that this process executes, or no bytes if there is none."""
    return (of(_created[0]) or b"") if _created and not _created[0].closed else b""


def attach(folder: pathlib.Path) -> mmap.mmap:
    """Return an additional mapping of the file that `create` made."""
    with (folder / NAME).open("r+b") as file:
        _mapped.add(memory := mmap.mmap(file.fileno(), 0))
    return memory


def of(memory: mmap.mmap) -> bytes | None:
    """Return the input in a mapping, or None if no execution has started."""
    size = int.from_bytes(memory[:COUNT_AT], "little") - 1
    return memory[HEADER_BYTES : HEADER_BYTES + size] if size >= 0 else None


def forget(folder: pathlib.Path) -> None:
    """Record that no input is running, so that no input is blamed when the process exits."""
    with (folder / NAME).open("r+b") as file:
        file.write(bytes(COUNT_AT))


def write(memory: mmap.mmap, data: bytes) -> None:
    """Record the input that is about to be executed."""
    memory[HEADER_BYTES : HEADER_BYTES + len(data)] = data
    memory[:COUNT_AT] = (len(data) + 1).to_bytes(COUNT_AT, "little")


def read(folder: pathlib.Path) -> bytes | None:
    """Return the last input that was executed, or None if no execution has started."""
    try:
        with (folder / NAME).open("rb") as file:
            # The length is stored plus one, so that an empty input differs from no input.
            size = int.from_bytes(file.read(HEADER_BYTES)[:COUNT_AT], "little") - 1
            capacity = os.fstat(file.fileno()).st_size - HEADER_BYTES
            return file.read(size) if 0 <= size <= capacity else None
    except FileNotFoundError:
        return None


def executions(folder: pathlib.Path) -> int:
    """Return the number of executions that have started, or 0 if the file cannot be read."""
    try:
        with (folder / NAME).open("rb") as file:
            file.seek(COUNT_AT)
            return int.from_bytes(file.read(HEADER_BYTES - COUNT_AT), "little")
    except OSError:
        return 0
