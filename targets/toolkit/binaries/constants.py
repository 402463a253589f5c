"""Finds the strings and numbers in a native program that its input is likely to contain."""

from __future__ import annotations

import bisect
import itertools
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.toolkit.binaries.elf import RUNTIME, Elf, Symbol, read

_MAX_CODE_BYTES: Final = 32 << 20
_LOAD_ADDRESS: Final = re.compile(
    rb"[\x48\x4c]\x8d[\x05\x0d\x15\x1d\x25\x2d\x35\x3d](?P<offset>....)", re.S
)
"""The x86-64 instruction `lea REGISTER, [rip + OFFSET]`."""
_CALL: Final = rb"[^\xbf]{0,12}?\xe8(?P<offset>....)"
_CALL_WITH_CONSTANT: Final = re.compile(rb"\xbf(?=(?P<constant>.{4})%s)" % _CALL, re.S)
"""The instructions `mov edi, CONSTANT` and, soon after, `call OFFSET`."""
_CALL_WITH_WIDE_CONSTANT: Final = re.compile(rb"\x48\xbf(?=(?P<constant>.{8})%s)" % _CALL, re.S)
"""The instructions `movabs rdi, CONSTANT` and, soon after, `call OFFSET`."""
_RELATIVE_OPERAND: Final = re.compile(
    rb"[\x05\x0d\x15\x1d\x25\x2d\x35\x3d](?=(?P<offset>....))", re.S
)
"""The operand `[rip + OFFSET]` of any instruction."""
_TRACERS: Final = {f"__sanitizer_cov_trace_const_cmp{size}": size for size in (1, 2, 4, 8)}
"""The functions that receive the constant of a comparison, each with the constant's size."""
_GUARDED_LITERAL: Final = re.compile(rb"(?<=\0{8})[ -~\t\r\n]{2,24}(?=\0{8})")
"""A string between the red zones with which AddressSanitizer surrounds the program's own data."""
_WORD: Final = re.compile(rb"[\t\n\r!-$&-~]{2,24}(?=\0)")
"""A string without spaces or format specifiers, which messages for people have."""
_WHOLE_WORD: Final = re.compile(rb"[A-Za-z][\w.:/-]{1,23}")


def strings(elf: Elf) -> Iterator[bytes]:
    """Yield the short strings whose addresses the instrumented functions load."""
    constants, addresses = elf.section(".rodata"), elf.addresses(".rodata")
    for _, address in _references(elf, _LOAD_ADDRESS):
        if address in addresses and (word := _WORD.match(constants, address - addresses.start)):
            yield word[0]


def unterminated_strings(elf: Elf) -> Iterator[bytes]:
    """Yield the short strings that end where another constant begins, as those of Rust do."""
    constants, addresses = elf.section(".rodata"), elf.addresses(".rodata")
    loaded = {address for _, address in _references(elf, _LOAD_ADDRESS) if address in addresses}
    used = sorted(loaded.union(it for _, it in elf.pointers() if it in addresses))
    for start, end in itertools.pairwise(used):
        if start in loaded:
            text = constants[start - addresses.start : end - addresses.start]
            if _WHOLE_WORD.fullmatch(text):
                yield text


def listed_strings(elf: Elf) -> Iterator[bytes]:
    """Yield the short strings that variables point to, such as the names in a table of commands."""
    constants, addresses = elf.section(".rodata"), elf.addresses(".rodata")
    starts = [symbol.address for symbol in elf.symbols]
    for location, address in elf.pointers():
        if address in addresses and (word := _WORD.match(constants, address - addresses.start)):
            owner = elf.symbols[bisect.bisect(starts, location) - 1] if starts else None
            # Unnamed data hold the file and variable names that sanitizers report.
            if owner is None or (
                0 <= location - owner.address < owner.size and not RUNTIME.match(owner.name)
            ):
                yield word[0]


def all_strings(elf: Elf) -> list[bytes]:
    """Return all short strings among the constants, whichever code uses them."""
    return list(filter(_WHOLE_WORD.fullmatch, elf.section(".rodata").split(b"\0")))


def short_constants(elf: Elf) -> Iterator[bytes]:
    """Yield the values of one or two bytes with which the instrumented functions compare.

    libFuzzer learns only longer values from comparisons.
    """
    sizes = {it.address: _TRACERS[it.name] for it in elf.symbols if it.name in _TRACERS}
    for call, address in _references(elf, _CALL_WITH_CONSTANT):
        if sizes.get(address) in (1, 2) and call["constant"].endswith(b"\0\0"):
            yield call["constant"][: sizes[address]]


def library_words(path: str) -> set[bytes]:
    """Return the compared constants and the string literals of an instrumented shared library.

    libFuzzer learns them from comparisons too, but needs tens of thousands of executions for each,
    which is a moment for a C program and a long time for Python.
    """
    if (elf := read(path)) is None:
        return set()
    code, base = elf.section(".text"), elf.addresses(".text").start
    sizes = {address: _TRACERS[name] for address, name in elf.stubs() if name in _TRACERS}
    words = set(_GUARDED_LITERAL.findall(elf.section(".rodata")))
    for pattern in (_CALL_WITH_CONSTANT, _CALL_WITH_WIDE_CONSTANT):
        for call in pattern.finditer(code):
            size = sizes.get(_destination(call, base), 0)
            word = call["constant"].ljust(8, b"\0")[:size]
            # A small number in a wide comparison is nearly always a length or a state.
            if size == 1 or word[1:].strip(b"\0\xff"):
                words.add(word)
    return words


def _destination(found: re.Match[bytes], base: int) -> int:
    """Return the address that the group `offset` refers to, in code that is loaded at `base`."""
    return base + found.end("offset") + int.from_bytes(found["offset"], "little", signed=True)


def _references(elf: Elf, pattern: re.Pattern[bytes]) -> Iterator[tuple[re.Match[bytes], int]]:
    """Yield each match in the code under test, with the address that it refers to."""
    code, base = elf.section(".text"), elf.addresses(".text").start
    for symbol in elf.symbols or elf.unnamed_functions:
        start = symbol.address - base
        if start > _MAX_CODE_BYTES:
            return
        if not RUNTIME.match(symbol.name) and _is_instrumented(elf, symbol, code):
            for found in pattern.finditer(code, start, start + symbol.size):
                yield found, _destination(found, base)


def _is_instrumented(elf: Elf, function: Symbol, code: bytes) -> bool:
    """Return whether a function is instrumented, or True if the file does not show that."""
    if elf.instrumented:
        return function.address in elf.instrumented
    guards, base = elf.addresses("__sancov_guards"), elf.addresses(".text").start
    start = function.address - base
    return not guards or any(
        _destination(found, base) in guards
        for found in _RELATIVE_OPERAND.finditer(code, start, start + min(function.size, 512))
    )
