"""Reads the parts of a shared library that show how it was instrumented."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit.binaries import elf

_SANITIZED: Final = (b"\0__asan_init\0", b"\0__ubsan_handle_")


class SanitizedLibrary(NamedTuple):
    """A shared library that needs a sanitizer's runtime."""

    counters_at: int
    """The distance of its coverage counters from the address at which it is loaded."""
    counters: int
    """The number of its 8-bit coverage counters, or 0 if it was built without coverage."""
    runtime: str
    """The shared runtime that it is linked to, such as gcc's `libasan.so.8`, or empty."""


def instrumented(path: str) -> SanitizedLibrary | None:
    """Return the facts about a library, or None if it is an ordinary one or cannot be read."""
    file = elf.read(path)
    if file is None or not (names := file.section(".dynstr")):
        return None
    counters = file.addresses("__sancov_cntrs")
    is_fuzzer = b"\0LLVMFuzzerRunDriver\0" in names  # atheris's own libraries
    if is_fuzzer or not (counters or any(name in names for name in _SANITIZED)):
        return None
    runtime = re.search(rb"\0(libasan\.so[.\d]*)\0", names)
    size = counters.stop - counters.start  # `len` overflows on the size in a damaged file
    return SanitizedLibrary(counters.start, size, runtime[1].decode() if runtime else "")
