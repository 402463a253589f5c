"""Reads the parts of a shared library that show how it was instrumented."""

from __future__ import annotations

import os
import pathlib
import re
import struct
from typing import Final, NamedTuple

_MAGIC: Final = b"\x7fELF\x02\x01"  # 64 bits, little-endian
_HEADER: Final = struct.Struct("<40xQ12xHH")
_SECTION: Final = struct.Struct("<I12xQQQ24x")
_SANITIZED: Final = (b"\0__asan_init\0", b"\0__ubsan_handle_")


class Library(NamedTuple):
    """A shared library that needs a sanitizer's runtime."""

    counters_at: int
    """The distance of its coverage counters from the address at which it is loaded."""
    counters: int
    """The number of its 8-bit coverage counters, or 0 if it was built without coverage."""
    runtime: str
    """The shared runtime that it is linked to, such as gcc's `libasan.so.8`, or empty."""


def instrumented(path: str) -> Library | None:
    """Return the facts about a library, or None if it is an ordinary one or cannot be read."""
    try:
        with open(path, "rb", buffering=0) as file:  # noqa: PTH123 - it runs for many files
            sections = _sections(file.fileno())
            _, offset, size = sections[b".dynstr"]
            names = os.pread(file.fileno(), size, offset)
    except (OSError, LookupError, OverflowError, MemoryError, struct.error):  # a damaged file
        return None
    address, _, counters = sections.get(b"__sancov_cntrs", (0, 0, 0))
    is_fuzzer = b"\0LLVMFuzzerRunDriver\0" in names  # atheris's own libraries
    if is_fuzzer or not (counters or any(name in names for name in _SANITIZED)):
        return None
    runtime = re.search(rb"\0(libasan\.so[.\d]*)\0", names)
    return Library(address, counters, runtime[1].decode() if runtime else "")


def contents(path: str, *names: bytes) -> dict[bytes, tuple[int, bytes]]:
    """Return the address and the bytes of each named section. A missing one is empty and at 0."""
    with pathlib.Path(path).open("rb", buffering=0) as file:
        sections = _sections(file.fileno())
        found = {name: sections.get(name, (0, 0, 0)) for name in names}
        return {
            name: (address, os.pread(file.fileno(), size, offset))
            for name, (address, offset, size) in found.items()
        }


def _sections(fd: int) -> dict[bytes, tuple[int, ...]]:
    """Return the address, the file offset and the size of each section, by name."""
    header = os.pread(fd, _HEADER.size, 0)
    if not header.startswith(_MAGIC):
        return {}
    start, count, names_index = _HEADER.unpack(header)
    table = list(_SECTION.iter_unpack(os.pread(fd, count * _SECTION.size, start)))
    *_, offset, size = table[names_index]
    names = os.pread(fd, size, offset)
    return {names[at : names.find(b"\0", at)]: tuple(rest) for at, *rest in table}
