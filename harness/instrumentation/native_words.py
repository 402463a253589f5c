"""Reads the compared constants and the string literals of an instrumented library.

libFuzzer learns them from comparisons too, but needs tens of thousands of executions for each,
which is a moment for a C program and a long time for Python.
"""

from __future__ import annotations

import itertools
import re
import struct
from typing import Final

from fuzzfarm.harness.instrumentation import elf

_HOOK: Final = re.compile(rb"__sanitizer_cov_trace_const_cmp([1248])\0")
_CALL: Final = re.compile(rb"(?=(?:\x48\xbf(.{8})|\xbf(.{4}))[^\xbf]{0,12}?\xe8(.{4}))", re.DOTALL)
"""The x86-64 instructions that load a constant as the first argument, and call a function."""
_LITERAL: Final = re.compile(rb"(?<=\0{8})[ -~\t\r\n]{2,24}(?=\0{8})")
"""A string between the red zones with which AddressSanitizer surrounds the program's own data."""
_TABLES: Final = (b".rela.plt", b".dynsym", b".dynstr")
_STUB_BYTES: Final = 16
_SYMBOL_BYTES: Final = 24


def words_of(path: str) -> set[bytes]:
    """Return the words of a library. One with an unusual layout may have none."""
    sections = elf.contents(path, b".text", b".rodata", b".plt", b".plt.sec", *_TABLES)
    start, code = sections[b".text"]
    sizes = _hook_sizes(sections)
    words = set(_LITERAL.findall(sections[b".rodata"][1]))
    for call in _CALL.finditer(code):
        size = sizes.get(start + call.end(3) + int.from_bytes(call[3], "little", signed=True))
        word = (call[1] or call[2].ljust(8, b"\0"))[: size or 0]
        # A small number in a wide comparison is nearly always a length or a state.
        if size == 1 or word[1:].strip(b"\0\xff"):
            words.add(word)
    return words


def _hook_sizes(sections: dict[bytes, tuple[int, bytes]]) -> dict[int, int]:
    """Return the size of the compared values for the address of each comparison hook's stub."""
    relocations, symbols, names = (sections[name][1] for name in _TABLES)
    first = sections[b".plt.sec"][0] or sections[b".plt"][0] + _STUB_BYTES
    stubs = zip(itertools.count(first, _STUB_BYTES), struct.iter_unpack("<12xI8x", relocations))
    hooks = {
        address: _HOOK.match(names, struct.unpack_from("<I", symbols, symbol * _SYMBOL_BYTES)[0])
        for address, (symbol,) in stubs
    }
    return {address: int(hook[1]) for address, hook in hooks.items() if hook}
