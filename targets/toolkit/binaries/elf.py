"""Reads the sections and symbols of a 64-bit ELF executable, without running it.

pyelftools reads the headers. The tables of symbols and relocations are unpacked at once instead,
because pyelftools takes seconds for those of a large program, and every replay reads them. The
headers are cached, because each start of a server needs those of all its libraries.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import json
import mmap
import os
import pathlib
import re
import struct
from collections.abc import Iterator, Mapping, Sequence
from typing import IO, Final, NamedTuple, cast

from fuzzfarm.targets.support import user_cache

_MAGIC: Final = b"\x7fELF\x02\x01"
"""The first bytes of a little-endian file with 64-bit addresses."""
_SYMBOL: Final = struct.Struct("<IBxHQQ")
_RELOCATION: Final = struct.Struct("<Q8xQ")
_PAIR: Final = struct.Struct("<QQ")
_STUB_BYTES: Final = 16
_USUAL_UNWIND_TABLE: Final = b"\x01\x1b\x03\x3b"
_NEEDED, _RUN_PATHS = 1, (15, 29)
RUNTIME: Final = re.compile(
    r"_Z[A-Z]*\d+(?:fuzzer|__(?:[almt]san|ubsan|sanitizer|interception|cxxabiv1))|_ZN?K?St"
    r"|_+(?:[almt]san|ubsan|sanitizer|interceptor|rust)_|rust_|_Z(?:n[wa]|d[la])"
    r"|_ZN(?:3std|4core|5alloc|13libfuzzer_sys)|_R\w*?(?:3std|4core|5alloc|7___rustc)"
)
"""The start of the mangled names of libFuzzer, the sanitizers and the standard libraries."""


class Section(NamedTuple):
    """A section's position in memory and in the file."""

    address: int
    offset: int
    size: int


_NO_SECTION: Final = Section(0, 0, 0)


class Symbol(NamedTuple):
    """A function or variable that the file defines. `name` is mangled."""

    address: int
    size: int
    name: str


class _Headers(NamedTuple):
    is_x86_64: bool
    is_dynamic: bool
    has_fixed_address: bool
    sections: Mapping[str, Sequence[int]]


class Elf:
    """An executable, which is mapped into memory."""

    def __init__(self, data: mmap.mmap, headers: _Headers) -> None:
        self._data = data
        self.is_x86_64 = headers.is_x86_64
        self.is_dynamic = headers.is_dynamic
        self.is_program = headers.has_fixed_address or self.is_dynamic
        self._sections = {name: Section(*numbers) for name, numbers in headers.sections.items()}

    def section(self, name: str) -> bytes:
        """Return the content of a section, which is empty if there is none."""
        _, offset, size = self._sections.get(name, _NO_SECTION)
        return self._data[offset : offset + size]

    def addresses(self, name: str) -> range:
        """Return the addresses at which a section is loaded."""
        address, _, size = self._sections.get(name, _NO_SECTION)
        return range(address, address + size)

    @functools.cached_property
    def instrumented(self) -> set[int]:
        """The addresses in the coverage table, which include each instrumented function's start."""
        table = self.addresses("__sancov_pcs")
        relocations = _RELOCATION.iter_unpack(self.section(".rela.dyn"))
        fixed = (address for address, _ in _PAIR.iter_unpack(self.section("__sancov_pcs")))
        return {*fixed, *(address for place, address in relocations if place in table)}

    @functools.cached_property
    def blocks(self) -> list[int]:
        """The address of the basic block of each coverage counter, in the counters' order."""
        relocated = dict(_RELOCATION.iter_unpack(self.section(".rela.dyn")))
        places = self.addresses("__sancov_pcs")[:: _PAIR.size]
        entries = zip(places, _PAIR.iter_unpack(self.section("__sancov_pcs")), strict=True)
        exported = self._exported_at()
        return [relocated.get(at) or exported.get(at, address) for at, (address, _) in entries]

    def _exported_at(self) -> dict[int, int]:
        """Return the address of the exported symbol that each relocation refers to."""
        symbols = [row[3] for row in _SYMBOL.iter_unpack(self.section(".dynsym"))]
        rows = struct.iter_unpack("<Q4xI8x", self.section(".rela.dyn"))
        return {place: symbols[index] for place, index in rows if 0 < index < len(symbols)}

    @functools.cached_property
    def unnamed_functions(self) -> list[Symbol]:
        """The instrumented functions of a stripped file, named by their addresses.

        Their bounds come from the table with which exceptions unwind the stack.
        """
        table, base = self.section(".eh_frame_hdr"), self.addresses(".eh_frame_hdr").start
        if not table.startswith(_USUAL_UNWIND_TABLE):
            return []
        starts = [base + offset for offset, _ in struct.iter_unpack("<ii", table[12:])]
        return [
            Symbol(start, end - start, f"function_at_{start:x}")
            for start, end in itertools.pairwise([*starts, self.addresses(".text").stop])
            if start in self.instrumented
        ]

    def stubs(self) -> Iterator[tuple[int, str]]:
        """Yield the address and the name of each stub through which an import is called."""
        first = self.addresses(".plt.sec").start or self.addresses(".plt").start + _STUB_BYTES
        names = [row[0] for row in _SYMBOL.iter_unpack(self.section(".dynsym"))]
        for at, (symbol,) in enumerate(struct.iter_unpack("<12xI8x", self.section(".rela.plt"))):
            yield first + at * _STUB_BYTES, self._text(self.file_offset(".dynstr") + names[symbol])

    def pointers(self) -> Iterator[tuple[int, int]]:
        """Yield the address and the value of each initialized variable that may be a pointer."""
        yield from _RELOCATION.iter_unpack(self.section(".rela.dyn"))
        data = self.section(".data")
        values = memoryview(data)[: len(data) & ~7].cast("Q")
        yield from zip(self.addresses(".data")[::8], values, strict=False)

    def file_offset(self, name: str) -> int:
        """Return the position of a section in the file."""
        return self._sections.get(name, _NO_SECTION).offset

    def own_libraries(self, origin: pathlib.Path, search_path: str) -> list[pathlib.Path]:
        """Return the needed libraries that the file's run path or `search_path` leads to."""
        names = self._sections.get(".dynstr", _NO_SECTION).offset
        entries = [*_PAIR.iter_unpack(self.section(".dynamic"))]
        paths = [self._text(names + at) for tag, at in entries if tag in _RUN_PATHS]
        text = re.sub(r"\$\{?ORIGIN\}?", lambda _: str(origin), ":".join((search_path, *paths)))
        needed = [self._text(names + at) for tag, at in entries if tag == _NEEDED]
        files = (pathlib.Path(it, name) for name in needed for it in text.split(":") if it)
        return [*filter(pathlib.Path.is_file, files)]

    def mentions(self, text: bytes) -> bool:
        """Return whether the program's constants contain the text."""
        _, offset, size = self._sections.get(".rodata", (0, 0, len(self._data)))
        return self._data.find(text, offset, offset + size) >= 0

    @functools.cached_property
    def symbols(self) -> list[Symbol]:
        """The defined symbols, sorted by address. A stripped file has none."""
        names = self.file_offset(".strtab")
        return sorted(
            Symbol(address, size, self._text(names + name))
            for name, _, section, address, size in _SYMBOL.iter_unpack(self.section(".symtab"))
            if section and size
        )

    def _text(self, start: int) -> str:
        return self._data[start : self._data.find(b"\0", start)].decode("utf-8", "replace")


def is_elf(path: str | pathlib.Path) -> bool:
    """Return whether a file begins like an ELF file."""
    try:
        if not pathlib.Path(path).is_file():  # opening a named pipe would block
            return False
        with pathlib.Path(path).open("rb") as file:
            return file.read(len(_MAGIC)) == _MAGIC
    except (OSError, ValueError):
        return False


def read(path: str | pathlib.Path) -> Elf | None:
    """Return the ELF file at a path, or None if it is something else or is damaged."""
    if not is_elf(path):
        return None
    try:
        with pathlib.Path(path).open("rb") as file:
            data = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
            return Elf(data, _cached_headers(data, os.fstat(file.fileno())))
    except (OSError, ValueError, OverflowError, AssertionError):
        return None


def _cached_headers(data: mmap.mmap, status: os.stat_result) -> _Headers:
    folder = user_cache.folder()
    if folder is None:
        return _headers(data)
    version = (status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)
    kept = folder / user_cache.HEADERS / "-".join(map(str, version))
    with contextlib.suppress(OSError, ValueError, TypeError):  # it is missing or damaged
        return _Headers(*json.loads(kept.read_bytes()))
    headers = _headers(data)
    user_cache.write(kept, json.dumps(headers).encode())
    return headers


def _headers(data: mmap.mmap) -> _Headers:
    """Parse the headers of a file. Raise ValueError if they are damaged."""
    from elftools.common.exceptions import ELFError
    from elftools.elf.elffile import ELFFile

    try:
        file = ELFFile(cast("IO[bytes]", data))
        return _Headers(
            is_x86_64=file["e_machine"] == "EM_X86_64",
            is_dynamic=any(file.iter_segments("PT_INTERP")),
            has_fixed_address=file["e_type"] == "ET_EXEC",
            sections={
                it.name: (it["sh_addr"], it["sh_offset"], it["sh_size"])
                for it in file.iter_sections()
            },
        )
    except ELFError as error:
        raise ValueError(error) from error
