"""Recognizes instrumented files, and finds them among the processes of a running server."""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import pathlib
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit.binaries import constants, elf

AFL: Final = "AFL++"
SANITIZER_COVERAGE: Final = "SanitizerCoverage"
GO: Final = "Go"
MAX_WORDS: Final = 2000
_INLINE_SECTIONS: Final = (".go.fuzzcntrs", "__sancov_cntrs", "__libfuzzer_extra_counters")


class Instrumented(NamedTuple):
    """A program or library with instrumentation."""

    path: str
    kind: str
    guards: int
    """The number of edges that are counted in shared memory, or 0 if the file does not state it."""
    inline: range
    """The positions in the file of the counters that stay in the process's own memory."""


class Loaded(NamedTuple):
    """An instrumented file in a process, with the addresses of its inline counters."""

    pid: int
    file: Instrumented
    inline: range


def instrumented(path: str) -> Instrumented | None:
    """Return the instrumentation of a file, or None if it has none that the farm can read."""
    try:
        status = pathlib.Path(path).stat()
    except OSError:
        return None
    return _instrumented(path, (status.st_ino, status.st_mtime_ns))


@functools.lru_cache(maxsize=1024)
def _instrumented(path: str, _version: object) -> Instrumented | None:
    file = elf.read(path)
    if file is None:
        return None
    guards = len(file.addresses("__sancov_guards")) // 4
    is_go = bool(file.addresses(".go.buildinfo"))
    for name in _INLINE_SECTIONS if is_go else _INLINE_SECTIONS[:2]:
        if size := len(file.addresses(name)):
            inline = range(file.file_offset(name), file.file_offset(name) + size)
            return Instrumented(path, GO if is_go else SANITIZER_COVERAGE, guards, inline)
    imports = file.section(".dynstr")
    if b"__afl_area_ptr\0" in imports or (not is_go and file.mentions(b"\0__AFL_SHM_ID\0")):
        return Instrumented(path, AFL, guards, range(0))
    is_library = not file.is_program and b"__sanitizer_cov_trace_pc_guard\0" in imports
    if file.addresses(".fuzzfarm") or (guards and is_library):
        return Instrumented(path, SANITIZER_COVERAGE, guards, range(0))
    return None


def loaded_by(pid: int) -> Iterator[Loaded]:
    """Yield the instrumented files of a process and of its descendants."""
    children: list[str] = []
    with contextlib.suppress(OSError):  # the process may end at any time
        yield from _loaded(pid)
    with contextlib.suppress(OSError):
        for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                children += (thread / "children").read_text(encoding="ascii").split()
    for child in children:
        yield from loaded_by(int(child))


def _loaded(pid: int) -> Iterator[Loaded]:
    lines = os.fsdecode(pathlib.Path(f"/proc/{pid}/maps").read_bytes()).splitlines()
    rows = [row for line in lines if "/" in line and len(row := line.split(maxsplit=5)) == 6]
    for path in dict.fromkeys(row[5] for row in rows if "x" in row[1]):
        if file := instrumented(path):
            inline = range(0)
            for span, rights, offset, *_ in (row for row in rows if row[5] == path):
                start, stop = (int(it, 16) for it in span.split("-"))
                address = start + file.inline.start - int(offset, 16)
                if "w" in rights and start <= address < stop:
                    inline = range(address, address + len(file.inline))
            yield Loaded(pid, file, inline)


def words_of(path: str) -> list[bytes]:
    """Return the short strings of a program, which are likely to include its protocol's words."""
    file = elf.read(path)
    # Go's strings have no terminator. Its comparisons deliver them instead.
    if file is None or file.addresses(".go.buildinfo"):
        return []
    used = list(constants.strings(file)) or constants.all_strings(file)
    words = set(itertools.chain(used, constants.listed_strings(file)))
    return sorted(words, key=lambda word: (len(word), word))[:MAX_WORDS]
