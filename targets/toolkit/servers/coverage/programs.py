"""Recognizes instrumented files, and finds them among the processes of a running server."""

from __future__ import annotations

import contextlib
import functools
import pathlib
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.toolkit.binaries import constants, elf

AFL: Final = "AFL++"
SANITIZER_COVERAGE: Final = "SanitizerCoverage"
GO: Final = "Go"
PYTHON: Final = "Python"
MAX_WORDS: Final = 2000
GO_COUNTERS: Final = ".go.fuzzcntrs"
_INLINE_SECTIONS: Final = (GO_COUNTERS, "__sancov_cntrs")


class Instrumented(NamedTuple):
    """A program or library with instrumentation."""

    path: str
    kind: str
    guards: int
    """The number of edges that are counted in shared memory, or 0 if the file does not state it."""
    inline: range
    """The addresses, before relocation, of the counters that stay in the process's own memory."""
    code_shift: int
    """The address of the file's code, before relocation, minus its position in the file."""
    is_program: bool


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
    inline = next(filter(None, map(file.addresses, _INLINE_SECTIONS)), range(0))
    imports = file.section(".dynstr")
    is_library = not file.is_program and b"__sanitizer_cov_trace_pc_guard\0" in imports
    if is_go and inline:
        kind = GO
    elif b"__afl_area_ptr\0" in imports or (not is_go and file.mentions(b"\0__AFL_SHM_ID\0")):
        kind = AFL
    elif inline or file.addresses(".fuzzfarm") or (guards and is_library):
        kind = SANITIZER_COVERAGE
    else:
        return None
    code_shift = file.addresses(".text").start - file.file_offset(".text")
    return Instrumented(path, kind, guards, inline, code_shift, file.is_program)


def instrumented_with_libraries(path: str, search_path: str) -> Instrumented | None:
    """Return the instrumentation of a program, or else that of one of its own libraries."""
    file = elf.read(path)
    libraries = file.own_libraries(pathlib.Path(path).resolve().parent, search_path) if file else []
    return next(filter(None, map(instrumented, (path, *map(str, libraries)))), None)


def loaded_by(pid: int) -> Iterator[Loaded]:
    """Yield the instrumented files of a process and of its descendants."""
    for member in (pid, *procfs.descendants(pid)):
        with contextlib.suppress(OSError):  # a file may be removed at any time
            yield from _loaded(member)


def _loaded(pid: int) -> Iterator[Loaded]:
    lines = procfs.mappings(pid)
    rows = [row for line in lines if "/" in line and len(row := line.split(maxsplit=5)) == 6]
    for path, (span, _, offset, *_) in {row[5]: row for row in rows if "x" in row[1]}.items():
        if file := instrumented(path):
            moved = int(span.partition("-")[0], 16) - int(offset, 16) - file.code_shift
            yield Loaded(pid, file, range(file.inline.start + moved, file.inline.stop + moved))


def words_of(path: str) -> list[bytes]:
    """Return the short strings of a program, which are likely to include its protocol's words."""
    file = elf.read(path)
    # Go's strings have no terminator. Its comparisons deliver them instead.
    if file is None or file.addresses(".go.buildinfo"):
        return []
    used = list(constants.strings(file)) or constants.all_strings(file)
    words = {*used, *constants.listed_strings(file), *constants.unterminated_strings(file)}
    return sorted(words, key=lambda word: (len(word), word))[:MAX_WORDS]
